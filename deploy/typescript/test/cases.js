// Rows and rosters with their expected results. They test the TypeScript, Python and Go clients, and `gossip-price verify`.
// After a change, run `node test/export-cases.js`.
import { readFileSync } from 'node:fs'
import { N, SigningKey, TypedDataEncoder, Wallet, concat, id, keccak256, parseUnits, recoverAddress, toBeHex } from 'ethers'

export const vectors = JSON.parse(readFileSync(new URL('../../../consensus/testdata/vectors.json', import.meta.url), 'utf8'))
export const { network } = vectors
export const now = vectors.round * 1000 + 10_000
const wallets = Array.from({ length: 32 }, (_, i) => new Wallet(id(`gossip-price test vector ${i}`)))
export const roster = wallets.slice(0, 4).map((wallet, i) => `${wallet.address} # node${i}\n`).join('')

/** Returns a row with valid signatures for any values. `round` and `observed` are in seconds before `now`. */
export function sign({
  network = vectors.network, pair = 'ETH-USD', price = '1.5', round = 10, observed = round, keys = [0, 1, 2], depth = 1,
} = {}) {
  const domain = { name: 'gossip-price', version: '2', salt: id(network) }
  const types = { pair: 'string', price: 'uint256', round: 'uint64', observedAt: 'uint64', proposer: 'address' }
  const digest = TypedDataEncoder.hash(domain, { Price: Object.entries(types).map(([name, type]) => ({ name, type })) }, {
    pair, price: parseUnits(price, 18), round: now / 1000 - round, observedAt: now - observed * 1000,
    proposer: wallets[0].address,
  })
  const proof = Array.from({ length: depth }, (_, i) => id(`leaf ${i}`))
  const root = proof.reduce((hash, sibling) => keccak256(concat([hash, sibling].sort())), digest)
  const signed = TypedDataEncoder.hash(domain, { Prices: [{ name: 'root', type: 'bytes32' }] }, { root })
  const signers = keys.map((i) => wallets[i]).sort((a, b) => (BigInt(a.address) < BigInt(b.address) ? -1 : 1))
  return {
    id: digest, network, pair, price, first_signer: wallets[0].address, proof,
    round_time: new Date(now - round * 1000).toISOString(), observed_time: new Date(now - observed * 1000).toISOString(),
    sign_data: signers.map((wallet) => ({ signer: wallet.address, signature: wallet.signingKey.sign(signed).serialized })),
    lowest: '1', highest: '2', observers: 4,
  }
}

/** Consecutive rounds with the prices 0.5, 1.5, 2.5 and so on. */
export const rounds = [0, 1, 2, 3, 4].map((i) => sign({ price: `${i}.5`, round: 10 - i }))
export const btcRounds = [0, 1, 2, 3, 4].map((i) => sign({ pair: 'BTC-USD', price: `${i}.25`, round: 10 - i }))
export const staleRow = sign({ round: 61 })

const row = vectors.rows.find(({ pair }) => pair === 'ETH-USD')
const text = JSON.stringify(row)
const [first, second, third] = row.sign_data
const [r, s, v] = [first.signature.slice(0, 66), first.signature.slice(66, 130), first.signature.slice(130)]
const otherV = v === '1b' ? '1c' : '1b'
const edit = (fields) => ({ ...row, ...fields })
const editFirst = (fields) => edit({ sign_data: [{ ...first, ...fields }, second, third] })
const signature = (...parts) => editFirst({ signature: parts.join('') })
const badChecksum = (address) => address.replace(/[A-F]/, (letter) => letter.toLowerCase())
const range = (length) => [...Array(length).keys()]

/** Adds an outsider's signature that recovers the point at infinity with one value of v, and a key with the other. */
function nearInfinity(valid) {
  const root = row.proof.reduce((hash, sibling) => keccak256(concat([hash, sibling].sort())), row.id)
  const domain = { name: 'gossip-price', version: '2', salt: id(network) }
  const digest = TypedDataEncoder.hash(domain, { Prices: [{ name: 'root', type: 'bytes32' }] }, { root })
  const point = SigningKey.computePublicKey(digest, true) // with s = 1, recovery subtracts this point from itself
  const [infinite, finite] = (point.startsWith('0x02') ? ['0x1b', '0x1c'] : ['0x1c', '0x1b'])
    .map((v) => concat([`0x${point.slice(4)}`, toBeHex(1, 32), v]))
  const entries = [...row.sign_data, { signer: recoverAddress(digest, finite), signature: valid ? finite : infinite }]
  return edit({ sign_data: entries.sort((a, b) => (BigInt(a.signer) < BigInt(b.signer) ? -1 : 1)) })
}

