import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Verifier } from '../dist/index.js'
import { network, roster } from './cases.js'
import { exchanges } from './exchanges.js'
import { path, render } from './export-cases.js'
import { limit } from './mock.js'
import { runExchange } from './runner.js'

const HALT = /^(?!.*(another node|check the)).*reports a halt/
const NO_HALT = /^(?!.*halt).*another node/

/** What this client's error messages say, by exchange. Every halt must match HALT. */
const messages = {
  'latest: an old row': NO_HALT,
  'latest: a modified row during a halt': NO_HALT,
  'latest: a modified old row during a halt': NO_HALT,
  'latest: an endless body': /64 KiB/,
  'latest: an error status': /starting/,
  'latest: no response': /timed out/,
  'latest: a slow body': /timed out/,
  'stream: past rounds are skipped without verification, unless their time is invalid': /round_time/,
  'stream: keepalives without prices': /no price yet/,
  'stream: no halt once the market has reopened': NO_HALT,
  'stream: no halt once the node hangs': /^(?!.*halt).*timed out/,
  'at: final is missing': /no "final" field: try another node/,
}

test('the cases for Go and Python are up to date', () => {
  assert.ok(readFileSync(path, 'utf8') === render(), `${path} is out of date: run "node test/export-cases.js" in deploy/typescript`)
})

test('every expected message belongs to an exchange', () => {
  assert.deepEqual(Object.keys(messages).filter((name) => !exchanges.some((exchange) => exchange.name === name)), [])
})

for (const exchange of exchanges) {
  const { name, call, pairs, now, time, maxAgeMs, want } = exchange
  test(name, limit, async (t) => {
    const { prices: [price], error } = await runExchange(t, exchange)
    const message = want.halted ? HALT : messages[name]
    if (message) assert.match(error.message, message)
    if (call === 'at' && price) {
      const verifier = new Verifier({ network, roster })
      assert.deepEqual(verifier.verify(price.row, pairs[0], { maxAgeMs: maxAgeMs + now - time }), price)
    }
  })
}
