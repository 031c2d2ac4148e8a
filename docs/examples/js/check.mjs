// Checks prices by their signatures, a row a line on standard input, and prints those that hold.
// usage: node check.mjs NETWORK QUORUM ROSTER|ADDRESS.. < rows.jsonl
// QUORUM is a minimum, which the roster's quorum lines can raise.
import { createInterface } from 'node:readline'
import { TypedDataEncoder, concat, id, keccak256, parseUnits, recoverAddress } from 'ethers'
import { readRoster } from './roster.mjs'

const [network, minimum, ...signersOrPath] = process.argv.slice(2)
const termAt = readRoster(signersOrPath, Number(minimum))
const domain = { name: 'gossip-price', version: '2', salt: id(network) }
const Price = [
  { name: 'pair', type: 'string' }, { name: 'price', type: 'uint256' }, { name: 'round', type: 'uint64' },
  { name: 'observedAt', type: 'uint64' }, { name: 'proposer', type: 'address' },
]
const Prices = [{ name: 'root', type: 'bytes32' }]

// check returns what a quorum of the roster has signed, or throws.
function check(row) {
  const time = new Date(row.round_time)
  const digest = TypedDataEncoder.hash(domain, { Price }, {
    pair: row.pair, price: parseUnits(row.price, 18), round: time.getTime() / 1000,
    observedAt: Date.parse(row.observed_time), proposer: row.first_signer,
  })
  if (digest !== row.id) throw new Error('the id is not the digest of the content')
  // The proof leads to what was signed: each step hashes two hashes, the smaller one first.
  const root = row.proof.reduce((hash, next) => keccak256(concat([hash, next].sort())), digest)
  const signed = TypedDataEncoder.hash(domain, { Prices }, { root })
  const { members, quorum } = termAt(time.getTime())
  const signers = new Set(row.sign_data.map((s) => recoverAddress(signed, s.signature)).filter((a) => members.has(a)))
  if (!(quorum > 0 && signers.size >= quorum)) throw new Error(`${signers.size} members have signed, want ${quorum}`)
  return `${digest} ${row.pair} ${row.price} ${time.toISOString()}`
}

let number = 0
for await (const line of createInterface({ input: process.stdin })) {
  number++
  try {
    console.log('ok', check(JSON.parse(line)))
  } catch (err) {
    console.log(`FAIL line ${number}: ${JSON.stringify(err.shortMessage ?? err.message)}`)
    process.exitCode = 1
  }
}
