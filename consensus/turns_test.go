package consensus_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// Turn k, counted from 0, starts after 4k stages. A node proposes once it has every observer's observation, and at
// the latest one stage into its turn. In an open network it always waits for that stage.
func TestNodeProposesOnceOnItsTurn(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		member int
		others []int
		open   bool
		want   time.Duration
	}{
		"first, all observations":  {0, []int{1, 2, 3}, false, 0},
		"first, only a quorum":     {0, []int{1, 2}, false, stage},
		"first, open network":      {0, []int{1, 2, 3}, true, stage},
		"second, all observations": {1, []int{0, 2, 3}, false, 4 * stage},
		"third, second is absent":  {2, []int{0, 3}, false, 5 * stage},
		"last, all observations":   {3, []int{0, 1, 2}, false, 12 * stage},
	} {
		g := newGroup(t, 4, 3)
		if c.open {
			g.policy.Roster = nil
		}
		e := g.engine(c.member)
		g.observe(e, start().Add(-time.Second))
		g.receiveObservations(e, start(), c.others...) // now its timer starts
		if c.want > 0 {
			if s := step(t, e, start()); len(s.Reports) > 0 || !s.Next.Equal(start().Add(c.want)) {
				t.Errorf("%s: got %d reports and next step after %v, want none and %v",
					name, len(s.Reports), s.Next.Sub(start()), c.want)
			}
		}
		if s := step(t, e, start().Add(c.want)); len(s.Reports) != 1 {
			t.Errorf("%s: %d reports after %v, want 1", name, len(s.Reports), c.want)
		}
		if s := step(t, e, start().Add(c.want+1)); len(s.Reports) != 0 {
			t.Errorf("%s: got %d more reports, want 0", name, len(s.Reports))
		}
	}
}

func TestNodeDoesNotProposeWithoutPreconditions(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(g *group, e *consensus.Engine){
		"without a quorum": func(g *group, e *consensus.Engine) { g.observe(e, start(), 1) },
		"without an own observation": func(g *group, e *consensus.Engine) {
			g.receiveObservations(e, start(), 1, 2, 3)
		},
		"without a supported pair": func(g *group, e *consensus.Engine) {
			g.observe(e, start(), 1)
			g.must(e.ReceiveObservation(start(), g.Encode(g.observation(2, "BTC-USD 1\nETH-USD 1\n"))))
		},
		"without an open pair": func(g *group, e *consensus.Engine) {
			g.observe(e, start(), 1, 2, 3)
			g.certify(e, 0, basePrices)
		},
		"after a clock was set back": func(g *group, e *consensus.Engine) {
			g.observe(e, start(), 1, 2, 3)
			step(g.t, e, start().Add(-time.Second)) // forgets what it observed for an attempt that has not begun
		},
	} {
		g := newGroup(t, 4, 3)
		e := g.engine(0)
		prepare(&g, e)
		for _, at := range []time.Duration{0, stage, 10 * time.Second} {
			if s := step(t, e, start().Add(at)); len(s.Reports) > 0 {
				t.Errorf("%s: proposed after %v, want no report", name, at)
			}
		}
	}
	g := newGroup(t, 4, 3)
	e := g.engine(3)
	g.observe(e, start().Add(29*time.Second), 0, 1, 2)
	if s := step(t, e, start().Add(35*time.Second)); len(s.Reports) > 0 {
		t.Errorf("got %d reports after the attempt ended, want 0", len(s.Reports))
	}
	end := start().Add(30 * time.Second)
	if data, err := g.engine(0).Observe(end, end.Add(-1), first(), quotes(t, basePrices)); data != nil || err != nil {
		t.Errorf("Observe after the attempt ended = %d bytes, %v; want nothing", len(data), err)
	}
}

// This covers conditions 3 and 4 for co-signing. The quorum - 1 members after the proposer sign immediately, and the
// others one stage later.
func TestCosignDelayDependsOnPlace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		proposer, member int
		disagrees        int // member that observes different prices; 0 for none
		want             time.Duration
	}{
		"next after the first":          {0, 1, 0, 0},
		"second after the first":        {0, 2, 0, 0},
		"third after the first":         {0, 3, 0, stage},
		"third, and the second is off":  {0, 3, 2, 0},
		"next after the second":         {1, 2, 0, 4 * stage},
		"first, after the last":         {3, 0, 0, 12 * stage},
		"second, after the last":        {3, 1, 0, 12 * stage},
		"third, after the last":         {3, 2, 0, 13 * stage},
		"last, two before the proposer": {1, 0, 0, 5 * stage},
	} {
		g := newGroup(t, 5, 3)
		g.removeMember(4)
		list := g.observations(0, 1, 2, 3)
		if c.disagrees > 0 {
			list[c.disagrees] = g.observation(c.disagrees, "BTC-USD 1\nETH-USD 1\n")
		}
		e := g.engine(c.member)
		g.observe(e, start())
		for i, o := range list {
			if i != c.member {
				g.must(e.ReceiveObservation(start(), g.Encode(o)))
			}
		}
		g.must(e.ReceiveReport(start(), g.Encode(g.Report([]string{"BTC-USD", "ETH-USD"}, list, g.keys[c.proposer]))))
		for at := time.Duration(0); ; at += stage {
			s := step(t, e, start().Add(at))
			if len(s.Attestations) > 0 {
				if at != c.want {
					t.Errorf("%s: signs after %v, want %v", name, at, c.want)
				}
				break
			}
			if at > 15*stage {
				t.Fatalf("%s: never signed, want a signature after %v", name, c.want)
			}
		}
	}
}