const rows = {
  ok: {
    'vector': row,
    'changed unsigned fields': edit({ lowest: '1', observers: 9, source: 'replay' }),
    'lowercase address': edit({ first_signer: row.first_signer.toLowerCase() }),
    'time with an offset': edit({ round_time: '2027-01-15T09:00:00+01:00', observed_time: '2027-01-15T08:00:00.130000Z' }),
    'largest price': sign({ price: `${'9'.repeat(20)}.${'9'.repeat(18)}` }),
    'smallest price': sign({ price: '0.000000000000000001' }),
    'longest proof': sign({ depth: 20 }),
    '31 signers': sign({ keys: range(31) }),
    'point at infinity for the other v': nearInfinity(true),
    'at the maximum age': sign({ round: 60 }),
    'at the clock skew': sign({ round: -5 }),
  },
  malformed: {
    'changed price': edit({ price: '9999' }),
    'price with 19 decimals': edit({ price: `${row.price}4` }),
    'price with a leading zero': edit({ price: `0${row.price}` }),
    'price with a newline': edit({ price: `${row.price}\n` }),
    'price with other digits': edit({ price: row.price.replace('3', '\u0663') }),
    'price as an inexact number': text.replace(`"price":"${row.price}"`, '"price":3280.0000000000000000014'),
    'zero price': sign({ price: '0' }),
    'price with 21 digits': sign({ price: `1${'0'.repeat(20)}` }),
    'changed round': edit({ round_time: '2027-01-15T08:00:01.000Z' }),
    'sub-second round': edit({ round_time: '2027-01-15T08:00:00.500Z' }),
    'sub-millisecond round': edit({ round_time: '2027-01-15T08:00:00.0001Z' }),
    'sub-microsecond observation': edit({ observed_time: '2027-01-15T08:00:00.1300001Z' }),
    'impossible date': { ...sign({ round: (now - Date.UTC(2026, 2, 2)) / 1000 }), round_time: '2026-02-30T00:00:00Z' },
    'hour 24': edit({ round_time: '2027-01-14T24:00:00-08:00' }),
    'changed proposer': edit({ first_signer: second.signer }),
    'proposer with a bad checksum': edit({ first_signer: badChecksum(row.first_signer) }),
    'relabeled from another pair': { ...btcRounds[0], pair: 'ETH-USD' },
    'relabeled from another network': { ...sign({ network: 'other' }), network },
    'changed id': edit({ id: id('other') }),
    'proof too long': sign({ depth: 21 }),
    'short hash in the proof': edit({ proof: ['0x00'] }),
    'no signatures': edit({ sign_data: [] }),
    '32 signers': sign({ keys: range(32) }),
    'duplicate signer': edit({ sign_data: [first, first, second, third] }),
    'duplicate signer in lowercase': edit({ sign_data: [first, { ...first, signer: first.signer.toLowerCase() }, second] }),
    'unsorted signers': edit({ sign_data: [second, first, third] }),
    'unknown key in sign_data': editFirst({ weight: 1 }),
    'null in sign_data': edit({ sign_data: [null] }),
    'duplicate key': text.replace('{', '{"price":"9999",'),
    'escaped duplicate key': text.replace('{', '{"\\u0070rice" :"9999",'),
    'duplicate key in sign_data': text.replace('"signer":', `"signer":"${second.signer}","signer":`),
    'key in another case': edit({ Price: '9999' }),
    'null': 'null',
    'truncated': text.slice(0, -1),
    ...Object.fromEntries(['id', 'network', 'pair', 'price', 'round_time', 'observed_time', 'first_signer', 'proof', 'sign_data']
      .map((name) => [`no ${name}`, edit({ [name]: undefined })])),
  },
  signature: {
    'high s': signature(r, toBeHex(N - BigInt(`0x${s}`), 32).slice(2), otherV),
    'other v': signature(r, s, otherV),
    'v of 0 or 1': signature(r, s, v === '1b' ? '00' : '01'),
    'compact signature': signature(r, toBeHex(BigInt(`0x${s}`) + (v === '1c' ? 1n << 255n : 0n), 32).slice(2)),
    'point at infinity': nearInfinity(false),
    'zero r': signature(toBeHex(0, 32), s, v),
    'r not on the curve': signature(toBeHex(5, 32), s, v),
    "another signer's signature": editFirst({ signature: second.signature }),
    'bad signature beyond the quorum': edit({ sign_data: [{ ...first, signer: toBeHex(1, 20) }, first, second, third] }),
    'changed proof': edit({ proof: row.proof.slice(1) }),
  },
  quorum: { 'two signers': edit({ sign_data: [first, second] }), 'an outsider': sign({ keys: [0, 1, 9] }) },
  mismatch: { 'other pair': vectors.rows[0], 'other network': edit({ network: 'other' }) },
  stale: { 'old': staleRow, 'old round with a fresh observation': sign({ round: 86_400, observed: 0 }) },
  future: { 'future round': sign({ round: -6, observed: 0 }), 'future observation': sign({ observed: -6 }) },
}

