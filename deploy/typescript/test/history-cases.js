// A node's responses to `at` and `range`, with the expected results. Run as a script, this file prints them as JSON for
// the Python tests. Times are in seconds since rounds[0]. A route lists its bodies or error statuses, and others are 404.
import { fileURLToPath } from 'node:url'
import { rounds, vectors } from './cases.js'

const time = (n) => new Date((vectors.round + n) * 1000).toISOString().replace('.000', '')
const LATEST = 'prices/latest?pair=ETH-USD'
const ANY_PRICE = 'prices?pair=ETH-USD&limit=1'
const at = (n) => `${LATEST}&at=${time(n)}`
const until = (n) => `prices?pair=ETH-USD&since=${time(1)}&until=${time(n)}&limit=100`
const stored = (n, next, fields) => ({ proof: rounds[n], round_time: time(n), next: time(next), stored: true, stale: false, ...fields })
const pending = (n, next = n + 1) => stored(n, next, { stored: false })
const page = (...list) => [{ prices: list.map((n) => rounds[n]), next: null }]

const LIST = `${until(4)}&pending=1`
const firstPage = [{ prices: [{ ...rounds[3], stored: false }], next: 'a' }]
const ROUNDS = 'rounds?id=0000000000000000'
const unlisted = { [until(4)]: page(), [ANY_PRICE]: page(), pairs: [{ pairs: [{ pair: 'BTC-USD' }] }], [ROUNDS]: [{ rounds: [] }] }

// Rounds last 2 seconds, and only the first has a price.
const quiet = { [at(3)]: [stored(0, 4)], [at(0)]: [stored(0, 2)] }

/** Each case requests the price at 3. */
export const atCases = [
  ['node reports a final price', '0.5', true, { [at(3)]: [stored(0, 4, { final: true })] }],
  ['node overrules the length of a round', '0.5', false, { [at(3)]: [stored(0, 600, { final: false })], [at(0)]: [stored(0, 600)] }],
  ['field is not a boolean', '3.5', false, { [at(3)]: [stored(3, 4, { final: 'true' })] }],
  // An older node has no such field.
  ['stored at the start of its round', '3.5', false, { [at(3)]: [stored(3, 4)] }],
  ['stored in a running 10-minute round', '0.5', false, { [at(3)]: [stored(0, 600)], [at(0)]: [stored(0, 600)] }],
  ['pending', '3.5', false, { [at(3)]: [pending(3)] }],
  ['pending from an earlier round', '0.5', false, { ...quiet, [at(3)]: [pending(0, 4)] }],
  ['round is being signed', '2.5', false, { ...quiet, [at(3)]: [stored(0, 4), pending(2, 4)] }, 3],
  ['round is never signed', '0.5', false, quiet, 3],
  ['round ended without a price', '0.5', false, quiet],
  ['further requests fail', '0.5', false, { [at(3)]: [stored(0, 4)], [at(0)]: [429] }],
].map(([name, price, final, routes, now = 10]) => ({ name, price, final, routes, now }))

/** Each case requests the range from 0.5 to 3.5, and expects its prices or an error code. */
export const rangeCases = [
  ['listed with pending prices', '3.5,2.5,1.5', { [LIST]: firstPage, [`${LIST}&cursor=a`]: page(2, 1) }],
  ['older server', '3.5,1.5', { [LIST]: [400], [at(3)]: [pending(3)], [until(3)]: page(1) }],
  ['second page from an older server', '3.5,2.5,1.5', {
    [LIST]: firstPage, [`${LIST}&cursor=a`]: [400], [at(2)]: [pending(2)], [until(2)]: page(1),
  }],
  ['pending during a database outage', '3.5,1.5', { [LIST]: [503], [at(3)]: [pending(3)], [at(2)]: [pending(1)] }],
  ['stored during a database outage', 'http', { [LIST]: [503], [at(3)]: [pending(3)], [at(2)]: [503] }],
  ['throttled', 'http', { [LIST]: [429], [until(4)]: page(3, 1) }],
  ['listed out of order', 'mismatch', { [LIST]: page(1, 2) }],
  ['invalid listed row', 'malformed', { [LIST]: [{ prices: [{}], next: null }], [until(4)]: [{ prices: [{}], next: null }] }],
  // The remaining servers don't list pending prices.
  ['all stored', '3.5,1.5', { [at(3)]: [stored(3, 4)], [until(4)]: page(3, 1) }],
  ['some pending', '3.5,2.5,1.5', { [at(3)]: [pending(3)], [at(2)]: [pending(2)], [at(1)]: [stored(1, 2)], [until(2)]: page(1) }],
  ['pending behind a stored price', '3.5,2.5,1.5', {
    [at(3)]: [stored(3, 4, { pending_since: time(2) })],
    [at(2)]: [pending(2)],
    [at(1)]: [stored(1, 2, { pending_since: time(2) })],
    [until(2)]: page(1),
  }],
  ['all pending', '3.5,1.5', { [at(3)]: [pending(3)], [at(2)]: [pending(1)] }],
  ['pending before the range', '2.5', { [at(3)]: [pending(2)], [at(1)]: [pending(0)], [until(2)]: page() }],
  ['modified pending row', 'malformed', { [at(3)]: [{ ...pending(3), proof: { ...rounds[3], price: '9' } }] }],
  ['repeated pending row', 'mismatch', { [at(3)]: [pending(3)], [at(2)]: [pending(3)] }],
  ['pending prices are unavailable', 'http', { [at(3)]: [503], [until(4)]: page(1) }],
  ['pair with prices at other times', '', { ...unlisted, [ANY_PRICE]: page(4) }],
  ['pair without any price yet', '', { ...unlisted, pairs: [{ pairs: [{ pair: 'ETH-USD' }] }] }],
  ['pair that a node does not know', 'http', unlisted],
  ['pair that a mirror has not copied', '', { ...unlisted, [ROUNDS]: [404] }],
  ['unlisted pair on an unknown kind of server', '', { ...unlisted, [ROUNDS]: [{}] }],
  ['list of pairs is unavailable', '', { ...unlisted, pairs: [429] }],
].map(([name, want, routes]) => ({ name, want, routes }))

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(JSON.stringify({ atCases, rangeCases }))
