package price_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
)

func TestMeanIsWeightedAndDoesNotOverflow(t *testing.T) {
	t.Parallel()
	var mean, other price.Mean
	if got := mean.Price(12); !got.IsZero() {
		t.Errorf("the mean of no prices = %s, want zero", got)
	}
	mean.Add(parse(t, "1"), 1)
	other.Add(parse(t, "2"), 2)
	mean.Merge(other)
	if got := mean.Price(5).String(); got != "1.6667" {
		t.Errorf("mean = %s, want 1.6667", got)
	}
	largest := parse(t, strings.Repeat("9", 20)+"."+strings.Repeat("9", 18))
	var large price.Mean
	large.Add(largest, 1<<63)
	if got := large.Price(38); got != largest {
		t.Errorf("the mean of the largest price = %s, want %s", got, largest)
	}
}

func TestPercentChangeRoundsToTheGivenDecimals(t *testing.T) {
	t.Parallel()
	for to, want := range map[string]string{
		"200": "0.00", "199.999": "0.00", "199.99": "-0.01", "200.01": "0.01", "1": "-99.50", "600": "200.00",
	} {
		if got := parse(t, "200").PercentChange(parse(t, to), 2); got != want {
			t.Errorf("from 200 to %s: %q, want %q", to, got, want)
		}
	}
	if got := (price.Price{}).PercentChange(parse(t, "1"), 2); got != "" {
		t.Errorf("the change from the zero Price = %q, want an empty string", got)
	}
}

func TestFixedPadsAndRoundsToTheGivenDecimals(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"12": "12.00", "0.5": "0.50", "1.25": "1.25", "1.125": "1.13"} {
		if got := parse(t, text).Fixed(2); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
