// Package roster tells an application whose signatures to accept. It may use package signing and read the roster
// file, but no network.
//
// A network's roster file defines the members and the quorum of each round:
//
//	quorum=3
//	0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf until=2026-12-24T12:00:00Z  # node1
//	0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE                             # node2
//	0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007                             # node3
//	0xB1f061E9F239251CF65E20413d78620d66dB53c5                             # node4
//	0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D from=2026-12-24T12:00:00Z   # node5
//
// [github.com/gossip-price/gossip-price/node/client] takes the file's content, so most applications don't need this
// package.
//
// [Open] reads the file, and [File.Watch] reloads it when it changes. [Parse] reads a roster from anywhere else. To
// verify prices, use either result as the Dated field of a [github.com/gossip-price/gossip-price/consensus.Policy].
// [Roster.At] looks up a round's members.
//
// Parse also accepts lists, CSV, and names next to addresses. [Normalize] converts those to the form shown above.
package roster

import (
	"cmp"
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

// Term is the set of members whose signatures are accepted in a round, together with the quorum. A [Period]
// is a Term with a start date. The zero Term has no members.
type Term struct {
	Members []signing.Address // sorted and unique; shared, so callers must not modify it
	Quorum  int
	Open    bool // anyone is a member and Members is empty; true only for an empty plain list
}

// Has reports whether a is a member.
func (t Term) Has(a signing.Address) bool {
	_, found := slices.BinarySearchFunc(t.Members, a, signing.Address.Compare)
	return found || t.Open
}

// Equal reports whether two terms have the same members and the same quorum.
func (t Term) Equal(other Term) bool {
	return t.Open == other.Open && t.Quorum == other.Quorum && slices.Equal(t.Members, other.Members)
}

// Without returns the members of t that are not in other, sorted. The result is never nil.
func (t Term) Without(other Term) []signing.Address {
	members := append([]signing.Address{}, t.Members...)
	return slices.DeleteFunc(members, other.Has)
}

// Satisfies reports whether every certificate that reaches t's quorum also reaches the quorum of other, such
// as a contract's term. That is the case if t's quorum, minus the members that are not in other, is at least
// other's quorum.
func (t Term) Satisfies(other Term) bool {
	if t.Open && !other.Open {
		return false
	}
	return t.Quorum-len(t.Without(other)) >= other.Quorum
}

// MemberLine is a roster line that lists an address. An address may have several lines that don't overlap,
// and is a member whenever any of them applies.
type MemberLine struct {
	Address signing.Address
	From    time.Time // applies to rounds that start at or after this time; zero means always
	Until   time.Time // applies to rounds that start before this time; zero means forever
	Comment string    // the name next to the address followed by the # comment, trimmed
	Line    int       // starts at 1; addresses listed on the same line share it
}

// Name returns the first word of the comment, or "" if there is none.
func (m *MemberLine) Name() string {
	end := strings.IndexAny(m.Comment+"#", " \t\n\f\r,;:#")
	return m.Comment[:end]
}

func (m *MemberLine) appliesAt(start time.Time) bool {
	hasEnded := !m.Until.IsZero() && !start.Before(m.Until)
	return !start.Before(m.From) && !hasEnded
}

// spans reports whether the line applies both before and after a date. It is false for the zero time.
func (m *MemberLine) spans(date time.Time) bool { return date.After(m.From) && m.appliesAt(date) }

// QuorumLine is a roster line that sets the quorum. It applies until the From of the next QuorumLine.
type QuorumLine struct {
	Count int
	From  time.Time // zero for the first quorum
	Line  int       // starts at 1
}

// Roster defines the members and quorum of every round. It comes from a roster file ([Parse]) or a plain list
// of addresses ([Plain]). It is immutable and safe for concurrent use.
type Roster struct {
	plain []Period // the single period of a plain list; if set, the fields after names are zero
	names Names

	members  []MemberLine               // sorted by address
	written  map[signing.Address]string // the first name on each address's lines
	quorums  []QuorumLine               // sorted by From
	fallback int                        // the quorum if no line sets one
	dates    []time.Time                // the dates of all lines, sorted and unique

	isGenerated bool // by 'org new'

	terms   *lru.Cache[int, Term] // keyed by the number of dates that have passed; at most maxTerms entries
	periods func() []Period       // computed on first use
}

// Plain returns the roster for a list of addresses without dates. It has a single period with no digest, and
// no lines. An empty list means an open network. members must be sorted and unique, and is not copied.
func Plain(members []signing.Address, quorum int) *Roster {
	term := Term{Members: members, Quorum: quorum, Open: len(members) == 0}
	return &Roster{plain: []Period{{Term: term, PresentAndComing: members}}}
}

// Dated reports whether the roster is also authoritative for past and future rounds, as a roster file is. A
// plain list is not, because operators replace it node by node and it has no record of earlier lists.
func (r *Roster) Dated() bool { return r.plain == nil }

// maxTerms is the size of a Roster's term cache. Nearly all lookups are for the two most recent terms.
const maxTerms = 16

func newRoster(members []MemberLine, quorums []QuorumLine, fallback int) *Roster {
	slices.SortStableFunc(members, func(a, b MemberLine) int { return a.Address.Compare(b.Address) })
	terms, _ := lru.New[int, Term](maxTerms) // fails only for a size below 1
	names := map[signing.Address]string{}
	for _, line := range members {
		names[line.Address] = cmp.Or(names[line.Address], line.Name())
	}
	r := &Roster{
		names:    displayNames(names),
		members:  members,
		written:  names,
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

// At returns the members and quorum of the round that starts at the given time.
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
	if start.Before(time.Time{}) { // otherwise lines without a date would not apply
		start = time.Time{}
	}
	var members []signing.Address
	for i := range r.members {
		if r.members[i].appliesAt(start) {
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

// MemberLines returns the roster's member lines, sorted by address.
func (r *Roster) MemberLines() []MemberLine { return slices.Clone(r.members) }

// NameOf returns the name of an address, which is the first word of its line's comment, or "" if it has none.
// The name is arbitrary text. To identify a member in output, use [Roster.Names].
func (r *Roster) NameOf(address signing.Address) string { return r.written[address] }

// QuorumLines returns the roster's quorum lines, earliest first. There may be none.
func (r *Roster) QuorumLines() []QuorumLine { return slices.Clone(r.quorums) }

// Source provides the current roster. A File is a Source that can change, and a Roster is a constant Source.
type Source interface {
	// Current returns the roster without blocking. It is safe for concurrent use.
	Current() *Roster
}

// Current returns r, so that a Roster implements Source.
func (r *Roster) Current() *Roster { return r }

// Period is a span of time in which the members and the quorum do not change.
type Period struct {
	Term
	// From is the start of the period. It is zero for the first period.
	From time.Time
	// PresentAndComing lists the members of this period and all later periods, sorted.
	PresentAndComing []signing.Address
	// Digest is equal in two rosters if they agree on all rounds up to From, regardless of formatting.
	Digest signing.Digest
}

// Periods returns all periods, earliest first. There is at least one. The result is shared, so callers must
// not modify it. The first call takes time and memory proportional to dates times lines, both of which Parse
// limits.
func (r *Roster) Periods() []Period {
	if !r.Dated() {
		return r.plain
	}
	return r.periods()
}

// PeriodsFrom returns the period of the round that starts at the given time, followed by all later periods.
func (r *Roster) PeriodsFrom(start time.Time) []Period {
	periods := r.Periods()
	first := len(periods) - 1
	for first > 0 && periods[first].From.After(start) {
		first--
	}
	return periods[first:]
}

// LastPeriod returns the period that follows all scheduled changes.
func (r *Roster) LastPeriod() Period {
	periods := r.Periods()
	return periods[len(periods)-1]
}

// ActiveFrom returns the members of the round that starts at the given time and of all later rounds, sorted.
func (r *Roster) ActiveFrom(start time.Time) []signing.Address {
	return r.PeriodsFrom(start)[0].PresentAndComing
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

// chainDigest computes a period's digest from the digest of the previous period (rule 9.3).
func chainDigest(before signing.Digest, from time.Time, term Term) signing.Digest {
	data := binary.BigEndian.AppendUint64(before[:], uint64(max(0, from.Unix())))
	data = binary.BigEndian.AppendUint64(data, uint64(term.Quorum))
	for _, member := range term.Members {
		data = append(data, member[:]...)
	}
	return signing.Digest(crypto.Keccak256Hash(data))
}

// maxMembers is the maximum number of current and future members in a roster that nodes use.
const maxMembers = 1024

// Check returns an error if nodes can't use the roster from now on. Past periods need not be able to reach
// their quorum. If the only problem is that a current or future period can't, the error wraps global.ErrQuorum.
func (r *Roster) Check(now time.Time) error {
	if members := len(r.ActiveFrom(now)); members > maxMembers {
		return fmt.Errorf("%d current and future members, want at most %d", members, maxMembers)
	}
	for i, p := range r.PeriodsFrom(now) {
		if len(p.Members) >= max(1, p.Quorum) {
			continue
		}
		when := "currently"
		if i > 0 {
			when = "from " + global.RFC3339(p.From)
		}
		// %.0w wraps the sentinel without printing it.
		return fmt.Errorf("%s the quorum is %d, but the roster has %s: add members or lower the quorum%.0w",
			when, p.Quorum, global.Plural(len(p.Members), "member"), global.ErrQuorum)
	}
	return r.CheckGenerated()
}
