import { GossipPriceError } from './errors.js'
import { MAX_PAGE_LENGTH, checkAt, pathAt } from './history.js'
import { type Endpoint, getJSON, sleep } from './http.js'
import { parseTime } from './parse.js'
import type { RowChecker, VerifiedPrice } from './verifier.js'

const SIGNING_MS = 3_000 // how long a healthy network may take to sign a round
const RETRY_MS = 500

/**
 * The result of `at`, which always sets both properties. They aren't signed, so they are optional and not enumerable:
 * a price is the same value whichever method returned it.
 */
export interface PriceAt extends VerifiedPrice {
  /** The signed row as JSON text, for `Verifier` or `gossip-price verify`. */
  readonly row?: string
  /** True if this node's price for the requested time can no longer change. False if it can, or if that is unknown. */
  readonly final?: boolean
}

/** Looks up a pair's price at a time, and applies "When an answer is final" in docs/guides/prices.md. */
export class Lookup {
  constructor(
    readonly node: Endpoint, readonly checker: RowChecker, readonly pair: string, readonly time: number, readonly signal?: AbortSignal,
  ) {}

  async price(): Promise<PriceAt> {
    for (let retries = SIGNING_MS / RETRY_MS; ; retries--) {
      const { proof, stored, next } = await getJSON(this.node, pathAt(this.pair, this.time), this.signal)
      const price = checkAt(this.checker, proof, this.pair, this.time)
      const round = price.roundTime.getTime()
      // `next` is the end of the round that contains the requested second, which may not be the price's own round.
      const ownEnd = parseTime(this.time - round < 1000 ? next : (await this.#claims(pathAt(this.pair, round))).next)
      const isBeingReplaced = ownEnd <= this.time && Date.now() < ownEnd + SIGNING_MS
      if (isBeingReplaced && retries > 0) {
        await sleep(RETRY_MS, this.signal)
        continue
      }
      const final = stored === true && (this.time < ownEnd || await this.#endedWithoutPrice(round, parseTime(next)))
      return Object.defineProperties(price, { row: { value: JSON.stringify(proof) }, final: { value: final } })
    }
  }

  /** Reports whether the rounds after `round` and before `end` are known to have no price. */
  async #endedWithoutPrice(round: number, end: number): Promise<boolean> {
    const hasEnded = Date.now() > end + this.checker.clockSkewMs
    if (!hasEnded) return false
    const { rounds } = await this.#claims(`v1/rounds?pair=${this.pair}&limit=1`)
    if (!Array.isArray(rounds) || rounds.length === 0) return false // a mirror, which may still be copying them

    const latest = await this.#claims(`v1/prices/latest?pair=${this.pair}`)
    const newest = parseTime(latest.round_time)
    if (newest === round) return parseTime(latest.next) > end && (latest.stale === false || latest.halted === true)
    // An older node looks up only stored prices, so a later one must be visible too.
    return newest > this.time && await this.#roundAt(newest) > this.time && await this.#roundAt(this.time) === round
  }

  async #roundAt(time: number): Promise<number> {
    return parseTime((await this.#claims(pathAt(this.pair, time))).round_time)
  }

  /** Fetches evidence of finality. A failed request provides none, but leaves the price valid. */
  async #claims(path: string): Promise<Record<string, unknown>> {
    try {
      return await getJSON(this.node, path, this.signal, MAX_PAGE_LENGTH)
    } catch (error) {
      if (error instanceof GossipPriceError) return {}
      throw error
    }
  }
}