func TestCosignRequiresAgreementTimelinessAndJournal(t *testing.T) {
	t.Parallel()
	own := func(g *group, e *consensus.Engine, text string) {
		data, err := e.Observe(start(), start(), first(), quotes(g.t, text))
		if data == nil || err != nil {
			g.t.Fatalf("Observe = %d bytes, %v; want an observation", len(data), err)
		}
	}
	observed := func(g *group, at time.Duration) []*wire.Observation {
		var list []*wire.Observation
		for _, key := range g.keys[:3] {
			list = append(list, g.Observation(key, first(), start().Add(at), basePrices))
		}
		return list
	}
	for name, c := range map[string]struct {
		see      string        // the node's own prices; empty if it observes nothing
		at       time.Duration // when the others observed
		writable bool
		signs    bool
	}{
		"healthy":             {basePrices, 0, true, true},
		"no own observation":  {"", 0, true, false},
		"one of two deviates": {"BTC-USD 89000\nETH-USD 3000\n", 0, true, true},
		"both deviate":        {"BTC-USD 89000\nETH-USD 2970\n", 0, true, false},
		"only pair deviates":  {"ETH-USD 2970\n", 0, true, false},
		"at the limit":        {"BTC-USD 90900\nETH-USD 3030\n", 0, true, true},
		"no common pair":      {"DOGE-USD 1\n", 0, true, true},
		"unwritable journal":  {basePrices, 0, false, false},
		"observed too early":  {basePrices, -skew - time.Millisecond, true, false},
		"observed early":      {basePrices, -skew, true, true},
		"observed late":       {basePrices, 30*time.Second + skew, true, true},
		"observed too late":   {basePrices, 30*time.Second + skew + time.Millisecond, true, false},
	} {
		g := newGroup(t, 4, 3)
		e := g.engine(3)
		if c.see != "" {
			own(&g, e, c.see)
		}
		r := g.Report([]string{"BTC-USD", "ETH-USD"}, observed(&g, c.at), g.keys[0])
		g.must(e.ReceiveReport(start(), g.Encode(r)))
		signs := false
		for at := time.Duration(0); at < 20*stage; at += stage {
			s, err := e.Step(start().Add(at), c.writable)
			g.must(err)
			signs = signs || len(s.Attestations) > 0
		}
		if signs != c.signs {
			t.Errorf("%s: signed = %t, want %t", name, signs, c.signs)
		}
	}
}

// For each pair and round, a node keeps the first certificate it gets. A later one counts only for pairs that are
// still open.
func TestFirstCertificateForAPairWins(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	e := g.engine(0)
	g.observe(e, start(), 1, 2, 3, 4)
	reports := []*wire.Report{
		g.Report([]string{"ETH-USD"}, g.observations(1, 2, 3), g.keys[1]),
		g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(1, 2, 3), g.keys[2]),
		g.Report([]string{"BTC-USD"}, g.observations(1, 2, 3), g.keys[3]),
	}
	for _, r := range reports {
		g.must(e.ReceiveReport(start(), g.Encode(r)))
	}
	for i, want := range [][]price.Pair{{"ETH-USD"}, {"BTC-USD"}, nil} {
		for member := 1; member < 4; member++ {
			if member != i+1 {
				g.must(e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[member], g.Root(reports[i])))))
			}
		}
		var got []price.Pair
		certificates := step(t, e, start().Add(-skew)).Certificates
		for _, c := range certificates {
			got = append(got, c.Pairs...)
		}
		if !slices.Equal(got, want) || len(certificates) != len(want) {
			t.Errorf("report %d certified %s, want %s", i, got, want)
		}
	}
	last := g.Report([]string{"ETH-USD"}, g.observations(1, 2, 4), g.keys[4])
	if e.ReceiveReport(start(), g.Encode(last)) == nil {
		t.Error("accepted a report after all pairs were certified, want it ignored")
	}
}

