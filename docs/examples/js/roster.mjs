// Reads a roster: who counts for a round, and how many are needed.
import { readFileSync } from 'node:fs'
import { getAddress, isAddress } from 'ethers'

// readRoster takes addresses, or the path of a roster. It returns a function from the start of a round, in
// milliseconds, to its members and quorum. It throws at any word that it does not know.
export function readRoster(args, minimum) {
  const isPath = args.length === 1 && !/^0x|^[0-9a-f]{40,}$/i.test(args[0])
  const texts = isPath ? readFileSync(args[0], 'utf8').split(/\r\n?|\n/) : args.map(checkArgument)
  const lines = texts.flatMap((text, i) => parseLine(text, i + 1))
  const quorums = lines.filter((line) => line.quorum).sort((a, b) => a.from - b.from)
  if (quorums.some((line, i) => line.until < Infinity || line.from === quorums[i - 1]?.from)) {
    throw new Error('roster: a quorum has an until=, or two have the same date')
  }
  if (quorums[0]?.from > 0) throw new Error('roster: the first quorum must have no date')
  const members = lines.filter((line) => line.address)
  if (members.length === 0) throw new Error('roster: there are no addresses')
  const spans = (line, date) => line.from < date && date < line.until
  const overlap = (a, b) => a.address === b.address && a.from < a.until && (spans(b, a.from) || spans(b, a.until))
  if (members.some((a) => members.some((b) => overlap(a, b)))) {
    throw new Error('roster: a date has no effect, because another line has the same address: keep one of the lines')
  }
  return (start) => {
    const counts = (line) => line.from <= start && start < line.until
    return {
      members: new Set(members.filter(counts).map((line) => line.address)),
      quorum: Math.max(quorums.findLast(counts)?.quorum ?? 0, minimum),
    }
  }
}

// checkArgument refuses a malformed address, and changes 0X to 0x. Mixed case must have the right checksum.
function checkArgument(arg) {
  const text = arg.replace(/^0X/, '0x')
  if (/^0x[^\s#]*$/.test(text) && !isAddress(text)) {
    throw new Error(`"${arg}" is not an address: want 0x and 40 hex digits with the right checksum`)
  }
  return text
}

// parseLine reads an address or quorum=N, then from=TIME and until=TIME. It returns a list of one line or none.
function parseLine(text, number) {
  if (/[\v\f\x85\u2028\u2029]/.test(text)) throw new Error(`roster, line ${number}: replace the unusual line break with LF`)
  const [first, ...dates] = text.split('#')[0].trim().split(/\s+/)
  if (first === '') return []
  if (/#.*\b(from|until)\W*=.*\d/i.test(text)) {
    throw new Error(`roster, line ${number}: a date in a comment has no effect: move it before the #`)
  }
  const line = { from: 0, until: Infinity }
  if (/^quorum=([1-9]|[12]\d|3[01])$/.test(first)) line.quorum = Number(first.split('=')[1])
  else if (/^(0x)?[0-9a-fA-F]{40}$/.test(first)) line.address = getAddress(first)
  else throw new Error(`roster, line ${number}: want an address or quorum=N`)
  for (const word of dates) {
    const [, name, time] = word.match(/^(from|until)=(\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d))$/) ?? []
    const date = Date.parse(time)
    if (Number.isNaN(date)) throw new Error(`roster, line ${number}: want from= or until= and a time with its zone`)
    const day = time.slice(0, 10)
    if (!new Date(day).toISOString().startsWith(day)) throw new Error(`roster, line ${number}: ${day} does not exist`)
    if (dates.filter((other) => other.startsWith(name)).length > 1) throw new Error(`roster, line ${number}: write ${name}= once`)
    line[name] = Math.ceil(date / 1000) * 1000 // rounds start on whole seconds
  }
  return [line]
}
