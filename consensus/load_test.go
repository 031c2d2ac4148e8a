package consensus_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// partOf returns what a node with some pairs observes in a later round, if it has time for so many groups.
func partOf(g group, pairs, groups, later int) []price.Pair {
	g.policy.Pairs = nil
	for i := range pairs {
		g.policy.Pairs = append(g.policy.Pairs, price.Pair(fmt.Sprintf("P%03d-USD", i)))
	}
	e := g.engine(0)
	e.SetLoad(consensus.Load{Busy: true, Skipped: consensus.Groups - groups})
	return e.ToObserve(consensus.Attempt{Round: round + consensus.Round(60*later)})
}

func TestPartsTakeTurns(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	for groups, turn := range map[int]int{1: 16, 2: 8, 3: 8, 4: 4, 7: 4, 8: 2, 15: 2, 16: 1} {
		for begin := range 3 {
			seen := map[price.Pair]bool{}
			for later := range turn {
				part := partOf(g, 320, groups, begin+later)
				if expected := 20 * groups; len(part) > 2*expected {
					t.Errorf("%d groups have %d pairs, want about %d", groups, len(part), expected)
				}
				for _, pair := range part {
					seen[pair] = true
				}
			}
			if len(seen) != 320 {
				t.Errorf("%d groups: %d pairs in %d rounds, want all", groups, len(seen), turn)
			}
		}
	}
}

// Nodes agree on a part, although their speeds and their lists of pairs differ.
func TestSmallerPartLiesWithinLarger(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	for groups := 1; groups < consensus.Groups; groups++ {
		larger := partOf(g, 120, groups+1, 5)
		for _, pair := range partOf(g, 100, groups, 5) {
			if !slices.Contains(larger, pair) {
				t.Errorf("%s is in %d groups, but not in %d", pair, groups, groups+1)
			}
		}
	}
	if part := partOf(g, 64, 1, 0); len(part) != 64 {
		t.Errorf("%d of 64 pairs, want all", len(part))
	}
}

func TestBusyNodeDropsLateWork(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	end := start().Add(consensus.AttemptLength)
	observation := g.Encode(g.Observation(g.keys[1], first(), end.Add(-time.Second), usual))
	report := g.Encode(g.Report([]string{"ETH-USD"}, g.observations(0, 1, 2), g.keys[0]))
	for _, c := range []struct {
		busy                bool
		afterEnd            time.Duration
		observation, report string
	}{
		{false, 0, "taken", "taken"},
		{true, -1, "taken", "taken"},
		{true, 0, "ignored", "taken"},
		{true, skew - 1, "ignored", "taken"},
		{true, skew, "ignored", "ignored"},
	} {
		e := g.engine(3)
		e.SetLoad(consensus.Load{Busy: c.busy})
		at := end.Add(c.afterEnd)
		got := []string{verdict(e.ReceiveObservation(at, observation)), verdict(e.ReceiveReport(at, report))}
		if got[0] != c.observation || got[1] != c.report {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestBusyNodeFinishes(t *testing.T) {
	t.Parallel()
	end := start().Add(consensus.AttemptLength)
	for _, c := range []struct {
		busy     bool
		afterEnd time.Duration
		signs    bool
	}{{false, -1, true}, {false, 0, false}, {true, 0, true}, {true, skew - 1, true}, {true, skew, false}} {
		g := newGroup(t, 4, 3)
		e := g.engine(1)
		e.SetLoad(consensus.Load{Busy: c.busy})
		g.observe(e, start(), 0, 2)
		report := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2), g.keys[0])
		g.take(e.ReceiveReport(end.Add(-1), g.Encode(report)))
		s := step(t, e, end.Add(c.afterEnd))
		proposesLate := c.afterEnd >= 0 && len(s.Reports) > 0
		if (len(s.Attestations) == 1) != c.signs || proposesLate {
			t.Errorf("%+v: %d attestations and %d reports", c, len(s.Attestations), len(s.Reports))
		}
	}
}

func TestGraceIsAtMostARound(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	g.policy.Interval = time.Second
	report := g.Encode(g.Report([]string{"ETH-USD"}, g.observations(0, 1, 2), g.keys[0]))
	for after, want := range map[time.Duration]string{2*time.Second - 1: "taken", 2 * time.Second: "ignored"} {
		e := g.engine(3)
		e.SetLoad(consensus.Load{Busy: true})
		if got := verdict(e.ReceiveReport(start().Add(after), report)); got != want {
			t.Errorf("after %v: %s, want %s", after, got, want)
		}
	}
}

// Without GP_CLOCKSKEW there is no grace, and a late report would be checked in vain.
func TestNoProposalWithoutTimeToCosign(t *testing.T) {
	t.Parallel()
	for left, reports := range map[time.Duration]int{stage: 1, stage - 1: 0} {
		g := newGroup(t, 4, 3)
		g.policy.ClockSkew = 0
		e := g.engine(0)
		e.SetLoad(consensus.Load{Busy: true})
		g.observe(e, start(), 1, 2, 3)
		if s := step(t, e, start().Add(consensus.AttemptLength-left)); len(s.Reports) != reports {
			t.Errorf("%v before the end: %d reports, want %d", left, len(s.Reports), reports)
		}
	}
}

// The pairs outside its part stay open, but a node does not wake up for them.
func TestNoTurnAfterOwnPart(t *testing.T) {
	t.Parallel()
	for skipped, wakes := range map[int]bool{0: true, 8: false} {
		g := newGroup(t, 4, 3)
		for i := range 100 {
			g.policy.Pairs = append(g.policy.Pairs, price.Pair(fmt.Sprintf("P%03d-USD", i)))
		}
		e := g.engine(1)
		e.SetLoad(consensus.Load{Busy: true, Skipped: skipped})
		g.observe(e, start(), 0, 2, 3)
		if next := step(t, e, start()).Next; next.Sub(start()) != 8*stage {
			t.Errorf("%d groups skipped: with open pairs the next step is after %v", skipped, next.Sub(start()))
		}

		report := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 2, 3), g.keys[0], g.keys[2], g.keys[3])
		certificate, err := e.ReceiveCertificate(start(), report)
		g.take(err)
		e.Certified(certificate)
		if next := step(t, e, start()).Next; next.Before(start().Add(consensus.AttemptLength)) != wakes {
			t.Errorf("%d groups skipped: the next step is after %v", skipped, next.Sub(start()))
		}
	}
}

