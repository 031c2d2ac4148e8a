//go:build linux

package main

import (
	"fmt"
	"runtime"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"golang.org/x/sys/unix"
)

// What all members together can't do without in a round.
const (
	signatures = members + quorum           // an observation of each member, and the attestations
	checks     = signatures * (members - 1) // all other members check each signature

	structBytes = 192 // the EIP-712 struct of a price
	digestBytes = 66  // 0x1901, the domain, and the hash of the struct
	branchBytes = 64  // a node of the Merkle tree, of which there is one for each pair
	lineBytes   = len("P0000-USD 3000.01\n")
)

// floorSamples is how often timeFloor times a round.
const floorSamples = 25

// timeFloor returns samples of the CPU time that the signatures, checks and hashes of a round take. It uses
// no code of the product, so the floor stays when the product changes.
func timeFloor(pairs int) ([]time.Duration, error) {
	key, err := crypto.GenerateKey()
	if err != nil {
		return nil, fmt.Errorf("make a key: %w", err)
	}
	text := make([]byte, max(pairs*lineBytes, structBytes))
	digest := crypto.Keccak256(text)
	runtime.LockOSThread() // the thread's clock stands still while other processes have the core
	defer runtime.UnlockOSThread()
	samples := make([]time.Duration, floorSamples)
	for i := range samples {
		began := threadTime()
		var signature []byte
		for range signatures {
			signature, err = crypto.Sign(digest, key)
			if err != nil {
				return nil, fmt.Errorf("sign: %w", err)
			}
		}
		for range checks {
			if _, err := crypto.Ecrecover(digest, signature); err != nil {
				return nil, fmt.Errorf("check a signature: %w", err)
			}
		}
		for range members {
			hashRound(pairs, text)
		}
		samples[i] = threadTime() - began
	}
	return samples, nil
}

// hashRound hashes as much as one member must in a round.
func hashRound(pairs int, text []byte) {
	state := crypto.NewKeccakState()
	sum := make([]byte, 32)
	hash := func(length int) {
		state.Reset()
		_, _ = state.Write(text[:length]) // a hash never fails
		_, _ = state.Read(sum)
	}
	for range members {
		hash(pairs * lineBytes) // an observation
	}
	for range pairs {
		hash(structBytes)
		hash(digestBytes)
		hash(branchBytes)
	}
}

func threadTime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // each Linux has this clock
	return time.Duration(now.Nano())
}
