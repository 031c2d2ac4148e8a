// Reads a roster: who counts for a round, and how many are needed.
import { readFileSync } from 'node:fs'
import { getAddress, isAddress } from 'ethers'

// readRoster takes addresses, or the path of a roster. It returns a function from the start of a round, in
// milliseconds, to its members and quorum. It throws at any word that it does not know.
export function readRoster(args, defaultQuorum) {
  const isPath = args.length === 1 && !/^0x|^[0-9a-f]{40,}$/i.test(args[0])
  const texts = isPath ? readFileSync(args[0], 'utf8').split(/\r\n?|\n/) : args.map(checkArgument)
  const lines = texts.flatMap((text, i) => parseLine(text, i + 1))
  const quorums = lines.filter((line) => line.quorum).sort((a, b) => a.from - b.from)
  if (quorums.some((line, i) => line.until < Infinity || line.from === quorums[i - 1]?.from)) {
    throw new Error('roster: a quorum has an until=, or two have the same date')
  }
  if (quorums[0]?.from > 0) throw new Error('roster: the first quorum must have no date')
  return (start) => {
    const counts = (line) => line.from <= start && start < line.until
    return {
      members: new Set(lines.filter((line) => line.address && counts(line)).map((line) => line.address)),
      quorum: quorums.findLast(counts)?.quorum ?? defaultQuorum,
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
  const [first, ...dates] = text.split('#')[0].trim().split(/\s+/)
  if (first === '') return []
  const line = { from: 0, until: Infinity }
  if (/^quorum=[1-9]\d*$/.test(first)) line.quorum = Number(first.split('=')[1])
  else if (/^(0x)?[0-9a-fA-F]{40}$/.test(first)) line.address = getAddress(first)
  else throw new Error(`roster, line ${number}: want an address or quorum=N`)
  for (const word of dates) {
    const [, name, time] = word.match(/^(from|until)=(\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d))$/) ?? []
    const date = Date.parse(time)
    if (Number.isNaN(date)) throw new Error(`roster, line ${number}: want from= or until= and a time with its zone`)
    line[name] = date
  }
  return [line]
}
