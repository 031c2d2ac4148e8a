package signing

import "github.com/ethereum/go-ethereum/crypto"

// keccak computes one keccak256 after another, without allocating for each.
type keccak struct {
	state  crypto.KeccakState
	input  []byte
	output Digest
}

func newKeccak() *keccak {
	const usualInput = 256
	return &keccak{state: crypto.NewKeccakState(), input: make([]byte, 0, usualInput)}
}

// add appends to the input of the next sum.
func (k *keccak) add(data ...byte) { k.input = append(k.input, data...) }

// sum returns the hash of what was added since the last call.
func (k *keccak) sum() Digest {
	k.state.Reset()
	_, _ = k.state.Write(k.input) // a hash never fails
	_, _ = k.state.Read(k.output[:])
	k.input = k.input[:0]
	return k.output
}
