import { fail, malformed } from './errors.js'
import { type Endpoint, getJSON, sleep } from './http.js'
import { matches } from './parse.js'
import type { RowChecker, VerifiedPrice } from './verifier.js'

const PAGE_ROWS = 100
const MAX_PAGE_LENGTH = 1024 * 1024
const MAX_BUSY_MS = 50
const MAX_EMPTY_PAGES = 100 // consecutive ones; otherwise a faulty node could page forever

/** Formats Unix milliseconds for a query. Rounds start on whole seconds, so rounding loses nothing. */
const formatTime = (ms: number, round: (seconds: number) => number): string =>
  new Date(round(ms / 1000) * 1000).toISOString().replace('.000', '')

function wrongRound({ roundTime }: VerifiedPrice, problem: string): never {
  fail('mismatch', `the node returned round ${roundTime.toISOString()}, which is ${problem}: try another node`)
}

export async function priceAt(
  node: Endpoint, checker: RowChecker, pair: string, time: number, signal?: AbortSignal,
): Promise<VerifiedPrice> {
  const { proof } = await getJSON(node, `v1/prices/latest?pair=${pair}&at=${formatTime(time, Math.floor)}`, signal)
  const { price } = checker.check(proof, pair, Infinity)
  if (price.roundTime.getTime() > time) wrongRound(price, 'after the requested time')
  return price
}

export async function* pricesBetween(
  node: Endpoint, checker: RowChecker, pair: string, [from, to]: [number, number], signal?: AbortSignal,
): AsyncGenerator<VerifiedPrice, void> {
  const path = `v1/prices?pair=${pair}&since=${formatTime(from, Math.ceil)}&until=${formatTime(to, Math.ceil)}&limit=${PAGE_ROWS}`
  let cursor = ''
  let previous = Infinity
  for (let emptyPages = 0; emptyPages < MAX_EMPTY_PAGES; emptyPages++) {
    const { prices, next, junk } = await getJSON(node, path + cursor, signal, MAX_PAGE_LENGTH)
    if (!Array.isArray(prices)) malformed('the response has no list of prices')
    if (junk) fail('malformed', "the node can't read some rows in this range: try another node")
    let busySince = performance.now()
    for (const row of prices) {
      // A page can take seconds to verify. Let the event loop run, or fetch may reuse a connection that has closed.
      if (performance.now() - busySince > MAX_BUSY_MS) {
        await sleep(0)
        busySince = performance.now()
      }
      signal?.throwIfAborted()
      const { price } = checker.check(row, pair, Infinity)
      const round = price.roundTime.getTime()
      if (round < from || round >= to) wrongRound(price, 'outside the range')
      if (round > previous) wrongRound(price, 'out of order')
      if (round === previous) continue
      previous = round
      emptyPages = 0
      yield price
    }
    if (next === null) return
    if (!matches(next, /^[ -~]{1,512}$/)) malformed('the response has no valid cursor')
    cursor = `&cursor=${encodeURIComponent(next)}`
  }
  fail('malformed', 'the node keeps returning pages without a new price: try another node')
}
