import { type PriceAt, priceAt } from './at.js'
import { GossipPriceError, HALTED, fail } from './errors.js'
import { Follower, type PairUpdate } from './follower.js'
import { pricesBetween } from './history.js'
import { type Endpoint, getJSON } from './http.js'
import { withToJSON } from './json.js'
import { type Report, buildReports, fetchTogether } from './report.js'
import { Subscription } from './subscription.js'
import { checkDelays, checkMaxAge, checkPair, parseDate, parseHeaders, parsePairs, parseURL } from './usage.js'
import { type AgeOptions, type ProvenPrice, RowChecker, type VerifiedPrice, type VerifierOptions, checkAge } from './verifier.js'

const MAX_POLL_LENGTH = 10 * 1024 * 1024 // 500 rows

export interface ClientOptions extends VerifierOptions {
  /** The base URL of a node or mirror, which may include a path prefix. */
  url: string
  /** The time limit for each request other than a stream. Default: 10,000. */
  timeoutMs?: number
  /** Sent with every request, such as `Authorization` for a proxy. */
  headers?: Readonly<Record<string, string>>
  /** Send the headers to an `http://` URL even if its address is public. */
  allowPlainText?: boolean
}

export interface FetchOptions extends AgeOptions {
  /** Cancels the call, which then throws the signal's reason. */
  signal?: AbortSignal
}

export interface StreamOptions extends FetchOptions {
  /** Reconnect after this much silence. Nodes send a keepalive every 15 seconds. Default: 30,000. */
  idleTimeoutMs?: number
  /** The time between polls, and the first reconnect delay, which doubles up to 30 seconds. Default: 2,000. */
  retryMs?: number
}

export interface RangeOptions extends Pick<FetchOptions, 'signal'> {
  /** The earliest round time, inclusive. */
  from: Date
  /** The end of the range, exclusive. */
  to: Date
}

/** Reads prices from one node, and verifies every price that it returns. Only `stream` retries failed requests. */
export class Client {
  readonly #node: Endpoint
  readonly #checker: RowChecker

  constructor({ url, timeoutMs = 10_000, headers = {}, allowPlainText = false, ...options }: ClientOptions) {
    checkDelays({ timeoutMs })
    this.#node = { url: parseURL(url), headers: parseHeaders(headers), allowPlainText, timeoutMs }
    this.#checker = new RowChecker(options)
  }

