package consensus_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// certify gives an engine a certificate, as if fetched from a peer, for the round that started the given time before
// the current one.
func (g *group) certify(e *consensus.Engine, before time.Duration, prices string) {
	g.t.Helper()
	a := consensus.Attempt{Round: round - consensus.Round(before/time.Second)}
	at := a.Round.Start()
	var pairs []string
	for _, q := range quotes(g.t, prices) {
		pairs = append(pairs, string(q.Pair))
	}
	var observations []*wire.Observation
	for _, key := range g.keys {
		observations = append(observations, g.Observation(key, a, at, prices))
	}
	c, err := e.ReceiveCertificate(at, g.Report(pairs, observations, g.keys...))
	g.must(err)
	e.Certified(c)
}

// quietGroup returns four members with a quorum of three, a deviation threshold of 0.5%, and at most an hour between
// updates.
func quietGroup(t *testing.T) group {
	t.Helper()
	g := newGroup(t, 4, 3)
	g.policy.DeviationThreshold, g.policy.Heartbeat = 5_000, time.Hour
	return g
}

// A proposer omits pairs that haven't moved, and later attempts of the round don't observe them again.
func TestOnlyDuePairsAreProposedOrRetried(t *testing.T) {
	t.Parallel()
	const last = "BTC-USD 90000\nETH-USD 3000\n"
	for name, c := range map[string]struct {
		before time.Duration // age of the latest certificate; 0 if there is none
		seen   [4]string     // ETH-USD, by member; BTC-USD does not move
		due    string        // pairs that are proposed
		again  string        // what the next attempt observes if nobody proposed
	}{
		"no certificate":           {0, [4]string{"3000", "3000", "3000", "3000"}, "[BTC-USD ETH-USD]", "[BTC-USD ETH-USD]"},
		"no move":                  {time.Minute, [4]string{"3000", "3001", "3000", "3000"}, "[]", "[]"},
		"up to the threshold":      {time.Minute, [4]string{"3015", "3015", "3015", "3015"}, "[]", "[]"},
		"above the threshold":      {time.Minute, [4]string{"3015.01", "3015.01", "3015.01", "3015.01"}, "[ETH-USD]", "[ETH-USD]"},
		"down to the threshold":    {time.Minute, [4]string{"2985", "2985", "2985", "2985"}, "[]", "[]"},
		"below the threshold":      {time.Minute, [4]string{"2984.99", "2984.99", "2984.99", "2984.99"}, "[ETH-USD]", "[ETH-USD]"},
		"quiet for nearly an hour": {59 * time.Minute, [4]string{"3000", "3000", "3000", "3000"}, "[]", "[]"},
		"quiet for an hour": {
			time.Hour, [4]string{"3000", "3000", "3000", "3000"}, "[BTC-USD ETH-USD]", "[BTC-USD ETH-USD]",
		},
		"certificate from the future": {-24 * time.Hour, [4]string{"3000", "3000", "3000", "3000"}, "[BTC-USD ETH-USD]", "[BTC-USD ETH-USD]"},
		"faulty node claims a move":   {time.Minute, [4]string{"3000", "3000", "3000", "3029"}, "[]", "[]"},
		"faulty node hides a move": {
			time.Minute, [4]string{"3020", "3020", "3020", "3000"}, "[ETH-USD]", "[ETH-USD]",
		},
		"no quorum, and this node saw it move":     {time.Minute, [4]string{"3200", "3000", "2800", "2600"}, "[]", "[ETH-USD]"},
		"no quorum, and this node saw no movement": {time.Minute, [4]string{"3000", "3200", "2800", "2600"}, "[]", "[]"},
		"no quorum, and this node saw nothing":     {time.Minute, [4]string{"", "3000", "3000", ""}, "[]", "[ETH-USD]"},
	} {
		g := quietGroup(t)
		e := g.engine(0)
		if c.before != 0 {
			g.certify(e, 2*time.Hour, "BTC-USD 1\nETH-USD 1\n")
			g.certify(e, c.before, last)
			g.certify(e, 3*time.Hour, "BTC-USD 2\nETH-USD 2\n") // an older certificate that arrives late changes nothing
		}
		text := func(i int) string {
			if c.seen[i] == "" {
				return "BTC-USD 90000\n"
			}
			return "BTC-USD 90000\nETH-USD " + c.seen[i] + "\n"
		}
		data, err := e.Observe(start(), start(), first(), quotes(t, text(0)))
		if data == nil || err != nil {
			t.Fatalf("%s: Observe = %d bytes, %v; want an observation", name, len(data), err)
		}
		for i := range 3 {
			g.must(e.ReceiveObservation(start(), g.Encode(g.observation(i+1, text(i+1)))))
		}
		var due []price.Pair
		for _, data := range step(t, e, start()).Reports {
			for _, pair := range decode(t, data, new(wire.Report)).GetPairs() {
				due = append(due, price.Pair(pair))
			}
		}
		if fmt.Sprint(due) != c.due {
			t.Errorf("%s: proposes %s, want %s", name, due, c.due)
		}
		if again := e.ToObserve(consensus.Attempt{Round: round, Number: 1}); fmt.Sprint(again) != c.again {
			t.Errorf("%s: observes %s again, want %s", name, again, c.again)
		}
		if next := e.ToObserve(consensus.Attempt{Round: round + 60}); len(next) != 2 {
			t.Errorf("%s: the next round observes %s, want both pairs", name, next)
		}
	}
}

