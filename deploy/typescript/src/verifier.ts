import { TypedDataEncoder, concat, id, keccak256, parseUnits, recoverAddress } from 'ethers'
import { fail, malformed, quote } from './errors.js'
import { withToJSON } from './json.js'
import { MAX_SIGNERS, type Roster, isObject, matches, parseAddress, parseJSON, parseRoster, parseTime } from './parse.js'
import { checkMaxAge, checkPair } from './usage.js'

export interface VerifierOptions {
  /** The network's name (`GP_NETWORK`). */
  network: string
  /** The contents of roster.txt. Get it from the operators, never from the node that you are checking. */
  roster: string
  /** The least number of members that must sign. Default: the roster's quorum, or 3 for up to four members. */
  quorum?: number
  /** How far a price may be ahead of this machine's clock. Default: 5,000. */
  clockSkewMs?: number
}

export interface AgeOptions {
  /** The maximum age of a price, counted from the start of its round. `Infinity` accepts any age. */
  maxAgeMs: number
}

/** A price that a quorum of the roster signed. It contains only signed fields. */
export interface VerifiedPrice {
  readonly id: string
  readonly network: string
  readonly pair: string
  /** The exact price as a decimal string, such as `'3280.25'`. */
  readonly price: string
  /** The exact price multiplied by 10^18. `JSON.stringify` writes it as a string. */
  readonly priceE18: bigint
  readonly roundTime: Date
  readonly observedTime: Date
}

/** A verified price, with what a contract needs to verify it again. */
export interface ProvenPrice {
  readonly price: VerifiedPrice
  readonly proposer: string
  readonly proof: readonly string[]
  /** The Merkle root, which identifies the certificate. */
  readonly root: string
  /** Only the members' signatures, sorted by signer. */
  readonly signatures: readonly string[]
}

const PRICE = [
  { name: 'pair', type: 'string' }, { name: 'price', type: 'uint256' }, { name: 'round', type: 'uint64' },
  { name: 'observedAt', type: 'uint64' }, { name: 'proposer', type: 'address' },
]
const PRICES = [{ name: 'root', type: 'bytes32' }]
const DECIMAL = /^(0|[1-9]\d{0,19})(\.\d{0,17}[1-9])?$/ // rule 2.2
const MAX_PROOF = 20
const MAX_RECOVERED = 1024
const HALF_ORDER = 0x7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0n // of secp256k1

/**
 * Verifies a row's signed fields offline, by the four conditions of rule 8.1 in docs/internals/protocol.md.
 * It doesn't validate the values of other fields, and never returns them.
 */
export class Verifier {
  readonly #checker: RowChecker

  constructor(options: VerifierOptions) {
    this.#checker = new RowChecker(options)
  }

  /** Returns the price in a row (JSON text or a parsed object), or throws unless it is valid, for `pair` and fresh. */
  verify(input: unknown, pair: string, options: AgeOptions): VerifiedPrice {
    checkPair(pair)
    checkMaxAge(options)
    return this.#checker.check(input, pair, options.maxAgeMs).price
  }
}

/** Implements Verifier, and also gives the rest of this package the proof. */
export class RowChecker {
  readonly #network: string
  readonly #roster: Roster
  readonly clockSkewMs: number

  constructor({ network, roster, quorum, clockSkewMs = 5_000 }: VerifierOptions) {
    if (!matches(network, /^[!-~]+$/)) fail('usage', "set network to the network's name, such as 'devnet'")
    if (typeof roster !== 'string') fail('usage', 'set roster to the contents of roster.txt, as a string')
    if (quorum !== undefined && !(Number.isInteger(quorum) && quorum >= 1 && quorum <= MAX_SIGNERS)) {
      fail('usage', `set quorum to 1 to ${MAX_SIGNERS}`)
    }
    if (!Number.isFinite(clockSkewMs) || clockSkewMs < 0) fail('usage', 'set clockSkewMs to 0 or more')
    this.#network = network
    this.#roster = parseRoster(roster, quorum)
    this.clockSkewMs = clockSkewMs
  }

