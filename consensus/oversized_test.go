package consensus_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/wire"
)

// extraPairs returns prices for n pairs that the group isn't configured with. They sort after the group's pairs.
func extraPairs(n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "P%05d-USD 1234.567\n", i)
	}
	return text.String()
}

// A proposer omits oversized observations, unless that would cost the report a pair.
func TestProposerOmitsOversizedObservations(t *testing.T) {
	t.Parallel()
	long, longer := basePrices+extraPairs(700), basePrices+extraPairs(1400)
	for name, c := range map[string]struct {
		seen []string // prices by member; the first member proposes
		want []int    // members whose observations are in the report
	}{
		"one member":               {[]string{basePrices, longer, basePrices, basePrices}, []int{0, 2, 3}},
		"a few pairs more":         {[]string{basePrices, basePrices + extraPairs(57), basePrices, basePrices}, []int{0, 1, 2, 3}},
		"just too many":            {[]string{basePrices, basePrices + extraPairs(58), basePrices, basePrices}, []int{0, 2, 3}},
		"two members":              {[]string{basePrices, long, longer, basePrices, basePrices}, []int{0, 3, 4}},
		"half have new pairs":      {[]string{basePrices, long, longer, basePrices}, []int{0, 1, 3}},
		"the other half":           {[]string{basePrices, longer, long, basePrices}, []int{0, 2, 3}},
		"all others have new ones": {[]string{basePrices, long, long, longer}, []int{0, 1, 2}},
		"another misses a pair":    {[]string{basePrices, longer, basePrices, "ETH-USD 3000\n"}, []int{0, 1, 2, 3}},
		"another is far off":       {[]string{basePrices, longer, basePrices, "BTC-USD 1\nETH-USD 1\n"}, []int{0, 1, 2, 3}},
		"only the longer helps":    {[]string{basePrices, extraPairs(700), longer, basePrices}, []int{0, 2, 3}},
		"the proposer's own":       {[]string{longer, basePrices, basePrices, basePrices}, []int{0, 1, 2, 3}},
	} {
		g := newGroup(t, len(c.seen), 3)
		e := g.engine(0)
		for i, prices := range c.seen {
			g.must(e.ReceiveObservation(start(), g.Encode(g.observation(i, prices))))
		}
		reports := step(t, e, start()).Reports
		if len(reports) != 1 {
			t.Fatalf("%s: got %d reports, want 1", name, len(reports))
		}
		g.must(g.engine(1).ReceiveReport(start(), reports[0]))
		m := decode(t, reports[0], new(wire.Report))
		var got []int
		for i, key := range g.keys {
			address := key.Address()
			if slices.ContainsFunc(m.GetObservations(), func(o *wire.Observation) bool {
				return bytes.Equal(o.GetObserver(), address[:])
			}) {
				got = append(got, i)
			}
		}
		t.Logf("%s: %d bytes", name, len(reports[0]))
		if !slices.Equal(got, c.want) || len(m.GetPairs()) != 2 {
			t.Errorf("%s: got pairs %s observed by members %d, want both pairs by members %d",
				name, m.GetPairs(), got, c.want)
		}
	}
}

// An oversized observation is still gossiped on its own, and released versions include it in their reports. Its
// observer keeps its turn, as it does with those versions.
func TestOversizedObservationIsHeld(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(1)
	data := g.Encode(g.observation(0, basePrices+extraPairs(1400)))
	g.must(e.ReceiveObservation(start(), data))
	g.observe(e, start(), 2, 3)
	if size := e.ReportSize(); size < len(data) {
		t.Errorf("ReportSize = %d, want at least the observation's %d bytes", size, len(data))
	}
	if s := step(t, e, start()); !s.Next.Equal(start().Add(4 * stage)) {
		t.Errorf("next step after %v, want the second turn", s.Next.Sub(start()))
	}
}
