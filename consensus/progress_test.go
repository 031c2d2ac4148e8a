package consensus_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

func TestAttemptIsUnfinishedUntilNoCertificateCanFollow(t *testing.T) {
	t.Parallel()
	const disagrees = "BTC-USD 1\nETH-USD 1\n"
	for name, c := range map[string]struct {
		others               []string // the prices of members 1, 2 and so on
		quiet                bool
		certified            []string
		unfinished, expected bool
	}{
		"no quorum":                 {others: []string{basePrices}, unfinished: true, expected: true},
		"a quorum":                  {others: []string{basePrices, basePrices}, unfinished: true, expected: true},
		"support may be on its way": {others: []string{basePrices, disagrees}, unfinished: true, expected: true},
		"no support":                {others: []string{basePrices, disagrees, disagrees}, unfinished: true},
		"nothing is due":            {others: []string{basePrices, basePrices}, quiet: true, unfinished: true},
		"certified":                 {others: []string{basePrices, basePrices}, certified: []string{"BTC-USD", "ETH-USD"}},
		"one pair is still due": {
			others: []string{basePrices, basePrices}, certified: []string{"BTC-USD"}, unfinished: true, expected: true,
		},
		"the other pair is quiet": {
			others: []string{basePrices, basePrices}, quiet: true, certified: []string{"BTC-USD"},
		},
	} {
		g := quietGroup(t)
		e := g.engine(0)
		if c.quiet {
			g.certify(e, time.Minute, basePrices)
		}
		g.observe(e, start())
		for i, prices := range c.others {
			g.must(e.ReceiveObservation(start(), g.Encode(g.observation(i+1, prices))))
		}
		if c.certified != nil {
			report := g.Report(c.certified, g.observations(1, 2, 3), g.keys[1])
			g.must(e.ReceiveReport(start(), g.Encode(report)))
			for _, key := range g.keys[2:] {
				g.must(e.ReceiveAttestation(start(), g.Encode(g.Attestation(key, g.Root(report)))))
			}
		}
		if got, unfinished := e.Unfinished(start()); unfinished != c.unfinished || got.Expected != c.expected {
			t.Errorf("%s: unfinished = %t, expected = %t; want %t, %t", name, unfinished, got.Expected, c.unfinished, c.expected)
		}
		if got, unfinished := e.Unfinished(start()); unfinished && got.Proposed != (c.certified != nil) {
			t.Errorf("%s: Proposed = %t, want true only after a report", name, got.Proposed)
		}
		if _, unfinished := e.Unfinished(start().Add(consensus.AttemptLength)); unfinished {
			t.Errorf("%s: the attempt is unfinished after its end", name)
		}
	}
}

// A node whose clock is behind gets messages before the attempt begins.
func TestProgressHasArrivalTimes(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(0)
	early, late := start().Add(-time.Second), start().Add(time.Second)
	g.receiveObservations(e, early, 1, 2, 3)
	g.observe(e, late)
	want := consensus.Progress{Attempt: first(), Observed: late, Quorum: early, Expected: true}
	if got, _ := e.Unfinished(early); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
