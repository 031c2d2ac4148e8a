package dashboard_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/node/status/history"
)

func TestIdenticalRoundsCollapse(t *testing.T) {
	t.Parallel()
	pending, outlier, absent, reasons := healthy(t, 4, 1), healthy(t, 4, 1), healthy(t, 4, 1), unhealthy(t, 4)
	pending.rounds[0].Prices[0].State = history.Certified
	outlier.rounds[4].Attempts[0].Observations[0].Prices[0].Price = parse(t, "99000")
	absent.rounds[0].Attempts[0].Observations[0].Prices = nil
	absent.rounds[1].Attempts[0].Observations[1].Prices = nil
	reasons.rounds[0].Prices[0].Reason = "another reason"
	for name, test := range map[string]struct {
		node *fake
		want []int // the length of each run
	}{
		"healthy":            {healthy(t, 4, 1), []int{10}},
		"not stored yet":     {pending, []int{10}},
		"constant outlier":   {withOutlier(t, 4), []int{10}},
		"one outlier":        {outlier, []int{4, 1, 5}},
		"other participants": {absent, []int{1, 1, 8}},
		"unchanged":          {quiet(t), []int{3, 1, 6}},
		"other reason":       {reasons, []int{1, 3, 6}},
	} {
		var got []int
		for _, match := range regexp.MustCompile(`class="round( repeat)?"`).FindAllStringSubmatch(page(t, test.node, "/"), -1) {
			if match[1] == "" {
				got = append(got, 0)
			}
			got[len(got)-1]++
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got runs of %v, want %v", name, got, test.want)
		}
	}
}

func TestRunNamesItsFaultsAndKeepsEveryProof(t *testing.T) {
	t.Parallel()
	html := between(page(t, withOutlier(t, 4), "/"), `id="rounds"`, "</section>")
	for _, want := range []string{"4 observed, 3 signed op4 outlier signed", "and 9 more rounds like this since 10:30:00Z"} {
		if got := words(html); !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
	if got := strings.Count(html, `href="?price=`); got != 10 {
		t.Errorf("got %d proof links, want 10", got)
	}
}

func TestRoundExcusesOnlyHonestNonSigners(t *testing.T) {
	t.Parallel()
	outliers, failed := healthy(t, 4, 1), healthy(t, 4, 1)
	for _, o := range outliers.rounds[0].Attempts[0].Observations {
		o.Prices[0].Price = parse(t, "99000")
	}
	failed.rounds[0].Prices[0] = history.Price{Pair: "BTC-USD", State: history.Missing}
	for name, test := range map[string]struct {
		node *fake
		want int
	}{"healthy": {healthy(t, 4, 1), 1}, "outliers": {outliers, 0}, "no quorum": {failed, 0}} {
		table := between(page(t, test.node, "/"), `<details class="round"`, "</table>")
		if got := strings.Count(table, "not needed"); got != test.want {
			t.Errorf(`%s: got "not needed" %d times, want %d`, name, got, test.want)
		}
	}
}
