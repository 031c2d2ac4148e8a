package roster

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// Period is the time from one change of members or quorum to the next.
type Period struct {
	Term
	// From is the date of the change. It is zero for the first period.
	From time.Time
	// PresentAndComing are the members of this period and of all later ones, ascending.
	PresentAndComing []signing.Address
	// Digest is the same in two rosters if they agree on all rounds up to From, however they are written.
	Digest signing.Digest
}

// Periods returns all periods, the earliest first; at least one. They are shared, so they must not be
// changed. The first call takes time and memory for each pair of a date and a line, which Check bounds.
func (r *Roster) Periods() []Period {
	if !r.Dated() {
		return r.plain
	}
	return r.periods()
}

// PeriodsFrom returns the period of the round that begins at a time, and all later ones.
func (r *Roster) PeriodsFrom(start time.Time) []Period {
	periods := r.Periods()
	first := len(periods) - 1
	for first > 0 && periods[first].From.After(start) {
		first--
	}
	return periods[first:]
}

func (r *Roster) computePeriods() []Period {
	var periods []Period
	var last Period
	for _, date := range append([]time.Time{{}}, r.dates...) {
		term := r.computeTerm(date)
		if len(periods) > 0 && term.Equal(last.Term) {
			continue
		}
		last = Period{Term: term, From: date, Digest: chainDigest(last.Digest, date, term)}
		periods = append(periods, last)
	}
	var remaining []signing.Address
	for i := range slices.Backward(periods) {
		remaining = slices.Concat(remaining, periods[i].Members)
		slices.SortFunc(remaining, signing.Address.Compare)
		remaining = slices.Compact(remaining)
		periods[i].PresentAndComing = remaining
	}
	return periods
}

// chainDigest returns the digest of a period, from that of the period before it.
func chainDigest(before signing.Digest, from time.Time, term Term) signing.Digest {
	data := binary.BigEndian.AppendUint64(before[:], uint64(max(0, from.Unix())))
	data = binary.BigEndian.AppendUint64(data, uint64(term.Quorum))
	for _, member := range term.Members {
		data = append(data, member[:]...)
	}
	return signing.Digest(crypto.Keccak256Hash(data))
}

// Bounds of a roster that nodes run by.
const (
	maxMembers   = 1024 // present and coming ones
	maxNodeLines = 4096
	maxDates     = 1000
)

// Check returns why nodes can't run by this roster, from a time on. Past periods may have any form.
func (r *Roster) Check(now time.Time) error {
	if len(r.members) > maxNodeLines || len(r.dates) > maxDates {
		return fmt.Errorf("%d lines with an address and %d dates, want at most %d and %d",
			len(r.members), len(r.dates), maxNodeLines, maxDates)
	}
	for _, member := range r.members {
		if err := checkComment(member.Comment); err != nil {
			return fmt.Errorf("line %d: %w", member.Line, err)
		}
	}
	periods := r.PeriodsFrom(now)
	if members := len(periods[0].PresentAndComing); members > maxMembers {
		return fmt.Errorf("%d present and coming members, want at most %d", members, maxMembers)
	}
	for i, p := range periods {
		if len(p.Members) >= max(1, p.Quorum) {
			continue
		}
		when := "at present"
		if i > 0 {
			when = "from " + global.RFC3339(p.From)
		}
		return fmt.Errorf("%s the quorum is %d, but the members are %d: add members, or lower the quorum",
			when, p.Quorum, len(p.Members))
	}
	return nil
}
