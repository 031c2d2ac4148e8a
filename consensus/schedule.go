package consensus

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/internal/keccak"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file contains the schedule that every node derives from the clock alone: rounds, attempts, and the
// turn order within an attempt.

// Round identifies a round by its start time in Unix seconds, which is a multiple of the interval at that time.
type Round uint64

// maxRound is the largest valid round, in the year 36812. It keeps time arithmetic from overflowing.
const maxRound = 1 << 40

// Start returns when the round starts, in UTC.
func (r Round) Start() time.Time { return time.Unix(int64(r), 0).UTC() }

// Attempt identifies an attempt by its round and its zero-based number within the round.
type Attempt struct {
	Round  Round
	Number uint64
}

// AttemptLength is the normal length of an attempt. The last attempt of a round lasts until the round ends,
// so it can be longer, or shorter if the round itself is.
const AttemptLength = 30 * time.Second

// RoundAt returns the round that contains now.
func (p *Policy) RoundAt(now time.Time) Round {
	seconds := now.Unix()
	return Round(seconds - seconds%int64(p.roundLength()))
}

// FirstRoundFrom returns the first round that starts at or after date.
func (p *Policy) FirstRoundFrom(date time.Time) Round { return p.RoundAt(date.Add(p.Interval - 1)) }

// roundLength returns the interval in seconds, which is the difference between consecutive rounds.
func (p *Policy) roundLength() Round { return Round(p.Interval / time.Second) }

// AttemptAt returns the attempt that contains now. A round is divided into 30 s attempts, and the last one
// absorbs any remainder. A round shorter than 30 s has a single attempt (rule 1.1).
func (p *Policy) AttemptAt(now time.Time) Attempt {
	round := p.RoundAt(now)
	number := uint64(now.Sub(round.Start()) / AttemptLength)
	return Attempt{round, min(number, p.lastAttempt())}
}

func (p *Policy) lastAttempt() uint64 { return max(1, uint64(p.Interval/AttemptLength)) - 1 }

// Times returns the start and end of an attempt. exists is false if the attempt is not valid for this node's
// interval. It may have been valid for an earlier one, so end is then the latest that any interval allows.
func (p *Policy) Times(a Attempt) (start, end time.Time, exists bool) {
	start = a.Round.Start().Add(time.Duration(a.Number) * AttemptLength)
	if a.Round > maxRound || a.Round%p.roundLength() != 0 || a.Number > p.lastAttempt() {
		return start, start.Add(2 * AttemptLength), false
	}
	if a.Number == p.lastAttempt() {
		return start, a.Round.Start().Add(p.Interval), true
	}
	return start, start.Add(AttemptLength), true
}

// inWindow reports whether the attempt is valid for this node's interval and now falls within it, allowing
// GP_CLOCKSKEW on either side (rule 4.2).
func (p *Policy) inWindow(now time.Time, a Attempt) bool {
	start, end, exists := p.Times(a)
	return exists && !now.Before(start.Add(-p.ClockSkew)) && !now.After(end.Add(p.ClockSkew))
}

// Observers returns the members that may observe in an attempt, sorted by address. That is every member, or
// the first 31 in turn order if the roster is larger (rule 1.1). The result is empty in an open network,
// where anyone may observe.
func (p *Policy) Observers(a Attempt) []signing.Address {
	return a.observersAmong(p.In(a.Round).Members)
}

func (a Attempt) observersAmong(members []signing.Address) []signing.Address {
	if len(members) <= MaxSigners {
		return members
	}
	first := slices.Clone(members)
	a.sortInTurnOrder(first)
	first = first[:MaxSigners]
	slices.SortFunc(first, signing.Address.Compare)
	return first
}

// Stage returns the time unit for turns, called S in the specification. It is 500 ms or one fifteenth of a
// round, whichever is shorter (rule 4.4).
func (p *Policy) Stage() time.Duration { return min(500*time.Millisecond, p.Interval/15) }

// sortInTurnOrder sorts addresses by ascending keccak256(round, attempt, address), with the round and the
// attempt number each encoded as 8 big-endian bytes. Rule 1.1 calls a position in this order a place.
func (a Attempt) sortInTurnOrder(addresses []signing.Address) {
	sortByHash(a, addresses, func(b []byte, member signing.Address) []byte { return append(b, member[:]...) })
}

// FetchOrder returns the indexes of pairs, sorted by keccak256(round, attempt, pair). When fetching takes
// several requests, this order ensures that no pair is always last (rule 4.1).
func (a Attempt) FetchOrder(pairs []price.Pair) []int { return orderByHash(a, pairs, appendPair) }

func appendPair(b []byte, pair price.Pair) []byte { return append(b, pair...) }

func sortByHash[T any](a Attempt, items []T, appendItem func([]byte, T) []byte) {
	unsorted := slices.Clone(items)
	for position, i := range orderByHash(a, items, appendItem) {
		items[position] = unsorted[i]
	}
}

// orderByHash returns the indexes of items in ascending hash order.
func orderByHash[T any](a Attempt, items []T, appendItem func([]byte, T) []byte) []int {
	hashes := make([]signing.Digest, len(items))
	keccak.SumEach(hashes, func(buffer []byte, i int) []byte {
		buffer = binary.BigEndian.AppendUint64(buffer, uint64(a.Round))
		buffer = binary.BigEndian.AppendUint64(buffer, a.Number)
		return appendItem(buffer, items[i])
	})
	order := make([]int, len(items))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return compareHashes(&hashes[i], &hashes[j]) })
	return order
}

// compareHashes is a faster bytes.Compare for hashes, which nearly always differ in their first 8 bytes.
func compareHashes(a, b *signing.Digest) int {
	if first := cmp.Compare(binary.BigEndian.Uint64(a[:]), binary.BigEndian.Uint64(b[:])); first != 0 {
		return first
	}
	return bytes.Compare(a[:], b[:])
}
