package consensus_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// replaceable is a roster that a test replaces, as a new file does.
type replaceable struct{ *roster.Roster }

// datedRoster returns the group's members with some words behind some of them, and further lines.
func (g *group) datedRoster(dates map[int]string, lines ...string) *roster.Roster {
	g.t.Helper()
	for i, key := range g.keys {
		lines = append(lines, key.Address().String()+" "+dates[i])
	}
	r, err := roster.Parse(strings.NewReader(strings.Join(lines, "\n")), g.policy.Quorum)
	g.take(err)
	return r
}

func date(afterStart time.Duration) string { return start().Add(afterStart).Format(time.RFC3339) }

// A date within a round counts from the next round on. A member is admitted until its last messages are in.
func TestMembersByRound(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.policy.Dated = g.datedRoster(map[int]string{
		0: "until=" + date(time.Second),
		4: "from=" + date(time.Second),
	})
	former := g.keys[0].Address()
	coming := g.keys[4].Address()
	type standing struct {
		formerCounts, formerAdmitted, comingCounts bool
		left, joins                                consensus.Round
	}
	for after, want := range map[time.Duration]standing{
		time.Minute - 1:        {formerCounts: true, formerAdmitted: true, joins: round + 60},
		time.Minute:            {formerAdmitted: true, comingCounts: true, left: round + 60},
		time.Minute + skew - 1: {formerAdmitted: true, comingCounts: true, left: round + 60},
		time.Minute + skew:     {comingCounts: true, left: round + 60},
	} {
		now := start().Add(after)
		got := standing{
			formerCounts:   g.policy.At(now).Has(former),
			formerAdmitted: g.policy.Admits(former, now),
			comingCounts:   g.policy.At(now).Has(coming),
			left:           g.policy.LeaveRound(former, now),
			joins:          g.policy.JoinRound(coming, now),
		}
		if got != want || !g.policy.Admits(coming, now) {
			t.Errorf("after %v: %+v, want %+v", after, got, want)
		}
	}
}

// A round without members is no open network.
func TestRoundWithoutMembers(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, 1)
	g.policy.Roster = nil
	g.policy.Dated = g.datedRoster(map[int]string{0: "from=" + date(time.Hour)})
	report := g.Report([]string{"ETH-USD"}, g.observations(0), g.keys[0])
	_, fetched := g.engine(0).ReceiveCertificate(start(), report)
	gossiped := g.engine(0).ReceiveReport(start(), g.Encode(report))
	if verdict(fetched) != "ignored" || verdict(gossiped) != "ignored" {
		t.Errorf("fetched: %v, gossiped: %v", fetched, gossiped)
	}
}

// Former and coming members are admitted, but their attestations neither count nor take a member's place.
func TestAttestationsOfOtherRounds(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 6, 3)
	g.policy.Dated = g.datedRoster(map[int]string{4: "until=" + date(0), 5: "from=" + date(time.Minute)})
	report := g.Report([]string{"ETH-USD"}, g.observations(0, 1, 2), g.keys[0])
	for _, early := range []int{4, 5} {
		e := g.engine(3)
		attest := func(i int) error {
			return e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[i], g.Root(report))))
		}
		_ = attest(early)
		g.take(e.ReceiveReport(start(), g.Encode(report)))
		if verdict(attest(4)) != "ignored" || verdict(attest(5)) != "ignored" {
			t.Error("the attestation of a non-member is passed on")
		}
		g.take(attest(1))
		g.take(attest(2))
		if got := len(step(t, e, start()).Certificates); got != 1 {
			t.Errorf("%d certificates", got)
		}
	}
}

// Signatures that were collected by the old roster make no certificate that fails by the new one.
func TestNewRosterInAttempt(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	for name, next := range map[string]*roster.Roster{
		"quorum raised":  g.datedRoster(nil, "quorum=4"),
		"signer removed": g.datedRoster(map[int]string{1: "until=" + date(0)}),
	} {
		file := &replaceable{g.datedRoster(nil)}
		g.policy.Dated = file
		e := g.engine(4)
		report := g.Report([]string{"ETH-USD"}, g.observations(0, 1, 2), g.keys[0])
		g.take(e.ReceiveReport(start(), g.Encode(report)))
		g.take(e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[1], g.Root(report)))))
		file.Roster = next
		g.take(e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[2], g.Root(report)))))
		if got := len(step(t, e, start()).Certificates); got != 0 {
			t.Errorf("%s: %d certificates", name, got)
		}
	}
}

// Rate limits must have room for the largest period, which need not be the last one.
func TestMostObservers(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.policy.Dated = g.datedRoster(map[int]string{0: "from=" + date(0), 1: "until=" + date(time.Hour)})
	if got := g.policy.MostObservers(); got != 5 {
		t.Errorf("%d observers", got)
	}
}

// The price of a forgotten certificate keeps no pair quiet.
func TestForgetMakesPriceDue(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, 1)
	g.policy.DeviationThreshold = 10_000
	g.policy.Heartbeat = time.Hour
	signer := g.engine(0)
	g.observe(signer, start())
	c := step(t, signer, start()).Certificates[0]

	e := g.engine(0)
	e.Certified(c)
	e.Forget(c)
	g.observe(e, start())
	if got := len(step(t, e, start()).Certificates); got != 1 {
		t.Errorf("%d certificates", got)
	}
}

// A plain list and a file with the same members answer every question alike.
func TestPlainListIsRoster(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	plain, dated := g.policy, g.policy
	dated.Roster = nil
	dated.Dated = g.datedRoster(nil)
	answers := func(p *consensus.Policy, a signing.Address) []any {
		now := start()
		return []any{
			p.In(round), p.At(now), p.Open(), p.Admitted(now), p.MostObservers(), len(p.Members().Periods()),
			p.Member(a), p.Admits(a, now), p.JoinRound(a, now), p.LeaveRound(a, now),
		}
	}
	for _, a := range []signing.Address{g.keys[0].Address(), {1}} {
		if got, want := answers(&dated, a), answers(&plain, a); !reflect.DeepEqual(got, want) {
			t.Errorf("for %s the file answers %v, the list %v", a, got, want)
		}
	}
	if plain.Members().Dated() || !dated.Members().Dated() {
		t.Error("only the file has dates")
	}
}

func TestMemberOfDatedRoster(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.policy.Roster = nil
	const past, future = "2001-01-01T00:00:00Z", "2201-01-01T00:00:00Z"
	dates := map[int]string{0: "until=" + past, 1: "from=" + past, 2: "until=" + future, 3: "from=" + future}
	g.policy.Dated = g.datedRoster(dates)
	for i, want := range []bool{false, true, true, false, true} {
		if got := g.policy.Member(g.keys[i].Address()); got != want {
			t.Errorf("%q: Member = %v", dates[i], got)
		}
	}
}

// Programs that only verify rows fill in no Interval.
func TestPlainListWithoutInterval(t *testing.T) {
	t.Parallel()
	a := signing.Address{1}
	p := consensus.Policy{Roster: []signing.Address{a}, Quorum: 1}
	now := start()
	if !p.At(now).Has(a) || !p.Admits(a, now) || p.JoinRound(a, now) != 0 || p.LeaveRound(a, now) != 0 {
		t.Error("the only member doesn't count at all times")
	}
}
