package signing

import (
	"bytes"
	"fmt"
	"math/bits"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/internal/keccak"
	"github.com/gossip-price/gossip-price/global"
)

// Tree is a Merkle tree compatible with OpenZeppelin's MerkleProof. A tree with n leaves is an array of 2n -
// 1 nodes, with leaf i at index 2n - 2 - i. Each inner node is the hash of its two children in sorted order.
type Tree []Digest

// NewTree builds a tree from one or more leaves.
func NewTree(leaves []Digest) Tree {
	n := len(leaves)
	t := make(Tree, 2*n-1)
	for i, leaf := range leaves {
		t[2*n-2-i] = leaf
	}
	// Build the tree bottom-up in batches. t[known:] is already filled in, and contains the children of every
	// node in t[known/2:known].
	for known := n - 1; known > 0; known /= 2 {
		first := known / 2
		keccak.SumEach(t[first:known], func(buffer []byte, i int) []byte {
			left := 2*(first+i) + 1
			return appendPair(buffer, &t[left], &t[left+1])
		})
	}
	return t
}

// Root returns the Merkle root, which commits to every leaf.
func (t Tree) Root() Digest { return t[0] }

// Proof returns the Merkle proof for the leaf at zero-based index i.
func (t Tree) Proof(i int) []Digest {
	proof := make([]Digest, 0, bits.Len(uint(len(t)))) // the height of the tree
	for at := len(t) - 1 - i; at > 0; at = (at - 1) / 2 {
		sibling := at + 1
		if at%2 == 0 {
			sibling = at - 1
		}
		proof = append(proof, t[sibling])
	}
	return proof
}

// RootOf computes the Merkle root from a leaf and its proof.
func RootOf(leaf Digest, proof []Digest) Digest {
	for _, sibling := range proof {
		leaf = hashPair(leaf, sibling)
	}
	return leaf
}

// Multiproof combines the proofs of several leaves into the arguments for OpenZeppelin's
// MerkleProof.processMultiProof. proofs[i] is the proof for leaves[i]. The leaves must be distinct, from the
// same tree, and in tree order, which for a report is pair order. Otherwise the error wraps
// global.ErrMalformed.
func Multiproof(leaves []Digest, proofs [][]Digest) (proof []Digest, flags []bool, err error) {
	type node struct {
		hash  Digest
		proof []Digest // from here to the root
	}
	queue := make([]node, 0, 2*len(leaves))
	for i := range leaves {
		queue = append(queue, node{leaves[i], proofs[i]})
	}
	for len(queue) > 0 && len(queue[0].proof) > 0 { // terminates because each step shortens a proof
		first := queue[0]
		queue = queue[1:]
		sibling := first.proof[0]
		known := len(queue) > 0 && queue[0].hash == sibling
		if known {
			queue = queue[1:]
		} else {
			proof = append(proof, sibling)
		}
		flags = append(flags, known)
		queue = append(queue, node{hashPair(first.hash, sibling), first.proof[1:]})
	}
	if len(queue) != 1 {
		return nil, nil, fmt.Errorf("%w: leaves must be from one tree and in tree order", global.ErrMalformed)
	}
	return proof, flags, nil
}

func hashPair(a, b Digest) Digest {
	return Digest(crypto.Keccak256Hash(appendPair(make([]byte, 0, 2*len(a)), &a, &b)))
}

func appendPair(buffer []byte, a, b *Digest) []byte {
	if bytes.Compare(a[:], b[:]) > 0 {
		a, b = b, a
	}
	return append(append(buffer, a[:]...), b[:]...)
}
