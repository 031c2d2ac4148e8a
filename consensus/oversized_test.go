package consensus_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/wire"
)

// foreign returns the prices of n pairs that the group does not have. They sort after its own.
func foreign(n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "P%05d-USD 1234.567\n", i)
	}
	return text.String()
}

// A proposer leaves out oversized observations, but never at the cost of a pair.
func TestOversizedObservations(t *testing.T) {
	t.Parallel()
	long, longer := usual+foreign(700), usual+foreign(1400)
	for name, c := range map[string]struct {
		seen []string // by member; the first one proposes
		want []int    // members whose observations the report has
	}{
		"one member":               {[]string{usual, longer, usual, usual}, []int{0, 2, 3}},
		"a few pairs more":         {[]string{usual, usual + foreign(57), usual, usual}, []int{0, 1, 2, 3}},
		"just too many":            {[]string{usual, usual + foreign(58), usual, usual}, []int{0, 2, 3}},
		"two members":              {[]string{usual, long, longer, usual, usual}, []int{0, 3, 4}},
		"half have new pairs":      {[]string{usual, long, longer, usual}, []int{0, 1, 3}},
		"the other half":           {[]string{usual, longer, long, usual}, []int{0, 2, 3}},
		"all others have new ones": {[]string{usual, long, long, longer}, []int{0, 1, 2}},
		"another lacks a pair":     {[]string{usual, longer, usual, "ETH-USD 3000\n"}, []int{0, 1, 2, 3}},
		"another is far off":       {[]string{usual, longer, usual, "BTC-USD 1\nETH-USD 1\n"}, []int{0, 1, 2, 3}},
		"only the longer helps":    {[]string{usual, foreign(700), longer, usual}, []int{0, 2, 3}},
		"the proposer's own":       {[]string{longer, usual, usual, usual}, []int{0, 1, 2, 3}},
	} {
		g := newGroup(t, len(c.seen), 3)
		e := g.engine(0)
		for i, prices := range c.seen {
			g.take(e.ReceiveObservation(start(), g.Encode(g.observation(i, prices))))
		}
		reports := step(t, e, start()).Reports
		if len(reports) != 1 {
			t.Fatalf("%s: %d reports", name, len(reports))
		}
		g.take(g.engine(1).ReceiveReport(start(), reports[0]))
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
			t.Errorf("%s: %s by the members %d, want both pairs by %d", name, m.GetPairs(), got, c.want)
		}
	}
}

// An oversized observation still travels alone, and in the reports of released nodes. Its observer keeps its
// turn, as it does for those nodes.
func TestOversizedObservationIsHeld(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(1)
	data := g.Encode(g.observation(0, usual+foreign(1400)))
	g.take(e.ReceiveObservation(start(), data))
	g.observe(e, start(), 2, 3)
	if size := e.ReportSize(); size < len(data) {
		t.Errorf("the budget is %d bytes, and peers pass on an observation of %d", size, len(data))
	}
	if s := step(t, e, start()); !s.Next.Equal(start().Add(4 * stage)) {
		t.Errorf("next step after %v, want the second turn", s.Next.Sub(start()))
	}
}
