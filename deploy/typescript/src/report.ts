import { Signature } from 'ethers'
import { malformed } from './errors.js'
import { type ProvenPrice, hashPair } from './verifier.js'

type Hex = `0x${string}`

/** `IGossipPrice.Report`: prices from one certificate, with their proof and signatures. */
export interface Report {
  /** In Unix seconds. */
  round: bigint
  /** In Unix milliseconds. */
  observedAt: bigint
  proposer: Hex
  /** Sorted by pair, with 18 decimals. */
  prices: { pair: string; price: bigint }[]
  proof: Hex[]
  flags: boolean[]
  signatures: { r: Hex; vs: Hex }[]
}

const MAX_PASSES = 4

/** Fetches the pairs' prices, sorted by pair. If a round completes meanwhile, it refetches the earlier ones. */
export async function fetchTogether(pairs: string[], latest: (pair: string) => Promise<ProvenPrice>): Promise<ProvenPrice[]> {
  const sorted = [...pairs].sort()
  const prices = new Map<string, ProvenPrice>()
  const current = new Set<string>() // the pairs fetched since the newest round appeared
  let newest = new Date(0)
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    for (const pair of sorted) {
      if (current.has(pair)) continue
      const proven = await latest(pair)
      if (proven.price.roundTime > newest) {
        newest = proven.price.roundTime
        current.clear()
      }
      current.add(pair)
      prices.set(pair, proven)
    }
  }
  return [...prices.values()]
}

/** Returns one report per certificate. The prices must be sorted by pair, which is their order in the Merkle tree. */
export function buildReports(prices: ProvenPrice[]): Report[] {
  const certificates = new Map(prices.map((proven) => [proven.root, proven]))
  return [...certificates.values()].map(({ root, price: { roundTime, observedTime }, proposer, signatures }) => {
    const leaves = prices.filter((proven) => proven.root === root)
    return {
      round: BigInt(roundTime.getTime() / 1000),
      observedAt: BigInt(observedTime.getTime()),
      proposer: proposer as Hex,
      prices: leaves.map(({ price }) => ({ pair: price.pair, price: price.priceE18 })),
      ...multiproof(leaves),
      signatures: signatures.map(compact),
    }
  })
}

/** Converts a signature to the format of EIP-2098. */
function compact(signature: string): { r: Hex; vs: Hex } {
  const { r, yParityAndS } = Signature.from(signature)
  return { r: r as Hex, vs: yParityAndS as Hex }
}

/** Combines the leaves' proofs into the arguments of OpenZeppelin's MerkleProof.processMultiProof. */
function multiproof(leaves: ProvenPrice[]): Pick<Report, 'proof' | 'flags'> {
  const queue = leaves.map(({ price, proof }) => ({ hash: price.id, path: proof }))
  const proof: Hex[] = []
  const flags: boolean[] = []
  for (let node = queue.shift(); node; node = queue.shift()) {
    const [sibling, ...path] = node.path
    if (sibling === undefined) break // the root
    const known = queue[0]?.hash === sibling
    if (known) queue.shift()
    else proof.push(sibling as Hex)
    flags.push(known)
    queue.push({ hash: hashPair(node.hash, sibling), path })
  }
  if (queue.length > 0) malformed("the certificate's prices are not sorted by pair")
  return { proof, flags }
}