  check(input: unknown, pair: string, maxAgeMs: number): ProvenPrice {
    const row = typeof input === 'string' ? parseJSON(input) : input
    if (!isObject(row) || typeof row.network !== 'string' || typeof row.pair !== 'string') malformed('the data is not a row')
    if (!Object.keys(row).every((key) => /^[a-z0-9_]*$/.test(key))) malformed('the row has an invalid key')
    if (row.network !== this.#network || row.pair !== pair) {
      const [got, want] = [`${quote(row.pair)} on ${quote(row.network)}`, `${quote(pair)} on ${quote(this.#network)}`]
      fail('mismatch', `the row is for ${got}, not ${want}: check the network name and the node's URL`)
    }

    const { price, proof } = row
    const [round, observedAt] = [parseTime(row.round_time), parseTime(row.observed_time)]
    if (!matches(price, DECIMAL) || price === '0') malformed('price is not a canonical decimal string')
    if (round % 1000 !== 0) malformed('round_time is not a time in whole seconds')
    if (Number.isNaN(observedAt)) malformed('observed_time is not a time in whole milliseconds')
    const proposer = parseAddress(row.first_signer) ?? malformed('first_signer is not an address')
    const priceE18 = parseUnits(price, 18)
    const domain = { name: 'gossip-price', version: '2', salt: id(this.#network) }
    const fields = { pair, price: priceE18, round: round / 1000, observedAt, proposer }
    const digest = TypedDataEncoder.hash(domain, { Price: PRICE }, fields)
    if (row.id !== digest) malformed("id does not match the row's contents")

    if (!Array.isArray(proof) || proof.length > MAX_PROOF || !proof.every((hash) => matches(hash, /^0x[0-9a-f]{64}$/))) {
      malformed(`proof is not a list of up to ${MAX_PROOF} hashes`)
    }
    const root = proof.reduce(hashPair, digest)
    const signed = checkSignatures(row.sign_data, TypedDataEncoder.hash(domain, { Prices: PRICES }, { root }))
    const { members, quorum } = this.#roster(round)
    const signatures = signed.filter(({ signer }) => members.has(signer)).map(({ signature }) => signature)
    const count = signatures.length
    if (count < quorum) fail('quorum', `${count} of the required ${quorum} members signed: check that the roster is current`)

    const ahead = Math.max(round, observedAt) - Date.now()
    if (ahead > this.clockSkewMs) fail('future', `the price is dated ${ahead} ms in the future: check this machine's clock`)
    const [roundTime, observedTime] = [new Date(round), new Date(observedAt)]
    const verified = withToJSON({ id: digest, network: this.#network, pair, price, priceE18, roundTime, observedTime })
    checkAge(verified, maxAgeMs)
    return { price: verified, proposer, proof, root, signatures }
  }
}

/**
 * Returns the Unix milliseconds from which a price's age counts. The round selects the members, so its age counts too.
 * Otherwise removed members could sign a fresh observed_time into a round from their term.
 */
export const datedAt = (price: VerifiedPrice): number => Math.min(price.roundTime.getTime(), price.observedTime.getTime())

export function checkAge(price: VerifiedPrice, maxAgeMs: number, asOf = Date.now()): void {
  const age = asOf - datedAt(price)
  if (age > maxAgeMs) {
    fail('stale', `the ${price.pair} price is ${age} ms old, and maxAgeMs is ${maxAgeMs}: try another node or raise maxAgeMs`)
  }
}

/** Returns the parent of two nodes in a Merkle tree. */
export const hashPair = (a: string, b: string): string => keccak256(concat([a, b].sort()))

interface Signed {
  signer: string
  signature: string
}

/** Returns the entries of sign_data. Every signature must be valid, including those from non-members. */
function checkSignatures(list: unknown, digest: string): Signed[] {
  if (!Array.isArray(list) || !list.length || list.length > MAX_SIGNERS) malformed(`want 1 to ${MAX_SIGNERS} signatures`)
  const signed: Signed[] = []
  for (const entry of list as unknown[]) {
    if (!isObject(entry) || Object.keys(entry).length !== 2) malformed('a sign_data entry is not a signer and a signature')
    const signer = parseAddress(entry.signer) ?? malformed('a signer is not an address')
    if (signer <= (signed.at(-1)?.signer ?? '')) malformed('the signers are not sorted and unique')
    const { signature } = entry
    if (typeof signature !== 'string' || recover(digest, signature) !== signer) {
      fail('signature', `the signature of ${signer} is invalid: try another node`)
    }
    signed.push({ signer, signature })
  }
  return signed
}

/** Signers by digest and signature. A certificate's prices share their signatures, and recovering one is slow. */
const recovered = new Map<string, string>()

function recover(digest: string, signature: string): string | undefined {
  // ethers also accepts compact signatures, other values of v and some high values of s. The protocol doesn't.
  if (!matches(signature, /^0x[0-9a-f]{128}1[bc]$/) || BigInt(`0x${signature.slice(66, 130)}`) > HALF_ORDER) return undefined
  try {
    const signer = recovered.get(digest + signature) ?? recoverAddress(digest, signature).toLowerCase()
    if (recovered.size >= MAX_RECOVERED) recovered.clear()
    recovered.set(digest + signature, signer)
    return signer
  } catch {
    return undefined
  }
}
