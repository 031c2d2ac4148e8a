package sources_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
)

// fetcher feeds a tracker with rounds that are ten minutes apart.
type fetcher struct {
	tracker
	rounds int
}

func (f *fetcher) repeat(rounds int, quotes func() []price.Quote) {
	for range rounds {
		f.rounds++
		f.Fetched(consensus.Attempt{Round: first + 600*consensus.Round(f.rounds)}, quotes())
	}
}

func (f *fetcher) check() health.Check {
	policy := consensus.Policy{MaxDeviation: 10_000}
	return health.JudgeOne("sources", health.Snapshot{Policy: policy, Sources: f.States(), Thin: f.Thin()})
}

// BTC-USD is signed, and the leg of ETH-USD has the same symbols, as a coin and a national currency can. An overloaded
// node fetches the two pairs in turn.
func TestLegIsCheckedApartFromItsSignedPair(t *testing.T) {
	t.Parallel()
	const name = "BTC-USD in conversions from BTC"
	for _, c := range []struct {
		signed, leg     string
		isThin, legThin bool
		want            string
	}{
		{signed: "9 9 9", leg: "9 9"},
		{signed: "9 x 9", leg: "9 x", want: "source0 is the only source with a price for " + name},
		{signed: "9 x", leg: "9 x", want: "source0 is the only source with a price for BTC-USD"},
		{signed: "9 9 9 9", leg: "9 9 9", legThin: true, want: "too few sources to keep pricing " + name + " through a crash"},
		{signed: "9 9 9", leg: "9 9 9", isThin: true, legThin: true, want: "too few sources to keep pricing BTC-USD through a crash"},
	} {
		signed, leg, token := quoteOf(t, btc, c.signed), quoteOf(t, btc, c.leg), quoteOf(t, eth, "9")
		signed.Price, signed.Thin = signed.Sources[0].Price, c.isThin
		leg.Price, leg.Thin = signed.Price, c.legThin
		token.Sources[0].Source = "rate"
		token.Sources[0].Conversion = &price.Conversion{Pair: "ETH-BTC", Leg: &leg}
		for _, inTurn := range []bool{false, true} {
			f := fetcher{tracker: newTracker(btc, eth)}
			f.repeat(6, func() []price.Quote {
				quotes := []price.Quote{signed, token}
				if inTurn {
					return quotes[f.rounds%2:][:1]
				}
				return quotes
			})
			if got := f.check(); (got.State == health.OK) != (c.want == "") || c.want != "" && got.Heading() != c.want {
				t.Errorf("%+v, in turn = %t: got %q, want %q", c, inTurn, got.Detail, c.want)
			}
			if got := f.States()[1].NotAsked; got > 1 {
				t.Errorf("%+v, in turn = %t: got %d skipped pairs, want at most 1", c, inTurn, got)
			}
		}
	}
}
