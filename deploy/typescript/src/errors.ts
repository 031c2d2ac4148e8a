export type ErrorCode =
  | 'usage' // an option is missing or invalid
  | 'roster' // the roster can't be parsed
  | 'connection' // the node is unreachable or too slow
  | 'http' // the node responded with an error status
  | 'malformed' // the response or row is invalid, or was modified
  | 'signature' // a signature is invalid
  | 'quorum' // too few of the signers are members
  | 'mismatch' // the row belongs to another network, pair or time
  | 'stale' // the price is older than maxAgeMs
  | 'future' // the price is dated ahead of this machine's clock

/** The only error that this package throws, apart from the reason of an AbortSignal. */
export class GossipPriceError extends Error {
  override readonly name = 'GossipPriceError'

  /**
   * `status` is the HTTP status if `code` is `'http'`, and otherwise 0. `halted` is true if the node blames a halt,
   * such as a closed market. A halt isn't signed, so it never changes the code.
   */
  constructor(readonly code: ErrorCode, message: string, readonly status = 0, readonly halted = false) {
    super(message)
  }
}

/** Ends the message of an error that a halt explains. */
export const HALTED = 'the node reports a halt, such as a closed market, so wait for it to end'

export const isTemporary = (status: number): boolean => status >= 500 || status === 408 || status === 429

/** Reports whether the same request could succeed later. */
export const isOutage = (error: GossipPriceError): boolean => error.code === 'connection' || isTemporary(error.status)

export function fail(code: ErrorCode, message: string): never {
  throw new GossipPriceError(code, message)
}

export function malformed(problem: string): never {
  fail('malformed', `${problem}: use an unmodified row from a node's API, or try another node`)
}

/** Formats untrusted text for an error message. */
export const quote = (text: string): string => JSON.stringify(text.slice(0, 200))
