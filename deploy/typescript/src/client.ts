import { GossipPriceError, HALTED, fail } from './errors.js'
import { events, get, isTemporary, readAll, sleep } from './http.js'
import { isObject, matches, parseJSON, parseTime } from './parse.js'
import { type AgeOptions, type VerifiedPrice, Verifier, type VerifierOptions, checkRequest } from './verifier.js'

export interface ClientOptions extends VerifierOptions {
  /** The base URL of a node or mirror, which may include a path prefix. */
  url: string
  /** The time limit for fetching the latest price. Default: 10,000. */
  timeoutMs?: number
}

export interface FetchOptions extends AgeOptions {
  /** Cancels the call, which then throws the signal's reason. */
  signal?: AbortSignal
}

export interface StreamOptions extends FetchOptions {
  /** Reconnect after this much silence. Nodes send a keepalive every 15 seconds. Default: 30,000. */
  idleTimeoutMs?: number
  /** The first reconnect delay. It doubles after each failure, up to 30 seconds. Default: 2,000. */
  retryMs?: number
}

const MAX_RETRY_MS = 30_000
const DIAGNOSIS_MS = 2_000 // short, because the caller of a failed stream is waiting to switch nodes

/** Reads prices from one node, and verifies every price that it returns. */
export class Client {
  readonly #url: URL
  readonly #timeoutMs: number
  readonly #verifier: Verifier

  constructor({ url, timeoutMs = 10_000, ...options }: ClientOptions) {
    checkDelays({ timeoutMs })
    this.#url = parseURL(url)
    this.#timeoutMs = timeoutMs
    this.#verifier = new Verifier(options)
  }

  /** Fetches and verifies a pair's latest price. It doesn't retry. */
  async latest(pair: string, options: FetchOptions): Promise<VerifiedPrice> {
    checkRequest(pair, options)
    return this.#latest(pair, options, this.#timeoutMs)
  }

  async #latest(pair: string, options: FetchOptions, timeoutMs: number): Promise<VerifiedPrice> {
    const deadline = performance.now() + timeoutMs
    const url = new URL(`v1/prices/latest?pair=${pair}`, this.#url)
    const body = parseJSON(await readAll(get(url, {}, () => deadline - performance.now(), options.signal)))
    const { proof, halted } = isObject(body) ? body : {}
    try {
      return this.#verifier.verify(proof, pair, options)
    } catch (error) {
      if (halted !== true || !(error instanceof GossipPriceError) || error.code !== 'stale') throw error
      fail('stale', `the price is more than ${options.maxAgeMs} ms old: ${HALTED}`)
    }
  }

  /**
   * Yields a pair's latest price and then each new one, in ascending order of round and at most once per round.
   * It reconnects as needed, and skips to the latest price if the node has dropped events. It throws if a row is
   * invalid, or if no new price arrives for `maxAgeMs`.
   */
  async *stream(pair: string, options: StreamOptions): AsyncGenerator<VerifiedPrice, void> {
    checkRequest(pair, options)
    const { maxAgeMs, signal, idleTimeoutMs = 30_000, retryMs = 2_000 } = options
    checkDelays({ idleTimeoutMs, retryMs })
    const url = new URL(`v1/stream?pair=${pair}`, this.#url)
    const headers = new Headers()
    let deadline = performance.now() + maxAgeMs
    const remaining = (): number => deadline - performance.now()
    let lastRound = -1
    let behind = true // the node may have a price that the stream won't send
    let delay = retryMs
    let problem: GossipPriceError | undefined // the first connection failure since the last price

    // Old rows are normal after a reconnect, and a node returns 404 until it has a price for the pair.
    const skip = (error: unknown): undefined => {
      if (!(error instanceof GossipPriceError) || (error.code !== 'stale' && error.status !== 404)) throw error
    }

    while (remaining() > 0) {
      const connected = performance.now()
      try {
        for await (const event of events(get(url, headers, () => Math.min(idleTimeoutMs, remaining()), signal))) {
          const [id, kind, data = ''] = [event.get('id'), event.get('event'), event.get('data')]
          const reads: (() => VerifiedPrice | Promise<VerifiedPrice>)[] = []
          behind ||= kind === 'missed'
          if (behind) reads.push(() => this.latest(pair, options))
          if ((kind === 'certificate' || kind === 'stored') && !isPast(data, lastRound)) {
            reads.push(() => this.#verifier.verify(data, pair, options))
          }

          // Each price is verified just before it is yielded, so that it can't expire in between.
          for (const read of reads) {
            const price = await Promise.resolve().then(read).catch(skip)
            signal?.throwIfAborted()
            if (!price || price.roundTime.getTime() <= lastRound) continue
            lastRound = price.roundTime.getTime()
            yield price
            deadline = performance.now() + maxAgeMs
            delay = retryMs
            problem = undefined
          }
          behind = false
          if (matches(id, /^[!-~]{1,128}$/)) headers.set('Last-Event-ID', id)
        }
      } catch (error) {
        if (!(error instanceof GossipPriceError) || (error.code !== 'connection' && !isTemporary(error.status))) throw error
        if (remaining() > 10) problem ??= error // otherwise the deadline interrupted a healthy connection
      }
      if (performance.now() - connected > MAX_RETRY_MS) delay = retryMs
      await sleep(Math.min(Math.min(delay, MAX_RETRY_MS) * (1 - Math.random() / 2), remaining()), signal)
      signal?.throwIfAborted()
      delay *= 2
    }

    // The stream has no event for a halt, so only a new request shows whether there is one now.
    await this.#latest(pair, options, Math.min(this.#timeoutMs, DIAGNOSIS_MS)).catch((error: unknown) => {
      if (!(error instanceof GossipPriceError)) throw error
      if (!problem || error.message.endsWith(HALTED)) problem = error
    })
    fail('stale', `no new ${pair} price for ${maxAgeMs} ms: ${problem?.message ?? 'check the node or raise maxAgeMs'}`)
  }
}

/** Reports whether an unverified row can be discarded. Verifying the thousands that a node replays would stall the stream. */
function isPast(data: string, lastRound: number): boolean {
  const row = parseJSON(data)
  return isObject(row) && parseTime(row.round_time) <= lastRound
}

function parseURL(text: string): URL {
  try {
    if (matches(text, /^https?:\/\/[^@?#]+$/)) return new URL(text.replace(/\/?$/, '/'))
  } catch {
    // Reported below, without the URL, which could contain a password.
  }
  fail('usage', "set url to the node's base URL without credentials or a query, such as 'http://127.0.0.1:9000'")
}

function checkDelays(delays: Record<string, number>): void {
  for (const [name, ms] of Object.entries(delays)) {
    // setTimeout fires immediately for longer delays.
    if (typeof ms !== 'number' || !(ms > 0 && ms < 2 ** 31)) fail('usage', `set ${name} to a positive number below 2^31`)
  }
}
