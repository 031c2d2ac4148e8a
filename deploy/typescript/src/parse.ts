import { isAddress } from 'ethers'
import { fail, malformed } from './errors.js'

/** The maximum length of a response, event or row. Real ones are under 8 KiB. */
export const MAX_LENGTH = 64 * 1024
export const MAX_SIGNERS = 31

export const matches = (value: unknown, pattern: RegExp): value is string => typeof value === 'string' && pattern.test(value)

export const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null

/** Returns an address in lowercase, or undefined if it is invalid. Mixed case must be an EIP-55 checksum. */
export const parseAddress = (value: unknown): string | undefined =>
  matches(value, /^0x[0-9a-fA-F]{40}$/) && isAddress(value) ? value.toLowerCase() : undefined

/** Returns an RFC 3339 time in Unix milliseconds, or NaN if it is invalid, before 1970 or would be rounded. */
export function parseTime(value: unknown): number {
  if (!matches(value, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,3}0{0,6})?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$/)) return NaN
  const time = Date.parse(value)
  const local = value.slice(0, 19)
  // The round trip rejects dates such as February 30, which Date would move to March.
  return time >= 0 && new Date(`${local}Z`).toISOString().startsWith(local) ? time : NaN
}

/** Parses JSON and rejects duplicate keys, because parsers disagree on which value wins. */
export function parseJSON(text: string, maxLength = MAX_LENGTH): unknown {
  if (text.length > maxLength) malformed(`the JSON is longer than ${maxLength / 1024} KiB`)
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    malformed('the data is not JSON')
  }
  const open: Set<unknown>[] = []
  for (const [token, key, colon] of text.matchAll(/("(?:[^"\\]|\\.)*")(\s*:)?|[{}]/g)) {
    if (token === '{') open.push(new Set())
    else if (token === '}') open.pop()
    else if (key && colon) {
      if (open.at(-1)?.has(JSON.parse(key))) malformed('the JSON has a duplicate key')
      open.at(-1)?.add(JSON.parse(key))
    }
  }
  return value
}

/** Returns the members (in lowercase) and the quorum of the round that starts at a time in Unix milliseconds. */
export type Roster = (round: number) => { members: Set<string>; quorum: number }

interface Member {
  address: string
  from: number
  until: number
  line: number
}

/** Matches a date in any format that nodes accept, each of which has a digit. */
const DATE_IN_COMMENT = /#.*\b(from|until)\W*=.*\d/i

/** Parses the standard roster format. It rejects unknown words, because one could be meant to revoke a key. */
export function parseRoster(text: string, statedQuorum: number | undefined): Roster {
  const members: Member[] = []
  const quorums = new Map<number, number>() // by start time
  const hint = text.includes('\n') ? '' : " (pass the file's contents, not its path)"
  for (const [index, line] of text.replace(/^\uFEFF/, '').split(/\r\n?|\n/).entries()) {
    // Errors don't quote the line, in case the file is a private key.
    const reject: (fix: string) => never = (fix) => fail('roster', `roster line ${index + 1}: ${fix}${hint}`)
    if (/[\v\f\x85\u2028\u2029]/.test(line)) reject('replace the unusual line break with LF')
    const words: string[] = line.split('#', 1)[0]?.match(/[^ \t,]+/g) ?? []
    if (words.length === 0) continue
    if (DATE_IN_COMMENT.test(line)) reject('a date in a comment has no effect: move it before the #')

    const dates: Partial<Record<string, number>> = {}
    while (matches(words.at(-1), /^(from|until)=/)) {
      const [, name = '', value] = words.pop()?.match(/^(\w+)=(.*)/) ?? []
      const time = parseTime(value)
      if (!(time > 0) || name in dates) reject(`write ${name}= once, with a time such as 2026-12-24T12:00:00Z`)
      dates[name] = Math.ceil(time / 1000) * 1000 // rounds start on whole seconds
    }
    const { from = 0, until = Infinity } = dates
    if (words.length !== 1 && (dates.from || dates.until)) reject('put exactly one address or quorum=N before the dates')

    if (words.length === 1 && matches(words[0], /^quorum=[1-9]\d*$/)) {
      const quorum = Number(words[0].slice('quorum='.length))
      if (quorum > MAX_SIGNERS || dates.until) reject(`write a quorum from 1 to ${MAX_SIGNERS}, without until=`)
      if (quorums.has(from)) reject('another line sets the quorum for the same time: remove one')
      quorums.set(from, Math.max(quorum, statedQuorum ?? 0))
      continue
    }
    for (const word of words) {
      const address = parseAddress(word) ?? reject('write quorum=N or an address with a valid checksum, and names after a #')
      members.push({ address, from, until, line: index + 1 })
    }
  }
  if (members.length === 0) fail('roster', "the roster has no addresses: pass the contents of the network's roster.txt")
  if (quorums.size > 0 && !quorums.has(0)) fail('roster', 'every quorum in the roster has a date: add a line such as quorum=3')
  checkOverlaps(members)
  const membersAt = (round: number): Set<string> =>
    new Set(members.filter((m) => m.from <= round && round < m.until).map((m) => m.address))
  const starts = new Set(members.map(({ from }) => from))
  const firstQuorum = quorums.get(0) ?? statedQuorum ?? defaultQuorum([...starts].map((start) => membersAt(start).size))
  const newestFirst = [...quorums].sort(([a], [b]) => b - a)
  return (round) => ({ members: membersAt(round), quorum: newestFirst.find(([from]) => from <= round)?.[1] ?? firstQuorum })
}

/** Rejects a date inside another line for the same address. Otherwise adding a line to revoke a key would leave it trusted. */
function checkOverlaps(members: Member[]): void {
  for (const { address, from, until, line } of members) {
    const other = members.find((m) => m.address === address && [from, until].some((date) => m.from < date && date < m.until))
    if (other && from < until) {
      fail('roster', `roster line ${line}: a date has no effect, because line ${other.line} has the same address: keep one of the lines`)
    }
  }
}

/** Returns the quorum for a roster whose periods have these sizes. Above four members, two groups of 3 could disagree. */
function defaultQuorum(sizes: number[]): number {
  const largest = sizes.reduce((a, b) => Math.max(a, b))
  if (largest <= 4) return 3
  const safe = Math.floor(2 * Math.min(largest, MAX_SIGNERS) / 3) + 1
  fail('usage', `the roster has ${largest} members but no quorum: add the line quorum=${safe}, or set the option quorum: ${safe}`)
}
