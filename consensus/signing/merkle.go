package signing

import (
	"bytes"
	"fmt"
	"math/bits"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/internal/keccak"
	"github.com/gossip-price/gossip-price/global"
)

// Tree is a Merkle tree of hashes, in the shape of OpenZeppelin's MerkleProof: an array of 2n - 1 places in
// which hash i stands at place 2n - 2 - i, and each node is the hash of its two children, the smaller one
// first.
type Tree []Digest

// NewTree returns the tree of at least one hash.
func NewTree(leaves []Digest) Tree {
	n := len(leaves)
	t := make(Tree, 2*n-1)
	for i, leaf := range leaves {
		t[2*n-2-i] = leaf
	}
	// The places from known on are filled, and they have the children of all places from half of that on.
	for known := n - 1; known > 0; known /= 2 {
		first := known / 2
		keccak.SumEach(t[first:known], func(buffer []byte, i int) []byte {
			left := 2*(first+i) + 1
			return appendPair(buffer, &t[left], &t[left+1])
		})
	}
	return t
}

// Root returns what a signature covers: all hashes of the tree.
func (t Tree) Root() Digest { return t[0] }

// Proof returns the hashes that lead from hash i, counted from 0, to the root.
func (t Tree) Proof(i int) []Digest {
	proof := make([]Digest, 0, bits.Len(uint(len(t)))) // as many as the tree is high
	for at := len(t) - 1 - i; at > 0; at = (at - 1) / 2 {
		sibling := at + 1
		if at%2 == 0 {
			sibling = at - 1
		}
		proof = append(proof, t[sibling])
	}
	return proof
}

// RootOf returns the root that a proof leads to from a hash.
func RootOf(leaf Digest, proof []Digest) Digest {
	for _, sibling := range proof {
		leaf = hashPair(leaf, sibling)
	}
	return leaf
}

// Multiproof joins the proofs of several leaves of one tree into the arguments of OpenZeppelin's
// MerkleProof.processMultiProof. proofs has one proof for each leaf. The leaves must be distinct, of one
// tree, and in its order, as the pairs of a report are. Otherwise the error wraps global.ErrMalformed.
func Multiproof(leaves []Digest, proofs [][]Digest) (proof []Digest, flags []bool, err error) {
	type node struct {
		hash  Digest
		proof []Digest // from here to the root
	}
	queue := make([]node, 0, 2*len(leaves))
	for i := range leaves {
		queue = append(queue, node{leaves[i], proofs[i]})
	}
	for len(queue) > 0 && len(queue[0].proof) > 0 { // ends, because each step shortens a proof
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
		return nil, nil, fmt.Errorf("%w: the hashes are not of one tree, or not in its order", global.ErrMalformed)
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