  /** Fetches a pair's latest price. */
  async latest(pair: string, options: FetchOptions): Promise<VerifiedPrice> {
    checkPair(pair)
    checkMaxAge(options)
    return (await this.#latest(pair, options)).price
  }

  #nodeWithin(ms: number): Endpoint {
    return { ...this.#node, timeoutMs: Math.min(this.#node.timeoutMs, ms) }
  }

  async #latest(pair: string, { maxAgeMs, signal }: FetchOptions, withinMs = Infinity): Promise<ProvenPrice> {
    const { proof, halted } = await getJSON(this.#nodeWithin(withinMs), `v1/prices/latest?pair=${pair}`, signal)
    try {
      return this.#checker.check(proof, pair, maxAgeMs)
    } catch (error) {
      if (halted !== true || !(error instanceof GossipPriceError) || error.code !== 'stale') throw error
      throw new GossipPriceError('stale', `the ${pair} price is more than ${maxAgeMs} ms old: ${HALTED}`, 0, true)
    }
  }

  /**
   * Fetches the last price whose round started at or before `time`. Its age counts up to `time`. A node can withhold
   * a round, so `maxAgeMs` limits which earlier prices it can return instead. At the start of a round, it waits
   * about 3 seconds at most for the new price. Check `final` before you settle on the result.
   */
  async at(pair: string, time: Date, options: FetchOptions): Promise<PriceAt> {
    checkPair(pair)
    checkMaxAge(options)
    const at = parseDate('time', time)
    if (at > Date.now() + this.#checker.clockSkewMs) fail('usage', `time ${time.toISOString()} is in the future: pass a past time`)
    const price = await priceAt(this.#node, this.#checker, pair, at, options.signal)
    checkAge(price, options.maxAgeMs, at)
    return price
  }

  /**
   * Yields a pair's pending and stored prices, newest first, and fetches pages as needed. It throws if a node doesn't
   * know the pair, but a mirror yields nothing. It can't detect a withheld round.
   */
  async *range(pair: string, options: RangeOptions): AsyncGenerator<VerifiedPrice, void> {
    checkPair(pair)
    const [from, to] = [parseDate('from', options?.from), parseDate('to', options?.to)]
    if (from > to) fail('usage', `the range from ${options.from.toISOString()} to ${options.to.toISOString()} is reversed: swap them`)
    yield* pricesBetween(this.#node, this.#checker, pair, [from, to], options.signal)
  }

  /**
   * Returns the latest prices as the `report` argument of the contract's `read` (one pair), `readMany` or `update`.
   * It throws `mismatch` unless they were signed together.
   */
  async report(pairs: string | readonly string[], options: FetchOptions): Promise<Report> {
    const reports = await this.reports(pairs, options)
    if (reports[0] && reports.length === 1) return reports[0]
    const groups = reports.map(({ prices }) => prices.map(({ pair }) => pair).join()).join(' and ')
    fail('mismatch', `the latest prices of ${groups} were signed separately: call reports() to get a report for each group`)
  }

  /** Like `report`, but returns one report for each group of prices that were signed together. */
  async reports(pairs: string | readonly string[], options: FetchOptions): Promise<Report[]> {
    const list = parsePairs(pairs)
    checkMaxAge(options)
    const proven = await fetchTogether(list, (pair) => this.#latest(pair, options))
    for (const { price } of proven) checkAge(price, options.maxAgeMs) // the first ones have aged since
    const reports = buildReports(proven)
    reports.flatMap((report) => [report, ...report.prices]).forEach(withToJSON)
    return reports
  }

  /**
   * Yields a pair's latest price and then each new one, in ascending order of round and at most once per round.
   * It reconnects as needed, and can skip rounds. It throws if a row is invalid, or if the last price is older than
   * `maxAgeMs` and the node has no fresh one. It waits up to `maxAgeMs` for the first price. It polls while it
   * can't connect, or a proxy delays the events.
   */
  stream(pair: string, options: StreamOptions): AsyncGenerator<VerifiedPrice, void> {
    // JavaScript may pass a list too. TypeScript uses streamMany for that.
    return this.#follow(pair, options) as AsyncGenerator<VerifiedPrice, void>
  }

  /**
   * Follows several pairs over one connection. A pair without a fresh price yields one `StalePair`, and resumes with
   * its next price. It throws if a row is invalid, or once every pair is stale.
   */
  streamMany(pairs: readonly string[], options: StreamOptions): AsyncGenerator<PairUpdate, void> {
    return this.#follow(pairs, options)
  }

  /** Yields a `StalePair` only if `pairs` is a list. */
  async *#follow(pairs: string | readonly string[], options: StreamOptions): AsyncGenerator<PairUpdate, void> {
    const list = parsePairs(pairs)
    checkMaxAge(options)
    const { maxAgeMs, signal, idleTimeoutMs = 30_000, retryMs = 2_000 } = options
    checkDelays({ idleTimeoutMs, retryMs })
    signal?.throwIfAborted()
    const subscription = new Subscription(this.#node, list, { idleTimeoutMs, retryMs, signal })
    const follower = new Follower(list, subscription, {
      maxAgeMs,
      retryMs,
      verify: (row, pair) => this.#checker.check(row, pair, maxAgeMs).price,
      latest: async (pair, withinMs) => (await this.#latest(pair, options, withinMs)).price,
      get: (path, withinMs) => getJSON(this.#nodeWithin(withinMs), path, signal, MAX_POLL_LENGTH),
    })
    try {
      for await (const update of follower.updates()) {
        signal?.throwIfAborted()
        if (!update.error || Array.isArray(pairs)) yield update
      }
    } finally {
      await subscription.close()
    }
  }
}
