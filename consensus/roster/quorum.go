package roster

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// MaxQuorum is the largest quorum, and so the maximum number of signatures in a certificate.
const MaxQuorum = 31

// DefaultQuorum applies if nobody states a quorum, but only to rosters for which it is safe.
const DefaultQuorum = 3

// ErrNoQuorum is wrapped by the error for a roster that has too many members for [DefaultQuorum], and no stated quorum.
var ErrNoQuorum = errors.New("no quorum is set")

// SafeQuorum returns two thirds of members, plus one. Any two such quorums share an honest member, provided
// that fewer than a third of the members are faulty.
func SafeQuorum(members int) int { return 2*members/3 + 1 }

// CheckDefaultQuorum returns an error that wraps [ErrNoQuorum] if a roster of this size must state its quorum.
// Choosing the safe quorum silently would reject the prices of a network that uses another.
func CheckDefaultQuorum(members int) error {
	safe := SafeQuorum(min(members, MaxQuorum)) // no more than MaxQuorum members take part in an attempt
	if safe <= DefaultQuorum {
		return nil
	}
	return fmt.Errorf("%w for %d members (the safe quorum is %d)", ErrNoQuorum, members, safe)
}

// CheckOverride returns an error if the roster's own quorum lines override a stated quorum with lower ones only. A reader
// would then accept fewer signatures than it asked for.
func (r *Roster) CheckOverride(stated int) error {
	isEnough := func(line QuorumLine) bool { return line.Count >= stated }
	if len(r.quorums) == 0 || slices.ContainsFunc(r.quorums, isEnough) {
		return nil
	}
	return fmt.Errorf("the roster overrides it with a quorum of %d", r.quorums[len(r.quorums)-1].Count)
}

// AtLeast returns a roster in which no quorum line is below minimum, or r itself if none is.
func (r *Roster) AtLeast(minimum int) *Roster {
	raised := slices.Clone(r.quorums)
	for i := range raised {
		raised[i].Count = max(raised[i].Count, minimum)
	}
	if slices.Equal(raised, r.quorums) {
		return r
	}
	return newRoster(r.MemberLines(), raised, r.fallback)
}

// generatedComment starts a comment in every roster from 'org new'. Existing rosters contain this exact text.
const generatedComment = "Edit it with `gossip-price org change`"

// CheckGenerated returns an error if members that were added by hand have outgrown a quorum that nobody chose for them.
// 'org new' picks 3 without a line, or a higher one in a single line. 'org change' dates the members that it adds, and
// repeats a quorum that two separate groups could reach.
func (r *Roster) CheckGenerated() error {
	if !r.isGenerated {
		return nil
	}
	first, last := r.At(time.Time{}), r.LastPeriod()
	quorum, members := first.Quorum, 0
	switch {
	case len(r.quorums) == 0 && first.Quorum == DefaultQuorum:
		members = r.mostMembers()
	case len(r.quorums) > 0 && !last.From.IsZero() && last.CanSplit() &&
		(first.CanSplit() || r.quorums[len(r.quorums)-1].From.Before(last.From)):
		quorum, members = last.Quorum, len(last.Members)
	case len(r.quorums) == 1 && first.Quorum > DefaultQuorum:
		members = len(first.Members)
	}
	if safe := SafeQuorum(min(members, MaxQuorum)); quorum < safe {
		return fmt.Errorf("a quorum of %d is unsafe for %d members: give the roster the lines quorum=%d and "+
			"quorum=%d from=TIME, with a future time", quorum, members, first.Quorum, safe)
	}
	return nil
}

// CanSplit reports whether two groups without a common member could each reach the quorum.
func (t Term) CanSplit() bool { return 2*t.Quorum <= len(t.Members) }

// mostMembers returns the size of the largest period.
func (r *Roster) mostMembers() (most int) {
	for _, period := range r.Periods() {
		most = max(most, len(period.Members))
	}
	return most
}