func TestBusyNodeProposes(t *testing.T) {
	t.Parallel()
	both := []string{"BTC-USD", "ETH-USD"}
	const lastMoment = consensus.AttemptLength - 1
	for name, c := range map[string]struct {
		member   int
		others   []int
		proposer int      // of the report that it holds
		held     []string // the pairs of that report; none: it holds none
		after    time.Duration
		want     []string
	}{
		"the first with all":             {member: 0, others: []int{1, 2, 3}, want: both},
		"the first, too soon":            {member: 0, others: []int{1, 2}, after: 4*stage - 1},
		"the first with a quorum":        {member: 0, others: []int{1, 2}, after: 4 * stage, want: both},
		"the second, too soon":           {member: 1, others: []int{0, 2, 3}, after: 8*stage - 1},
		"the second":                     {member: 1, others: []int{0, 2, 3}, after: 8 * stage, want: both},
		"at the last moment":             {member: 0, others: []int{1, 2, 3}, after: lastMoment, want: both},
		"after it":                       {member: 0, others: []int{1, 2, 3}, after: lastMoment + 1},
		"after a report out of its turn": {0, []int{1, 2, 3}, 2, both, 0, both},
	} {
		g := newGroup(t, 4, 3)
		e := g.engine(c.member)
		e.SetLoad(consensus.Load{Busy: true})
		g.observe(e, start(), c.others...)
		if c.held != nil {
			g.take(e.ReceiveReport(start(), g.Encode(g.Report(c.held, g.observations(0, 1, 2), g.keys[c.proposer]))))
		}
		proposed := new(wire.Report)
		for _, data := range step(t, e, start().Add(c.after)).Reports {
			g.take(consensus.Decode(data, proposed, consensus.MaxReport))
		}
		if !slices.Equal(proposed.GetPairs(), c.want) {
			t.Errorf("%s: proposes %s, want %s", name, proposed.GetPairs(), c.want)
		}
	}
}

