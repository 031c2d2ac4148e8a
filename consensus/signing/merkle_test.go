package signing_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/crypto"
	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

func TestMerkleProofProvesOnlyItsLeaf(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		leaves := rapid.SliceOfNDistinct(digests(), 1, 40, rapid.ID).Draw(t, "leaves")
		tree := signing.NewTree(leaves)
		for i, leaf := range leaves {
			if got := signing.RootOf(leaf, tree.Proof(i)); got != tree.Root() {
				t.Fatalf("the proof of leaf %d leads to %s, want the root %s", i, got, tree.Root())
			}
			if other := leaves[(i+1)%len(leaves)]; other != leaf && signing.RootOf(other, tree.Proof(i)) == tree.Root() {
				t.Fatalf("the proof of leaf %d also proves the next leaf", i)
			}
		}
	})
}

func TestMultiproofProvesAnySubsetOfLeaves(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		leaves := make([]signing.Digest, rapid.IntRange(1, 200).Draw(t, "leaves"))
		for i := range leaves {
			leaves[i] = signing.Digest(crypto.Keccak256Hash(binary.AppendUvarint(nil, uint64(i))))
		}
		tree := signing.NewTree(leaves)
		var some []signing.Digest
		var proofs [][]signing.Digest
		share := rapid.IntRange(1, 10).Draw(t, "share")
		for i, leaf := range leaves {
			if rapid.IntRange(1, 10).Draw(t, "taken") <= share {
				some, proofs = append(some, leaf), append(proofs, tree.Proof(i))
			}
		}
		proof, flags, err := signing.Multiproof(some, proofs)
		if len(some) == 0 {
			if !errors.Is(err, global.ErrMalformed) {
				t.Fatalf("Multiproof of no leaves = %v, want ErrMalformed", err)
			}
			return
		}
		if root, ok := processMultiProof(some, proof, flags); err != nil || !ok || root != tree.Root() {
			t.Fatalf("%d of %d leaves give root %s (ok = %t, error %v), want %s",
				len(some), len(leaves), root, ok, err, tree.Root())
		}
		if _, _, err := signing.Multiproof(append(some, some[0]), append(proofs, proofs[0])); !errors.Is(err, global.ErrMalformed) {
			t.Fatalf("Multiproof with a duplicate leaf = %v, want ErrMalformed", err)
		}
		slices.Reverse(some)
		slices.Reverse(proofs)
		proof, flags, err = signing.Multiproof(some, proofs)
		if root, ok := processMultiProof(some, proof, flags); err == nil && (!ok || root != tree.Root()) {
			t.Fatalf("reversed leaves give root %s (ok = %t), want an error or %s", root, ok, tree.Root())
		}
	})
}

// processMultiProof computes the root as OpenZeppelin's contract does; ok is false where that reverts.
func processMultiProof(leaves, proof []signing.Digest, flags []bool) (root signing.Digest, ok bool) {
	if len(leaves)+len(proof) != len(flags)+1 {
		return root, false
	}
	queue := slices.Clone(leaves)
	for _, known := range flags {
		from := &proof
		if known {
			from = &queue
		}
		a := queue[0]
		queue = queue[1:]
		if len(*from) == 0 {
			return root, false
		}
		b := (*from)[0]
		*from = (*from)[1:]
		if bytes.Compare(a[:], b[:]) > 0 {
			a, b = b, a
		}
		queue = append(queue, signing.Digest(crypto.Keccak256Hash(a[:], b[:])))
	}
	return queue[0], len(proof) == 0
}
