// Uses prices in the ways that released clients allow. scripts/clients.sh compiles and runs it with the installed package.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { Client, type FetchOptions, type VerifiedPrice } from 'gossip-price'

const settings = { url: process.env.TEST_URL ?? '', network: 'devnet', roster: readFileSync('roster.txt', 'utf8') }
const options = { maxAgeMs: 60_000 }
const client = new Client(settings)
const { value: listed } = await client.range('ETH-USD', { from: new Date(0), to: new Date() }).next()
assert.ok(listed)
const result = await client.at('ETH-USD', listed.roundTime, options)
const { id, network, pair, price, priceE18, roundTime, observedTime } = result
const built: typeof result = { id, network, pair, price, priceE18, roundTime, observedTime }

const fake: Pick<Client, 'at'> = { at: () => Promise.resolve(listed) }
class Subclass extends Client {
  override at(pair: string, time: Date, options: FetchOptions): Promise<VerifiedPrice> {
    return fake.at(pair, time, options)
  }
}

const serialize = (value: VerifiedPrice): string =>
  JSON.stringify(value, (_, field: unknown) => (typeof field === 'bigint' ? String(field) : field))
for (const same of [built, structuredClone(result), await new Subclass(settings).at(pair, roundTime, options)]) {
  assert.deepEqual(same, result)
  assert.equal(serialize(same), serialize(result))
}
