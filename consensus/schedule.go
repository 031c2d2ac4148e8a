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

// This file has what every node derives from the clock alone: rounds, attempts, and the places in an attempt.

// Round names a round by the unix second at which it starts, a multiple of the interval.
type Round uint64

// maxRound bounds rounds, so that arithmetic on their times does not overflow: the year 36812.
const maxRound = 1 << 40

// Start returns when the round starts, in UTC.
func (r Round) Start() time.Time { return time.Unix(int64(r), 0).UTC() }

// Attempt names an attempt by its round and its number in it, counted from 0.
type Attempt struct {
	Round  Round
	Number uint64
}

// AttemptLength is how long an attempt lasts, unless the round is shorter or the attempt is the last one of
// its round.
const AttemptLength = 30 * time.Second

// RoundAt returns the round of a time.
func (p *Policy) RoundAt(now time.Time) Round {
	seconds := now.Unix()
	return Round(seconds - seconds%int64(p.roundLength()))
}

// FirstRoundFrom returns the first round that begins at a time or later.
func (p *Policy) FirstRoundFrom(date time.Time) Round { return p.RoundAt(date.Add(p.Interval - 1)) }

// roundLength is the difference between two consecutive rounds.
func (p *Policy) roundLength() Round { return Round(p.Interval / time.Second) }

// AttemptAt returns the attempt of a time: 30 s of a round, counted from 0. A remainder below 30 s belongs to
// the last one; a shorter round has one (rule 1.1).
func (p *Policy) AttemptAt(now time.Time) Attempt {
	round := p.RoundAt(now)
	number := uint64(now.Sub(round.Start()) / AttemptLength)
	return Attempt{round, min(number, p.lastAttempt())}
}

func (p *Policy) lastAttempt() uint64 { return max(1, uint64(p.Interval/AttemptLength)) - 1 }

// Times returns when an attempt starts and ends. exists is false if no round with this node's interval has
// it.
func (p *Policy) Times(a Attempt) (start, end time.Time, exists bool) {
	if a.Round > maxRound || a.Round%p.roundLength() != 0 || a.Number > p.lastAttempt() {
		return time.Time{}, time.Time{}, false
	}
	start = a.Round.Start().Add(time.Duration(a.Number) * AttemptLength)
	if a.Number == p.lastAttempt() {
		return start, a.Round.Start().Add(p.Interval), true
	}
	return start, start.Add(AttemptLength), true
}

// timely checks that round and attempt exist with this node's interval; the attempt's start - GP_CLOCKSKEW <=
// now <= its end + GP_CLOCKSKEW (rule 4.2).
func (p *Policy) timely(now time.Time, a Attempt) bool {
	start, end, exists := p.Times(a)
	return exists && !now.Before(start.Add(-p.ClockSkew)) && !now.After(end.Add(p.ClockSkew))
}

// Observers returns who may observe in an attempt, ascending by address: all of them; of a roster above 31
// the first 31 by place (rule 1.1). It returns none in an open network, where everybody may.
func (p *Policy) Observers(a Attempt) []signing.Address {
	return a.observersAmong(p.In(a.Round).Members)
}

func (a Attempt) observersAmong(members []signing.Address) []signing.Address {
	if len(members) <= MaxSigners {
		return members
	}
	first := slices.Clone(members)
	a.sortByPlace(first)
	first = first[:MaxSigners]
	slices.SortFunc(first, signing.Address.Compare)
	return first
}

// Stage returns S, the unit in which turns are measured: 500 ms, at most a fifteenth of a round (rule 4.4).
func (p *Policy) Stage() time.Duration { return min(500*time.Millisecond, p.Interval/15) }

// sortByPlace sorts addresses by keccak256(round, attempt, address), 8 + 8 + 20 bytes,
// big-endian; the lowest hash comes first (rule 1.1).
func (a Attempt) sortByPlace(addresses []signing.Address) {
	sortByHash(a, addresses, func(b []byte, member signing.Address) []byte { return append(b, member[:]...) })
}

// FetchOrder returns the indexes of pairs in the order of keccak256(round, attempt, pair). They are fetched
// in that order if that takes several requests, so that no pair is always the last (rule 4.1).
func (a Attempt) FetchOrder(pairs []price.Pair) []int { return orderByHash(a, pairs, appendPair) }

// SortPairs sorts pairs into their [Attempt.FetchOrder].
func (a Attempt) SortPairs(pairs []price.Pair) { sortByHash(a, pairs, appendPair) }

func appendPair(b []byte, pair price.Pair) []byte { return append(b, pair...) }

func sortByHash[T any](a Attempt, items []T, appendItem func([]byte, T) []byte) {
	unsorted := slices.Clone(items)
	for place, i := range orderByHash(a, items, appendItem) {
		items[place] = unsorted[i]
	}
}

// orderByHash returns the indexes of the items, the lowest hash first.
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

// compareHashes is bytes.Compare, only quicker: the first 8 bytes nearly always decide.
func compareHashes(a, b *signing.Digest) int {
	if first := cmp.Compare(binary.BigEndian.Uint64(a[:]), binary.BigEndian.Uint64(b[:])); first != 0 {
		return first
	}
	return bytes.Compare(a[:], b[:])
}
