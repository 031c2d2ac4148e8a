export type ErrorCode =
  | 'usage' // an option is missing or invalid
  | 'roster' // the roster can't be parsed
  | 'connection' // the node is unreachable or too slow
  | 'http' // the node responded with an error status
  | 'malformed' // the response or row is invalid, or was modified
  | 'signature' // a signature is invalid
  | 'quorum' // too few of the signers are members
  | 'mismatch' // the row belongs to another network or pair
  | 'stale' // the price is older than maxAgeMs
  | 'future' // the price is dated ahead of this machine's clock

/** The only error that this package throws, apart from the reason of an AbortSignal. */
export class GossipPriceError extends Error {
  override readonly name = 'GossipPriceError'

  /** `status` is the HTTP status if `code` is `'http'`, and otherwise 0. */
  constructor(readonly code: ErrorCode, message: string, readonly status = 0) {
    super(message)
  }
}

/** Ends the message of an error that a halt explains. A halt isn't signed, so it changes nothing but the message. */
export const HALTED = 'the node reports a halt, such as a closed market, so wait for it to end'

export function fail(code: ErrorCode, message: string): never {
  throw new GossipPriceError(code, message)
}

export function malformed(problem: string): never {
  fail('malformed', `${problem}: use an unmodified row from a node's API, or try another node`)
}

/** Formats untrusted text for an error message. */
export const quote = (text: string): string => JSON.stringify(text.slice(0, 200))
