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
	"slices"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/gossip-price/gossip-price/consensus/signing"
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
