// Checks for the arguments that JavaScript callers can omit or mistype.
import { fail, quote } from './errors.js'
import { isObject, matches } from './parse.js'

const YEAR_9999 = Date.UTC(9999, 0)
const RESERVED_HEADER =
  /^(accept-encoding|connection|content-length|expect|host|keep-alive|last-event-id|transfer-encoding|upgrade)$/i

export function checkPair(pair: unknown): string {
  if (matches(pair, /^[A-Z0-9]{1,12}-[A-Z0-9]{1,12}$/)) return pair
  fail('usage', `invalid pair ${quote(String(pair))}: write one pair in uppercase, such as 'ETH-USD'`)
}

/** Returns a pair or a list of pairs as a list without duplicates. */
export function parsePairs(pairs: unknown): string[] {
  const list: unknown[] = Array.isArray(pairs) ? pairs : [pairs]
  if (list.length === 0) fail('usage', "the list of pairs is empty: pass at least one, such as ['ETH-USD']")
  return [...new Set(list)].map(checkPair)
}

export function checkMaxAge(options: { maxAgeMs: number } | undefined): void {
  if (typeof options?.maxAgeMs !== 'number' || !(options.maxAgeMs > 0)) fail('usage', 'pass a maximum age: { maxAgeMs: 60_000 }')
}

/** Returns a date in Unix milliseconds. */
export function parseDate(name: string, date: unknown): number {
  const time = date instanceof Date ? date.getTime() : NaN
  if (time >= 0 && time < YEAR_9999) return time
  fail('usage', `invalid ${name} ${quote(String(date))}: pass a Date from 1970 to 9998`)
}

/** Returns a copy of the headers. The errors of fetch would quote an invalid value. */
export function parseHeaders(headers: unknown): Record<string, string> {
  if (!isObject(headers) || Symbol.iterator in headers) fail('usage', 'set headers to a plain object of names and values')
  const copy: Record<string, string> = {}
  for (const [name, value] of Object.entries(headers)) {
    const shown = quote(name.replace(/[:=].*/s, '')) // in case the name is a whole header line
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name)) fail('usage', `header ${shown} has an invalid name: use letters, digits and hyphens`)
    if (RESERVED_HEADER.test(name)) fail('usage', `header ${shown} is reserved for the client: remove it`)
    if (!matches(value, /^[\t -~]*$/)) fail('usage', `header ${shown} has an invalid value: use an ASCII string without line breaks`)
    copy[name] = value
  }
  return copy
}

export function parseURL(text: string): URL {
  try {
    if (matches(text, /^https?:\/\/[^@?#]+$/)) return new URL(text.replace(/\/?$/, '/'))
  } catch {
    // Reported below, without the URL, which could contain a password.
  }
  fail('usage', "set url to the node's base URL without credentials or a query, such as 'http://127.0.0.1:9000'")
}

export function checkDelays(delays: Record<string, number>): void {
  for (const [name, ms] of Object.entries(delays)) {
    // setTimeout fires immediately for longer delays.
    if (typeof ms !== 'number' || !(ms > 0 && ms < 2 ** 31)) fail('usage', `set ${name} to a positive number below 2^31`)
  }
}