// This holds even if the node accepted the second report before the first was certified.
func TestCertifiedPairsAreNotSignedAgain(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 2)
	e := g.engine(3)
	g.observe(e, start(), 0, 1, 2)
	for i := range 2 {
		r := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2, 3), g.keys[i])
		g.must(e.ReceiveReport(start(), g.Encode(r)))
	}
	signed := 0
	for at := time.Duration(0); at < 20*stage; at += stage {
		signed += len(step(t, e, start().Add(at)).Attestations)
	}
	if signed != 1 {
		t.Errorf("%d attestations, want 1", signed)
	}
}

// While a pair is being added, a node co-signs prices for which it will never keep a certificate.
func TestStepListsEveryAttestedPair(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	g.policy.Pairs = []price.Pair{"ETH-USD"}
	e := g.engine(1)
	g.observe(e, start(), 0, 2)
	r := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2), g.keys[0])
	g.must(e.ReceiveReport(start(), g.Encode(r)))
	got, want := step(t, e, start()).Attested[first().Round], []price.Pair{"BTC-USD", "ETH-USD"}
	if !slices.Equal(got, want) {
		t.Errorf("got attested pairs %v, want %v", got, want)
	}
}

// A node proposes once per attempt, even if it restarts and receives its own report from a peer.
func TestRestartedNodeDoesNotProposeAgain(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(0)
	r := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2), g.keys[0])
	g.must(e.ReceiveReport(start(), g.Encode(r)))
	g.must(e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[1], g.Root(r)))))
	if s := step(t, e, start().Add(stage)); len(s.Reports) > 0 {
		t.Errorf("got %d new reports, want 0", len(s.Reports))
	}
	g.must(e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[2], g.Root(r)))))
	if s := step(t, e, start().Add(stage)); len(s.Certificates) != 1 {
		t.Errorf("got %d certificates for the first report, want 1", len(s.Certificates))
	}
}

func TestAttemptIsForgottenAfterClockSkew(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(0)
	g.observe(e, start(), 1, 2, 3)
	if s := step(t, e, start().Add(30*time.Second+skew)); len(s.Ended) != 0 || len(e.Attempts()) != 1 {
		t.Errorf("%d attempts ended and %d remain, want 0 and 1", len(s.Ended), len(e.Attempts()))
	}
	s := step(t, e, start().Add(30*time.Second+skew+1))
	if len(s.Ended) != 1 || len(s.Ended[0].Observations) != 4 || len(e.Attempts()) != 0 {
		t.Errorf("ended = %+v and %d remain, want one with 4 observations and none remaining", s.Ended, len(e.Attempts()))
	}
	e = g.engine(0)
	g.certify(e, 0, basePrices)
	step(t, e, start().Add(time.Hour))
	if len(e.ToObserve(first())) != 2 {
		t.Error("the engine still remembers the certificate of a round that ended an hour ago")
	}
}

func TestRoundIsDividedIntoAttempts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		interval, at, from, until time.Duration
		number                    uint64
	}{
		{10 * time.Minute, 0, 0, 30 * time.Second, 0},
		{10 * time.Minute, 30*time.Second - 1, 0, 30 * time.Second, 0},
		{10 * time.Minute, 599 * time.Second, 570 * time.Second, 600 * time.Second, 19},
		{100 * time.Second, 99 * time.Second, time.Minute, 100 * time.Second, 2},
		{10 * time.Second, 9 * time.Second, 0, 10 * time.Second, 0},
	} {
		p := consensus.Policy{Interval: c.interval}
		began := p.RoundAt(start()).Start()
		a := p.AttemptAt(began.Add(c.at))
		from, until, exists := p.Times(a)
		if a.Number != c.number || from.Sub(began) != c.from || until.Sub(began) != c.until || !exists {
			t.Errorf("interval %v, after %v: got attempt %d from %v to %v, want attempt %d from %v to %v",
				c.interval, c.at, a.Number, from.Sub(began), until.Sub(began), c.number, c.from, c.until)
		}
		a.Number = uint64(max(1, c.interval/consensus.AttemptLength))
		if _, _, exists := p.Times(a); exists {
			t.Errorf("interval %v: attempt %d exists, want the round to end before it", c.interval, a.Number)
		}
	}
}

func TestOnlyFirst31MembersByPlaceObserve(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 40, 21)
	observers := g.policy.Observers(first())
	if len(observers) != 31 {
		t.Fatalf("%d observers, want 31", len(observers))
	}
	for i, key := range g.keys {
		e := g.engine(i)
		data, err := e.Observe(start(), start(), first(), quotes(t, basePrices))
		if (data != nil) != (i < 31) || err != nil {
			t.Errorf("member %d of 40: observed = %t, %v; want %t", i, data != nil, err, i < 31)
		}
		o := g.Encode(g.Observation(key, first(), start(), basePrices))
		if got := verdict(g.engine(0).ReceiveObservation(start(), o)); (got == "accepted") != (i < 31) {
			t.Errorf("the observation of member %d of 40 was %s, want only the first 31 accepted", i, got)
		}
	}
}