// What a node observed while its clock was ahead must not affect the attempt when it really starts.
func TestAttemptRestartsAfterClockIsSetBack(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{stage, 31 * time.Second, 50 * time.Second} {
		g := quietGroup(t)
		e := g.engine(0)
		g.certify(e, time.Minute, basePrices)
		g.observe(e, start(), 1, 2, 3) // nothing moved
		step(t, e, start().Add(ahead))
		step(t, e, start().Add(-time.Hour))
		if again := e.ToObserve(first()); len(again) != 2 {
			t.Errorf("clock %v ahead: ToObserve = %s, want both pairs", ahead, again)
		}
		for i, key := range g.keys[1:] {
			o := g.Observation(key, first(), start(), "ETH-USD 3100\n")
			if err := e.ReceiveObservation(start(), g.Encode(o)); err != nil {
				t.Errorf("clock %v ahead: observation of member %d: %v, want it accepted", ahead, i+1, err)
			}
		}
		data, err := e.Observe(start(), start(), first(), quotes(t, "ETH-USD 3100\n"))
		if s := step(t, e, start()); data == nil || err != nil || len(s.Reports) != 1 {
			t.Errorf("clock %v ahead: Observe = %d bytes, %v, then %d reports; want an observation and 1 report",
				ahead, len(data), err, len(s.Reports))
		}
	}
}

// Certificates from when the clock was ahead must not make every round due after it is set back.
func TestFutureCertificateDoesNotKeepPricesDue(t *testing.T) {
	t.Parallel()
	g := quietGroup(t)
	e := g.engine(0)
	g.certify(e, -24*time.Hour, basePrices)
	step(t, e, start())
	g.certify(e, time.Minute, basePrices)
	g.observe(e, start(), 1, 2, 3)
	if s := step(t, e, start()); len(s.Reports) > 0 {
		t.Errorf("got %d reports, want 0 because no price has moved", len(s.Reports))
	}
}