// A report from an earlier turn postpones a busy node's proposal, but never cancels it.
func TestBusyNodeKeepsItsTurn(t *testing.T) {
	t.Parallel()
	both := []string{"BTC-USD", "ETH-USD"}
	const end = consensus.AttemptLength
	for name, c := range map[string]struct {
		observed, report, proposes time.Duration // the node's turn starts 4 stages after observed
		complete                   bool          // the report, which lists only BTC-USD, gets its quorum
		want                       []string
	}{
		"report before the turn": {0, stage, 8 * stage, false, both},
		"report during the turn": {0, 7 * stage, 11 * stage, false, both},
		"report with a quorum":   {0, 7 * stage, 8 * stage, true, both[1:]},
		"report near the end":    {end - 11*stage, end - 4*stage, end - 2*stage, false, both},
	} {
		g := newGroup(t, 4, 3)
		e := g.engine(1)
		e.SetLoad(consensus.Load{Busy: true})
		g.observe(e, start().Add(c.observed), 0, 2, 3)
		report, arrival := g.Report(both[:1], g.observations(0, 1, 2), g.keys[0]), start().Add(c.report)
		g.take(e.ReceiveReport(arrival, g.Encode(report)))
		if c.complete {
			g.take(e.ReceiveAttestation(arrival, g.Encode(g.Attestation(g.keys[2], g.Root(report)))))
		}
		if next := step(t, e, arrival).Next.Sub(start()); next != c.proposes {
			t.Errorf("%s: the next step is after %v, want %v", name, next, c.proposes)
		}
		reports := step(t, e, start().Add(c.proposes)).Reports
		if len(reports) != 1 || !slices.Equal(decode(t, reports[0], new(wire.Report)).GetPairs(), c.want) {
			t.Errorf("%s: got %d reports, want one for %s", name, len(reports), c.want)
		}
	}
}

func TestPace(t *testing.T) {
	t.Parallel()
	const whole, observed, ms = consensus.AttemptLength, time.Second, time.Millisecond
	// complete lets the first node propose, and brings it the lacking attestations so long after the
	// observations.
	complete := func(g *group, e *consensus.Engine, after time.Duration) {
		at := start().Add(observed + after)
		report := step(t, e, at).Reports[0]
		for i := 1; i <= 2; i++ {
			cosigner := g.engine(i)
			g.observe(cosigner, start().Add(observed))
			g.take(cosigner.ReceiveReport(at, report))
			g.take(e.ReceiveAttestation(at, step(t, cosigner, at).Attestations[0]))
		}
	}
	for name, c := range map[string]struct {
		others    []int
		certified time.Duration // 0: never
		quiet     bool
		want      consensus.Pace
	}{
		"swift":           {[]int{1, 2, 3}, 50 * ms, false, consensus.Pace{Took: observed + 50*ms, Swift: true}},
		"slower":          {[]int{1, 2, 3}, 51 * ms, false, consensus.Pace{Took: observed + 51*ms}},
		"one is lacking":  {[]int{1, 2}, stage, false, consensus.Pace{Took: observed + stage}},
		"no certificate":  {[]int{1, 2, 3}, 0, false, consensus.Pace{Missed: true, Took: whole}},
		"no quorum":       {[]int{1}, 0, true, consensus.Pace{Missed: true, Took: whole}},
		"nothing to sign": {[]int{1, 2, 3}, 0, true, consensus.Pace{Took: observed}},
	} {
		g := quietGroup(t)
		g.policy.ClockSkew = 0 // the engine forgets the attempt at its end
		e := g.engine(0)
		if c.quiet {
			g.certify(e, time.Minute, usual)
		}
		g.observe(e, start().Add(observed), c.others...)
		if c.certified > 0 {
			complete(&g, e, c.certified)
		}
		step(t, e, start().Add(whole+ms))
		if got := e.Pace(first()); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
		if got := e.Pace(consensus.Attempt{Round: round, Number: 1}); got != (consensus.Pace{Took: whole}) {
			t.Errorf("%s: an attempt without an own observation has %+v", name, got)
		}
	}
}

// If the last observation arrives after the certificate, its observer is slow or far away, and may depend on
// forwarded messages.
func TestObservationAfterCertificateIsNotSwift(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(3)
	g.observe(e, start(), 0, 1)
	report := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 3), g.keys[0])
	g.take(e.ReceiveReport(start(), g.Encode(report)))
	for _, key := range g.keys[1:3] {
		g.take(e.ReceiveAttestation(start(), g.Encode(g.Attestation(key, g.Root(report)))))
	}
	g.hear(e, start().Add(time.Millisecond), 2)
	if got := e.Pace(first()); got != (consensus.Pace{}) {
		t.Errorf("got %+v, want an attempt that finished at once but isn't swift", got)
	}
}
