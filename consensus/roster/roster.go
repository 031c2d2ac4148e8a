// Package roster says who counts for a round, and how many are needed. Nodes, relays and readers of prices
// take the answer from the same text:
//
//	quorum=3
//	quorum=4 from=2026-12-24T12:00:00Z
//	0xaf.. until=2026-12-26T12:00:00Z   # node1
//	0x1d..                              # node2
//	0x4d.. from=2026-12-24T12:00:00Z    # node5
//
// [Parse] reads such a text, [Roster.At] answers for a round, and a [File] follows a file that is replaced.
// Parse also reads lists, CSV and names beside addresses. [Normalize] turns those into the plain form above.
package roster

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// Term says whose signatures count for a round, and how many are needed. It has no dates: a [Period] adds
// them. In the zero Term nobody counts.
type Term struct {
	Members []signing.Address // ascending, each once; shared, so it must not be changed
	Quorum  int
	Open    bool // everybody counts, and Members is empty. Only an empty plain list is open
}

// Has reports whether the signatures of an address count.
func (t Term) Has(a signing.Address) bool {
	_, found := slices.BinarySearchFunc(t.Members, a, signing.Address.Compare)
	return found || t.Open
}

// Equal reports whether two terms have the same members and the same quorum.
func (t Term) Equal(other Term) bool {
	return t.Open == other.Open && t.Quorum == other.Quorum && slices.Equal(t.Members, other.Members)
}

// Without returns the members that another term lacks, ascending. The result is never nil.
func (t Term) Without(other Term) []signing.Address {
	members := append([]signing.Address{}, t.Members...)
	return slices.DeleteFunc(members, other.Has)
}

// Satisfies reports whether each certificate of this term has a quorum of another term too, such as that of
// a contract: this quorum, less the members that the other term lacks, is at least the other quorum.
func (t Term) Satisfies(other Term) bool {
	if t.Open && !other.Open {
		return false
	}
	return t.Quorum-len(t.Without(other)) >= other.Quorum
}

// MemberLine is a line of a roster that names an address. An address counts if one of its lines does.
type MemberLine struct {
	Address signing.Address
	From    time.Time // it counts for rounds that begin at this time or later; zero: from the first round
	Until   time.Time // and before this time; zero: without end
	Comment string    // the name beside the address, then the text behind #, without blanks around it
	Line    int       // counted from 1; the addresses of a list share it
}

// Name returns the first word of the comment. It may be empty.
func (m *MemberLine) Name() string {
	end := strings.IndexAny(m.Comment+"#", " \t\n\f\r,;:#")
	return m.Comment[:end]
}

func (m *MemberLine) countsAt(start time.Time) bool {
	hasEnded := !m.Until.IsZero() && !start.Before(m.Until)
	return !start.Before(m.From) && !hasEnded
}

// QuorumLine is a line of a roster that names a quorum. It lasts until the From of the next one.
type QuorumLine struct {
	Count int
	From  time.Time // zero for the first one
	Line  int       // counted from 1
}

// Roster has the members and the quorum of all rounds. It comes from a text ([Parse]) or from a plain list
// ([Plain]). It never changes, and is safe for concurrent use.
type Roster struct {
	plain []Period // the only period of a plain list, which sets no other field

	members  []MemberLine // ascending by address
	quorums  []QuorumLine // ascending by From
	fallback int          // the quorum if no line names one
	dates    []time.Time  // of all lines; ascending, each once

	terms   *lru.Cache[int, Term] // by the number of dates that have passed; at most maxTerms
	periods func() []Period       // computes them once
}

// Plain returns the roster of a list without dates. It has one period, without a digest, and no lines. An empty
// list is an open network. The members must ascend, each once, and are not copied.
func Plain(members []signing.Address, quorum int) *Roster {
	term := Term{Members: members, Quorum: quorum, Open: len(members) == 0}
	return &Roster{plain: []Period{{Term: term, PresentAndComing: members}}}
}

// Dated reports whether the roster is the authority for past and future rounds too, as every parsed text is.
// A plain list is not: operators replace it node by node, and it says nothing about the lists before it.
func (r *Roster) Dated() bool { return r.plain == nil }

// maxTerms bounds the terms that a Roster remembers. Nearly all questions are about the last two.
const maxTerms = 16

func newRoster(members []MemberLine, quorums []QuorumLine, fallback int) *Roster {
	slices.SortStableFunc(members, func(a, b MemberLine) int { return a.Address.Compare(b.Address) })
	terms, _ := lru.New[int, Term](maxTerms) // fails for a size below 1 only
	r := &Roster{
		members:  members,
		quorums:  quorums,
		fallback: fallback,
		dates:    datesOf(members, quorums),
		terms:    terms,
	}
	r.periods = sync.OnceValue(r.computePeriods)
	return r
}

func datesOf(members []MemberLine, quorums []QuorumLine) []time.Time {
	var dates []time.Time
	for _, m := range members {
		dates = append(dates, m.From, m.Until)
	}
	for _, q := range quorums {
		dates = append(dates, q.From)
	}
	dates = slices.DeleteFunc(dates, time.Time.IsZero)
	slices.SortFunc(dates, time.Time.Compare)
	return slices.CompactFunc(dates, time.Time.Equal)
}

// At returns who counts for the round that begins at a time, and how many are needed.
func (r *Roster) At(start time.Time) Term {
	if !r.Dated() {
		return r.plain[0].Term
	}
	passed, isDate := slices.BinarySearchFunc(r.dates, start, time.Time.Compare)
	if isDate {
		passed++
	}
	term, known := r.terms.Get(passed)
	if !known {
		term = r.computeTerm(start)
		r.terms.Add(passed, term)
	}
	return term
}

func (r *Roster) computeTerm(start time.Time) Term {
	if start.Before(time.Time{}) { // otherwise lines without a date would not count
		start = time.Time{}
	}
	var members []signing.Address
	for i := range r.members {
		if r.members[i].countsAt(start) {
			members = append(members, r.members[i].Address)
		}
	}
	quorum := r.fallback
	for _, q := range r.quorums {
		if !start.Before(q.From) {
			quorum = q.Count
		}
	}
	return Term{Members: slices.Clip(slices.Compact(members)), Quorum: quorum}
}

// MemberLines returns the lines that name an address, ascending by address.
func (r *Roster) MemberLines() []MemberLine { return slices.Clone(r.members) }

// NameOf returns the name of an address: the first word of the comment of its line. It may be empty.
func (r *Roster) NameOf(address signing.Address) string {
	for _, line := range r.members {
		if line.Address == address && line.Name() != "" {
			return line.Name()
		}
	}
	return ""
}

// QuorumLines returns the lines that name a quorum, the earliest first. A roster may have none.
func (r *Roster) QuorumLines() []QuorumLine { return slices.Clone(r.quorums) }

// Source gives the roster that is in force. A File is a Source that changes, a Roster one that does not.
type Source interface {
	// Current returns the roster at once. It is safe for concurrent use.
	Current() *Roster
}

// Current returns the roster itself, which makes it a Source.
func (r *Roster) Current() *Roster { return r }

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