// An attempt in which nothing moved records its quiet pairs when it ends. A move in the next round doesn't change
// that record.
func TestQuietPairsAreRecordedWhenAttemptEnds(t *testing.T) {
	t.Parallel()
	g := quietGroup(t)
	e := g.engine(0)
	g.certify(e, time.Minute, "BTC-USD 90100\nETH-USD 3000\n")
	g.observe(e, start(), 1, 2, 3)
	if s := step(t, e, start().Add(time.Second)); len(s.Reports) > 0 || len(e.Attempts()[0].Quiet) > 0 {
		t.Errorf("before the attempt ends: got %d reports and quiet pairs %v, want none",
			len(s.Reports), e.Attempts()[0].Quiet)
	}
	end := start().Add(30 * time.Second)
	if s := step(t, e, end.Add(-1)); !s.Next.Equal(end) {
		t.Errorf("next step at %v, want the end of the attempt", s.Next)
	}
	if s := step(t, e, end); !s.Next.After(end.Add(skew)) || len(e.Attempts()[0].Quiet) != 2 {
		t.Errorf("next step at %v with quiet pairs %v, want after %v with 2 pairs",
			s.Next, e.Attempts()[0].Quiet, end.Add(skew))
	}
	g.certify(e, -time.Minute, "BTC-USD 99000\nETH-USD 3300\n")
	s := step(t, e, end.Add(skew+time.Millisecond))
	if len(s.Ended) != 1 {
		t.Fatalf("%d attempts ended, want 1", len(s.Ended))
	}
	q := s.Ended[0].Quiet[0]
	if q.Pair != "BTC-USD" || !q.Quorum || q.Price.String() != "90000" || q.Last.Price.String() != "90100" || q.Last.Round != round-60 {
		t.Errorf("got %+v, want BTC-USD with a quorum at 90000, and 90100 in the previous round", q)
	}
}

// A correct price is always safe to sign, whether or not this node considers it due.
func TestNodeCosignsPricesThatAreNotDue(t *testing.T) {
	t.Parallel()
	g := quietGroup(t)
	e := g.engine(1)
	g.certify(e, time.Minute, basePrices)
	g.observe(e, start(), 0, 2, 3)
	r := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2, 3), g.keys[0])
	g.must(e.ReceiveReport(start(), g.Encode(r)))
	if s := step(t, e, start()); len(s.Attestations) != 1 {
		t.Errorf("%d attestations, want 1", len(s.Attestations))
	}
}

// A pair's own threshold replaces the network's in both directions, and doesn't affect other pairs.
func TestPairThresholdOverridesNetworkThreshold(t *testing.T) {
	t.Parallel()
	for threshold, c := range map[uint64]struct{ seen, due string }{
		0:      {"BTC-USD 90000\nETH-USD 3000\n", "[ETH-USD]"},
		1_000:  {"BTC-USD 90200\nETH-USD 3004\n", "[ETH-USD]"},
		20_000: {"BTC-USD 91000\nETH-USD 3050\n", "[BTC-USD]"},
	} {
		g := quietGroup(t)
		g.policy.Thresholds = map[price.Pair]uint64{"ETH-USD": threshold}
		e := g.engine(0)
		g.certify(e, time.Minute, "BTC-USD 90000\nETH-USD 3000\n")
		if _, err := e.Observe(start(), start(), first(), quotes(t, c.seen)); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			g.must(e.ReceiveObservation(start(), g.Encode(g.observation(i+1, c.seen))))
		}
		reports := step(t, e, start()).Reports
		if len(reports) != 1 {
			t.Fatalf("got %d reports, want 1", len(reports))
		}
		if due := fmt.Sprint(decode(t, reports[0], new(wire.Report)).GetPairs()); due != c.due {
			t.Errorf("at %d ppm for ETH-USD, %s is due, want %s", threshold, due, c.due)
		}
	}
}

// A contract that has revoked a key rejects the certificates that needed its signature, so consumers would otherwise
// have no price until the heartbeat.
func TestQuietPairIsDueOnceAfterARosterChange(t *testing.T) {
	t.Parallel()
	for before, want := range map[time.Duration]int{10 * time.Minute: 1, time.Minute: 0} {
		g := newGroup(t, 5, 3)
		g.policy.DeviationThreshold, g.policy.Heartbeat = 5_000, time.Hour
		g.policy.Dated = g.datedRoster(map[int]string{4: "until=" + date(-5*time.Minute)})
		g.keys = g.keys[:4]
		e := g.engine(0)
		g.certify(e, before, "BTC-USD 90000\nETH-USD 3000\n")
		_, err := e.Observe(start(), start(), first(), quotes(t, "ETH-USD 3000\n"))
		g.must(err)
		for i := range 3 {
			g.must(e.ReceiveObservation(start(), g.Encode(g.observation(i+1, "ETH-USD 3000\n"))))
		}
		if got := len(step(t, e, start().Add(5*time.Second)).Reports); got != want {
			t.Errorf("a certificate from %s ago: got %d reports, want %d", before, got, want)
		}
	}
}