const [a, b, c] = row.sign_data.map(({ signer }) => signer)
const others = `${b}\n${c}\n`
const outsiders = (count, dates = '') => wallets.slice(10, 10 + count).map(({ address }) => `${address} ${dates}\n`).join('')
const [start, later] = ['2027-01-15T08:00:00Z', '2027-01-15T08:00:01Z']
const rosters = {
  ok: {
    'BOM, CRLF and comments': `\uFEFF# acme\r\n\r\nquorum=3 # of 4\r\n${roster.replaceAll('\n', '\r\n')}`,
    'CR': roster.replaceAll('\n', '\r'),
    'list': `${a}, ${b.toLowerCase()} ${c}`,
    'joins at the round': `${a} from=${start}\n${others}`,
    'leaves after the round': `${a}\tuntil=${later} from=2027-01-15T09:00:00+01:00 # node1\n${others}`,
    'leaves within the second': `${a} until=2027-01-15T08:00:00.5Z\n${others}`,
    'adjacent lines': `${a} until=${start}\n${a} from=${start}\n${others}`,
    'canceled membership': `${a} from=${later} until=${start}\n${a}\n${others}`,
    'rejoins': `${a} until=2026-01-01T00:00:00Z\n${a} from=${start}\n${others}`,
    'quorum rises later': `quorum=4 from=${later}\nquorum=3\n${roster}`,
    'lower quorum': `quorum=2\n${others}`,
    'seven members with a quorum': `quorum=3\n${roster}${outsiders(3)}`,
    'four members on five lines': `${roster}${a}\n`,
    'five members, but four at a time': `${a}\n${others}${outsiders(1, `until=${later}`)}${wallets[20].address} from=${later}\n`,
    'comment without a date': `${a} # a member until further notice, from=Berlin\n${others}`,
  },
  usage: {
    'five members without a quorum': `${roster}${outsiders(1)}`,
    'seven members without a quorum': `${roster}${outsiders(3)}`,
    'five members in the past': `${roster}${outsiders(1, 'until=2026-01-01T00:00:00Z')}`,
    'five members in the future': `${roster}${outsiders(1, `from=${later}`)}`,
  },
  quorum: {
    'joins after the round': `${a} from=${later}\n${others}`,
    'joins within the second': `${a} from=2027-01-15T08:00:00.5Z\n${others}`,
    'leaves at the round': `${a} until=${start}\n${others}`,
    'commented out': `# ${a}\n${others}`,
    'listed twice': `${b}\n${others}`,
    'quorum rises at the round': `quorum=4 from=${start}\nquorum=3\n${roster}`,
  },
  roster: {
    'empty': '# nobody\n',
    'a path': 'roster.txt',
    'bad checksum': `${badChecksum(a)}\n${others}`,
    'unknown word': `${a} revoked\n${others}`,
    'unknown option': `${a} expires=${start}\n${others}`,
    'impossible date': `${a} from=2026-02-30T00:00:00Z\n${others}`,
    'date in a comment': `${a} # until=${later}\n${others}`,
    'date after a name': `${a} # node1,UNTIL = "${later}"\n${others}`,
    'day in a comment': `${a} # until=Dec 24 2026\n${others}`,
    'date in the comment of a list': `${a} ${b} ${c} # from=${later}\n`,
    'until twice': `${a} until=${later} until=${later}\n${others}`,
    'until on a second line': `${a} until=${start}\n${a}\n${others}`,
    'from on a second line': `${a} from=${later}\n${a} from=${start}\n${others}`,
    'date in the comment of a quorum': `quorum=3 # from=${later}\n${roster}`,
    'from twice': `${a} from=${later} from=${start}\n${others}`,
    'from twice on a quorum': `quorum=3\nquorum=4 from=${start} from=${later}\n${roster}`,
    'date without a time': `${a} from=2027-01-01\n${others}`,
    'one date for two addresses': `${a} ${b} from=${start}\n${c}\n`,
    'hidden line': `# old\u2028quorum=4\n${roster}`,
    'quorum of 0': `quorum=0\n${roster}`,
    'quorum of 32': `quorum=32\n${roster}`,
    'two quorums': `quorum=3\nquorum=2\n${roster}`,
    'two quorums in one second': `quorum=3\nquorum=2 from=${start}\nquorum=1 from=2027-01-15T07:59:59.5Z\n${roster}`,
    'only a dated quorum': `quorum=3 from=${start}\n${roster}`,
    'quorum with until': `quorum=3 until=${later}\n${roster}`,
  },
}

const list = (table, build) => Object.entries(table).flatMap(([want, group]) =>
  Object.entries(group).map(([name, value]) => ({ want, ...build(name, value) })))

/** Each case is verified for ETH-USD at `now`, with a maximum age of 60 s. `want` is `ok` or an error code. */
export const cases = [
  ...list(rows, (name, row) => ({ name: `row: ${name}`, roster, row: typeof row === 'string' ? row : JSON.stringify(row) })),
  ...list(rosters, (name, roster) => ({ name: `roster: ${name}`, roster, row: text })),
]
