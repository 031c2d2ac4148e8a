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

// replaceable is a roster that a test can swap out, as reloading the file does.
type replaceable struct{ *roster.Roster }

// datedRoster parses a roster of the group's members. dates holds the attributes to append to a member's line, and
// lines holds any extra lines.
func (g *group) datedRoster(dates map[int]string, lines ...string) *roster.Roster {
	g.t.Helper()
	for i, key := range g.keys {
		lines = append(lines, key.Address().String()+" "+dates[i])
	}
	r, err := roster.Parse(strings.NewReader(strings.Join(lines, "\n")), g.policy.Quorum)
	g.must(err)
	return r
}

func date(afterStart time.Duration) string { return start().Add(afterStart).Format(time.RFC3339) }

// A date in the middle of a round takes effect with the next round. A departing member stays admitted until its last
// messages have had time to arrive.
func TestMembershipChangesAtNextRound(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.policy.Dated = g.datedRoster(map[int]string{
		0: "until=" + date(time.Second),
		4: "from=" + date(time.Second),
	})
	former := g.keys[0].Address()
	future := g.keys[4].Address()
	type standing struct {
		formerCounts, formerAdmitted, futureCounts bool
		left, joins                                consensus.Round
	}
	for after, want := range map[time.Duration]standing{
		time.Minute - 1:        {formerCounts: true, formerAdmitted: true, joins: round + 60},
		time.Minute:            {formerAdmitted: true, futureCounts: true, left: round + 60},
		time.Minute + skew - 1: {formerAdmitted: true, futureCounts: true, left: round + 60},
		time.Minute + skew:     {futureCounts: true, left: round + 60},
	} {
		now := start().Add(after)
		got := standing{
			formerCounts:   g.policy.At(now).Has(former),
			formerAdmitted: g.policy.Admits(former, now),
			futureCounts:   g.policy.At(now).Has(future),
			left:           g.policy.LeaveRound(former, now),
			joins:          g.policy.JoinRound(future, now),
		}
		if got != want || !g.policy.Admits(future, now) {
			t.Errorf("after %v: got %+v, new member admitted: %t; want %+v, true",
				after, got, g.policy.Admits(future, now), want)
		}
	}
}

// A round without members must not be mistaken for an open network.
func TestRoundWithoutMembersIgnoresReports(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, 1)
	g.policy.Roster = nil
	g.policy.Dated = g.datedRoster(map[int]string{0: "from=" + date(time.Hour)})
	report := g.Report([]string{"ETH-USD"}, g.observations(0), g.keys[0])
	_, fetched := g.engine(0).ReceiveCertificate(start(), report)
	gossiped := g.engine(0).ReceiveReport(start(), g.Encode(report))
	if verdict(fetched) != "ignored" || verdict(gossiped) != "ignored" {
		t.Errorf("fetched: %v, gossiped: %v; want both ignored", fetched, gossiped)
	}
}

// Former and future members may connect, but their attestations neither count nor displace a member's.
func TestFormerAndFutureMembersCannotAttest(t *testing.T) {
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
		g.must(e.ReceiveReport(start(), g.Encode(report)))
		if verdict(attest(4)) != "ignored" || verdict(attest(5)) != "ignored" {
			t.Error("the attestation of a former or future member wasn't ignored")
		}
		g.must(attest(1))
		g.must(attest(2))
		if got := len(step(t, e, start()).Certificates); got != 1 {
			t.Errorf("got %d certificates, want 1", got)
		}
	}
}

// Signatures collected under the old roster must not complete a certificate that is invalid under the new one.
func TestRosterChangeAppliesToRunningAttempt(t *testing.T) {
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
		g.must(e.ReceiveReport(start(), g.Encode(report)))
		g.must(e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[1], g.Root(report)))))
		file.Roster = next
		g.must(e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[2], g.Root(report)))))
		if got := len(step(t, e, start()).Certificates); got != 0 {
			t.Errorf("%s: got %d certificates, want 0", name, got)
		}
	}
}

// Rate limits must allow for the roster period with the most members, which need not be the last one.
func TestMostObserversCoversLargestPeriod(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.policy.Dated = g.datedRoster(map[int]string{0: "from=" + date(0), 1: "until=" + date(time.Hour)})
	if got := g.policy.MostObservers(); got != 5 {
		t.Errorf("MostObservers = %d, want 5", got)
	}
}

// After Forget, a certificate's price no longer suppresses an update of an unchanged price.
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
		t.Errorf("got %d certificates, want 1", got)
	}
}

func TestPlainListBehavesLikeRosterFile(t *testing.T) {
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
			t.Errorf("%s: the file gives %v and the list %v, want the same", a, got, want)
		}
	}
	if plain.Members().Dated() || !dated.Members().Dated() {
		t.Errorf("Dated = %t for the list and %t for the file, want false and true",
			plain.Members().Dated(), dated.Members().Dated())
	}
}

func TestMemberRespectsFromAndUntilDates(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.policy.Roster = nil
	const past, future = "2001-01-01T00:00:00Z", "2201-01-01T00:00:00Z"
	dates := map[int]string{0: "until=" + past, 1: "from=" + past, 2: "until=" + future, 3: "from=" + future}
	g.policy.Dated = g.datedRoster(dates)
	for i, want := range []bool{false, true, true, false, true} {
		if got := g.policy.Member(g.keys[i].Address()); got != want {
			t.Errorf("%q: Member = %t, want %t", dates[i], got, want)
		}
	}
}

// Programs that only verify rows don't set Interval.
func TestPlainListWorksWithoutInterval(t *testing.T) {
	t.Parallel()
	a := signing.Address{1}
	p := consensus.Policy{Roster: []signing.Address{a}, Quorum: 1}
	now := start()
	if !p.At(now).Has(a) || !p.Admits(a, now) || p.JoinRound(a, now) != 0 || p.LeaveRound(a, now) != 0 {
		t.Errorf("Has = %t, Admits = %t, JoinRound = %d, LeaveRound = %d; want true, true, 0, 0",
			p.At(now).Has(a), p.Admits(a, now), p.JoinRound(a, now), p.LeaveRound(a, now))
	}
}
