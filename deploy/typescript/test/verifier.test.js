import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { SigningKey } from 'ethers'
import { GossipPriceError, Verifier } from '../dist/index.js'
import { cases, network, now, roster, vectors } from './cases.js'

mock.method(Date, 'now', () => now)
const fresh = { maxAgeMs: 60_000 }

// This test comes first, because the others fill the cache. They then show that it admits no invalid row.
test("a certificate's signatures are recovered once for all its pairs", (t) => {
  const { mock } = t.mock.method(SigningKey, 'recoverPublicKey')
  const verifier = new Verifier({ network, roster })
  for (const row of vectors.rows) verifier.verify(row, row.pair, fresh)
  assert.equal(mock.callCount(), vectors.rows[0].sign_data.length)
})

test('rows and rosters', () => {
  for (const { name, roster, row, want } of cases) {
    const verify = () => new Verifier({ network, roster }).verify(row, 'ETH-USD', fresh)
    if (want === 'ok') assert.doesNotThrow(verify, name)
    else assert.throws(verify, (error) => error instanceof GossipPriceError && error.code === want, name)
  }
})

test('the vectors yield exact prices and only signed fields', () => {
  const prices = vectors.rows.map((row) => new Verifier({ network, roster }).verify(row, row.pair, fresh))
  assert.deepEqual(prices.map(({ price }) => price), vectors.rows.map(({ price }) => price))
  assert.deepEqual(prices[1], {
    id: vectors.rows[1].id, network, pair: 'ETH-USD', price: '3280.000000000000000001', priceE18: 3280_000000000000000001n,
    roundTime: new Date(vectors.round * 1000), observedTime: new Date(vectors.observedAt),
  })
})

test('the quorum option is a minimum', () => {
  const verify = (roster) => new Verifier({ network, roster, quorum: 4 }).verify(vectors.rows[1], 'ETH-USD', fresh)
  assert.throws(() => verify(roster), { code: 'quorum' })
  assert.throws(() => verify(`quorum=3\n${roster}`), { code: 'quorum' })
  assert.throws(() => verify(`quorum=4\nquorum=3 from=2020-01-01T00:00:00Z\n${roster}`), { code: 'quorum' })
  new Verifier({ network, roster: `quorum=2\n${roster}`, quorum: 3 }).verify(vectors.rows[1], 'ETH-USD', fresh)
})

test('a large roster needs a quorum, and the error names the safe one', () => {
  const { roster } = cases.find(({ name }) => name === 'roster: seven members without a quorum')
  assert.throws(() => new Verifier({ network, roster }), { code: 'usage', message: /7 members.*quorum=5.*quorum: 5/ })
  new Verifier({ network, roster, quorum: 3 }).verify(vectors.rows[1], 'ETH-USD', fresh)
})

test('the error for an ambiguous date names its line', () => {
  for (const name of ['roster: date in a comment', 'roster: until twice', 'roster: date without a time']) {
    const { roster } = cases.find((other) => other.name === name)
    assert.throws(() => new Verifier({ network, roster }), { code: 'roster', message: /^roster line 1: / })
  }
})

test('a path as the roster is explained without being quoted', () => {
  assert.throws(() => new Verifier({ network, roster: 'secret.txt' }), { message: /^(?!.*secret).*contents, not its path/ })
})

test('a missing or invalid option never disables a check', () => {
  for (const options of [{ network: undefined }, { roster: undefined }, { quorum: 0 }, { quorum: NaN }, { clockSkewMs: NaN }]) {
    assert.throws(() => new Verifier({ network, roster, ...options }), { code: 'usage' })
  }
  const verifier = new Verifier({ network, roster })
  for (const options of [undefined, {}, { maxAgeMs: NaN }, { maxAgeMs: '60' }, { maxAgeMs: 0 }]) {
    assert.throws(() => verifier.verify(vectors.rows[1], 'ETH-USD', options), { code: 'usage' })
  }
  assert.throws(() => verifier.verify(vectors.rows[1], undefined, fresh), { code: 'usage' })
})
