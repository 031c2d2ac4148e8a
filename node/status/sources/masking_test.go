package sources_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/message"
)

// moving returns a quote whose three sources agree on a price that changes every round. own replaces the first
// source's response, unless it is empty, and "u" means that the source doesn't list the pair.
func (f *fetcher) moving(t *testing.T, pair price.Pair, own string) price.Quote {
	t.Helper()
	p := fmt.Sprint(3000 + f.rounds)
	q := quoteOf(t, pair, fmt.Sprintf("%s %s %s", cmp.Or(strings.Replace(own, "u", "-", 1), p), p, p))
	if own == "u" {
		q.Sources[0].Err = price.ErrNoSuchPair
	}
	q.Price = q.Sources[1].Price
	return q
}

func TestLastingProblemOfOnePairDoesNotHideAnother(t *testing.T) {
	t.Parallel()
	states := map[string]string{
		"u": "no longer lists %s", "-": "no price for %s: status 503", "3300": "%s is …away", "2995": "frozen…%s",
	}
	for earlier, wantEarlier := range states {
		for later, wantLater := range states {
			f := fetcher{tracker: newTracker(btc, eth, "SOL-USD")}
			for _, own := range [][2]string{{"", ""}, {earlier, ""}, {earlier, later}} {
				f.repeat(8, func() []price.Quote {
					return []price.Quote{f.moving(t, btc, own[0]), f.moving(t, eth, own[1]), f.moving(t, "SOL-USD", "")}
				})
			}
			wantLater := fmt.Sprintf(strings.Replace(wantLater, "lists ", "lists …", 1), eth)
			got := f.check()
			if !message.Mentions(got.Detail, fmt.Sprintf(wantEarlier, btc)) || !message.Mentions(got.Detail, wantLater) ||
				strings.Contains(got.Detail, "2 sources") {
				t.Errorf("%q, then %q: got %q, want one source with both problems", earlier, later, got.Detail)
			}
		}
	}
}

// A market often stops trading some time before it is delisted.
func TestDelistingIsNotAFaultOfTheSource(t *testing.T) {
	t.Parallel()
	f := fetcher{tracker: newTracker(btc, eth)}
	fetch := func(ofBTC, ofETH string) health.Check {
		f.repeat(8, func() []price.Quote { return []price.Quote{f.moving(t, btc, ofBTC), f.moving(t, eth, ofETH)} })
		return f.check()
	}
	fetch("2995", "")
	got := fetch("u", "")
	if got.State != health.Warning || got.Detail != "source0 no longer lists BTC-USD" || strings.Contains(got.Remedy, "replace") {
		t.Errorf("got %+v, want a warning about the delisting alone, and no advice to replace the source", got)
	}
	if s := f.States()[0]; s.Rounds != 0 || s.Frozen != "" {
		t.Errorf("got %+v, want no bad rounds and nothing frozen", s)
	}
	if got := f.States()[0].Delisted.Rounds; got != 8 { // source_bad_rounds includes them
		t.Errorf("got a delisting of %d rounds, want 8", got)
	}
	f.repeat(1, func() []price.Quote { return []price.Quote{f.moving(t, btc, "-"), f.moving(t, eth, "")} })
	if got := f.check(); got.Detail != "source0 no longer lists BTC-USD" {
		t.Errorf("after one failed request: got %+v, want the delisting still", got)
	}
	if got := fetch("-", ""); !message.Mentions(got.Detail, "failing…BTC-USD…503") || strings.Contains(got.Detail, "no longer") {
		t.Errorf("listed again but failing: got %+v, want the failure alone", got)
	}
	if got := fetch("u", "u"); !strings.Contains(got.Remedy, "replace source0") || strings.Contains(got.Remedy, "other pairs") {
		t.Errorf("all pairs delisted: got %+v, want only the advice to replace the source", got)
	}
	if got := fetch("", ""); got.State != health.OK {
		t.Errorf("listed again: got %+v, want ok", got)
	}
}

func TestSourceThatAlternatesBetweenUnlistedAndWrongIsReported(t *testing.T) {
	t.Parallel()
	f := fetcher{tracker: newTracker(btc, eth)}
	for _, own := range []string{"", "3300", "u", "3300", "u", "3300"} {
		f.repeat(1, func() []price.Quote { return []price.Quote{f.moving(t, btc, own), f.moving(t, eth, "")} })
	}
	if got := f.check(); !message.Mentions(got.Detail, "source0…outlier for 5 rounds") {
		t.Errorf("got %+v, want source0 as an outlier for 5 rounds", got)
	}
}

func TestClosedMarketDoesNotHideASourceThatIsDown(t *testing.T) {
	t.Parallel()
	f := fetcher{tracker: newTracker(btc, eth)}
	f.repeat(3, func() []price.Quote {
		closed := quoteOf(t, btc, "- -")
		closed.Err, closed.Sources[1].Err = price.ErrHalted, price.ErrHalted
		return []price.Quote{closed, f.moving(t, eth, "-")}
	})
	if got := f.check(); !message.Mentions(got.Detail, "source0…failing…3 rounds…503") {
		t.Errorf("got %+v, want source0 failing for 3 rounds", got)
	}
}
