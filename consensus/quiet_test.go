package consensus_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// certify lets an engine take a certificate of a round that began so long before the present one, as from a peer.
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
	g.take(err)
	e.Certified(c)
}

// quietGroup has four members with a quorum of three, a threshold of 0.5 % and pairs that stay quiet for an
// hour.
func quietGroup(t *testing.T) group {
	t.Helper()
	g := newGroup(t, 4, 3)
	g.policy.DeviationThreshold, g.policy.Heartbeat = 5_000, time.Hour
	return g
}

// TestDue: a proposer leaves out what did not move, and no later attempt observes it.
func TestDue(t *testing.T) {
	t.Parallel()
	const last = "BTC-USD 90000\nETH-USD 3000\n"
	for name, c := range map[string]struct {
		before time.Duration // age of the newest certificate; 0: there is none
		seen   [4]string     // ETH-USD, by member; BTC-USD does not move
		due    string        // of both pairs
		again  string        // what the next attempt observes if nobody proposed
	}{
		"no certificate":           {0, [4]string{"3000", "3000", "3000", "3000"}, "[BTC-USD ETH-USD]", "[BTC-USD ETH-USD]"},
		"no move":                  {time.Minute, [4]string{"3000", "3001", "3000", "3000"}, "[]", "[]"},
		"up to the threshold":      {time.Minute, [4]string{"3015", "3015", "3015", "3015"}, "[]", "[]"},
		"beyond it":                {time.Minute, [4]string{"3015.01", "3015.01", "3015.01", "3015.01"}, "[ETH-USD]", "[ETH-USD]"},
		"down to it":               {time.Minute, [4]string{"2985", "2985", "2985", "2985"}, "[]", "[]"},
		"beyond it, down":          {time.Minute, [4]string{"2984.99", "2984.99", "2984.99", "2984.99"}, "[ETH-USD]", "[ETH-USD]"},
		"quiet for nearly an hour": {59 * time.Minute, [4]string{"3000", "3000", "3000", "3000"}, "[]", "[]"},
		"quiet for an hour": {
			time.Hour, [4]string{"3000", "3000", "3000", "3000"}, "[BTC-USD ETH-USD]", "[BTC-USD ETH-USD]",
		},
		"of a clock that was set back": {-24 * time.Hour, [4]string{"3000", "3000", "3000", "3000"}, "[BTC-USD ETH-USD]", "[BTC-USD ETH-USD]"},
		"a liar says that it moved":    {time.Minute, [4]string{"3000", "3000", "3000", "3029"}, "[]", "[]"},
		"a liar says that it did not": {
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
			g.certify(e, 3*time.Hour, "BTC-USD 2\nETH-USD 2\n") // an old one that comes late changes nothing
		}
		text := func(i int) string {
			if c.seen[i] == "" {
				return "BTC-USD 90000\n"
			}
			return "BTC-USD 90000\nETH-USD " + c.seen[i] + "\n"
		}
		data, err := e.Observe(start(), start(), first(), quotes(t, text(0)))
		if data == nil || err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			g.take(e.ReceiveObservation(start(), g.Encode(g.observation(i+1, text(i+1)))))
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

// TestClockSetBack: what a node saw while its clock was ahead says nothing of an attempt that begins later.
func TestClockSetBack(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{stage, 31 * time.Second, 50 * time.Second} {
		g := quietGroup(t)
		e := g.engine(0)
		g.certify(e, time.Minute, usual)
		g.observe(e, start(), 1, 2, 3) // nothing moved
		step(t, e, start().Add(ahead))
		step(t, e, start().Add(-time.Hour))
		if again := e.ToObserve(first()); len(again) != 2 {
			t.Errorf("%v later: observes only %s", ahead, again)
		}
		for i, key := range g.keys[1:] {
			o := g.Observation(key, first(), start(), "ETH-USD 3100\n")
			if err := e.ReceiveObservation(start(), g.Encode(o)); err != nil {
				t.Errorf("%v later: observation of member %d: %v", ahead, i+1, err)
			}
		}
		data, err := e.Observe(start(), start(), first(), quotes(t, "ETH-USD 3100\n"))
		if s := step(t, e, start()); data == nil || err != nil || len(s.Reports) != 1 {
			t.Errorf("%v later: %d bytes, %v, %d reports of the new price", ahead, len(data), err, len(s.Reports))
		}
	}
}

// TestLastSetBack: certificates of a clock that was ahead do not make each round due after it was set back.
func TestLastSetBack(t *testing.T) {
	t.Parallel()
	g := quietGroup(t)
	e := g.engine(0)
	g.certify(e, -24*time.Hour, usual)
	step(t, e, start())
	g.certify(e, time.Minute, usual)
	g.observe(e, start(), 1, 2, 3)
	if s := step(t, e, start()); len(s.Reports) > 0 {
		t.Error("a report, although nothing moved since the last round")
	}
}

// TestQuiet: the state of an attempt in which nothing moved does not change when the price moves in the next one.
func TestQuiet(t *testing.T) {
	t.Parallel()
	g := quietGroup(t)
	e := g.engine(0)
	g.certify(e, time.Minute, "BTC-USD 90100\nETH-USD 3000\n")
	g.observe(e, start(), 1, 2, 3)
	if s := step(t, e, start().Add(time.Second)); len(s.Reports) > 0 || len(e.Attempts()[0].Quiet) > 0 {
		t.Errorf("%d reports, %v before the attempt is over", len(s.Reports), e.Attempts()[0].Quiet)
	}
	end := start().Add(30 * time.Second)
	if s := step(t, e, end.Add(-1)); !s.Next.Equal(end) {
		t.Errorf("next step at %v, want the end of the attempt", s.Next)
	}
	if s := step(t, e, end); !s.Next.After(end.Add(skew)) || len(e.Attempts()[0].Quiet) != 2 {
		t.Errorf("next step at %v, then %v", s.Next, e.Attempts()[0].Quiet)
	}
	g.certify(e, -time.Minute, "BTC-USD 99000\nETH-USD 3300\n")
	s := step(t, e, end.Add(skew+time.Millisecond))
	if len(s.Ended) != 1 {
		t.Fatalf("%d attempts ended", len(s.Ended))
	}
	q := s.Ended[0].Quiet[0]
	if q.Pair != "BTC-USD" || !q.Quorum || q.Price.String() != "90000" || q.Last.Price.String() != "90100" || q.Last.Round != round-60 {
		t.Errorf("%+v", q)
	}
}

// TestCosignNotDue: a true price may always be signed, whether or not it is due for this node.
func TestCosignNotDue(t *testing.T) {
	t.Parallel()
	g := quietGroup(t)
	e := g.engine(1)
	g.certify(e, time.Minute, usual)
	g.observe(e, start(), 0, 2, 3)
	r := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2, 3), g.keys[0])
	g.take(e.ReceiveReport(start(), g.Encode(r)))
	if s := step(t, e, start()); len(s.Attestations) != 1 {
		t.Errorf("%d attestations, want 1", len(s.Attestations))
	}
}

// A pair's own threshold replaces the network's in both directions, and doesn't affect other pairs.
func TestThresholdPerPair(t *testing.T) {
	t.Parallel()
	for threshold, c := range map[uint64]struct{ seen, due string }{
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
			g.take(e.ReceiveObservation(start(), g.Encode(g.observation(i+1, c.seen))))
		}
		reports := step(t, e, start()).Reports
		if len(reports) != 1 {
			t.Fatalf("%d reports", len(reports))
		}
		if due := fmt.Sprint(decode(t, reports[0], new(wire.Report)).GetPairs()); due != c.due {
			t.Errorf("at %d ppm for ETH-USD, %s is due, want %s", threshold, due, c.due)
		}
	}
}
