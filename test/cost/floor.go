//go:build linux

package main

import (
	"fmt"
	"runtime"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"golang.org/x/sys/unix"
)

// The floor is the minimum cryptographic work in a round, summed over all members.
const (
	signatures    = members + quorum           // one observation per member, and a quorum of attestations
	verifications = signatures * (members - 1) // every other member verifies each signature

	structBytes = 192 // the EIP-712 struct of a price
	digestBytes = 66  // 0x1901, the domain, and the hash of the struct
	branchBytes = 64  // an inner node of the Merkle tree; there is about one per pair
	lineBytes   = len("P0000-USD 3000.01\n")
)

// floorSamples is the number of rounds that timeFloor measures.
const floorSamples = 25

// timeFloor returns samples of the CPU time needed to sign, verify and hash one round. It uses none of the
// product's code, so changes to the product don't move the floor.
func timeFloor(pairs int) ([]time.Duration, error) {
	key, err := crypto.GenerateKey()
	if err != nil {
		return nil, fmt.Errorf("generate key: %w", err)
	}
	text := make([]byte, max(pairs*lineBytes, structBytes))
	digest := crypto.Keccak256(text)
	runtime.LockOSThread() // the thread's CPU clock excludes the time that other processes use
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
		for range verifications {
			if _, err := crypto.Ecrecover(digest, signature); err != nil {
				return nil, fmt.Errorf("verify signature: %w", err)
			}
		}
		for range members {
			hashRound(pairs, text)
		}
		samples[i] = threadTime() - began
	}
	return samples, nil
}

// hashRound does the hashing that one member needs for one round.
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
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // Linux always has this clock
	return time.Duration(now.Nano())
}
