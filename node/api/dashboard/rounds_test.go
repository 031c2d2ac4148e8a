package dashboard_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// newestRound is the address of a fake node's newest round.
const newestRound = "/?round=2026-01-02T12:00:00Z"

func TestEveryRoundHasAnAddress(t *testing.T) {
	t.Parallel()
	broken, missed, restarted := healthy(t, 4, 1), unhealthy(t, 4), healthy(t, 4, 2)
	broken.err, broken.rounds = errors.New("secret host"), nil
	unsigned := unhealthy(t, 4)
	unsigned.rows = unsigned.rows[4:]
	restarted.policy.Pairs, restarted.rounds = restarted.policy.Pairs[1:], nil
	for name, test := range map[string]struct {
		node   *fake
		query  string
		status int
		want   string // with … for any text
	}{
		"in memory": {
			healthy(t, 4, 1), "pair=BTC-USD&round=1767355200", 200,
			"BTC-USD round 2026-01-02 12:00:00Z signed 93,420.57 4 observed, 3 signed Verify this price…" +
				"Previous round Observations…140 ms…98,000.50 outlier…no answer within 500 ms",
		},
		"within a round":        {healthy(t, 4, 1), "round=2026-01-02T11:53:00Z", 200, "round 2026-01-02 11:50:00Z signed…Next round…140 ms"},
		"only in the database":  {healthy(t, 4, 1), "round=2025-12-28T00:00:00Z", 200, "2025-12-28 00:00:00Z signed…Verify this price…doesn't have the individual"},
		"signed by others only": {missed, "round=1767355200", 200, "signed 93,420.57"},
		"pair no longer signed": {restarted, "pair=BTC-USD&round=1767355200", 200, "signed 93,420.57"},
		"no price":              {unsigned, "round=1767355200", 200, "no price 2 of 4 observations agree…attempt 1, 12:00:30Z"},
		"unchanged":             {quiet(t), "round=1767355200", 200, "unchanged within 0.5%…Open the round that signed that price"},
		"unknown":               {healthy(t, 4, 1), "round=2020-01-01", 404, "no record of this round…Next round"},
		"malformed":             {healthy(t, 4, 1), "round=soon", 400, "Invalid round"},
		"malformed pair":        {healthy(t, 4, 1), "round=1767355200&pair=x", 404, "x is not signed here"},
		"database down":         {broken, "round=1767355200", 503, "Database unavailable"},
	} {
		w := get(t, site(test.node), "/?"+test.query)
		text := words(w.Body.String())
		want := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(test.want), "…", ".*"))
		if w.Code != test.status || !want.MatchString(text) || strings.Contains(text, "secret") {
			t.Errorf("%s: got status %d and\n%s\nwant %d, no internal error and %q", name, w.Code, text, test.status, test.want)
		}
	}
}

func TestRecentRoundNeedsNoDatabase(t *testing.T) {
	t.Parallel()
	f := healthy(t, 4, 1)
	page(t, f, newestRound)
	if f.listed != 0 {
		t.Errorf("the database was queried %d times, want 0", f.listed)
	}
}

// Before a node started, rounds may have been longer or unchanged, so the list must not fill up with them.
func TestOnlyRoundsSinceTheStartCountAsMissed(t *testing.T) {
	t.Parallel()
	for startedIn, want := range map[int]string{9: "4 missed, 0 unknown", 0: "0 missed, 1 unknown"} {
		f := healthy(t, 4, 1)
		self := slices.IndexFunc(f.network.Members, func(m members.Member) bool { return m.Address == f.network.Self })
		f.network.Members[self].Started = f.rounds[startedIn].RoundTime
		f.rounds = slices.Delete(f.rounds, 1, 5)
		text := page(t, f, "/")
		got := fmt.Sprintf("%d missed, %d unknown", strings.Count(text, "missed the round"), strings.Count(text, "before this node started"))
		if got != want {
			t.Errorf("started %d rounds ago: got %s, want %s", startedIn, got, want)
		}
	}
}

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

func TestRunNamesItsFaultsAndLinksToEveryRound(t *testing.T) {
	t.Parallel()
	html := between(page(t, withOutlier(t, 4), "/"), `id="rounds"`, "</section>")
	for _, want := range []string{"4 observed, 3 signed op4 outlier signed", "Show 9 earlier rounds, also marked “signed”"} {
		if got := words(html); !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
	if got := strings.Count(html, `href="?pair=BTC-USD&amp;round=`); got != 10 {
		t.Errorf("got %d links to rounds, want 10", got)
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
		table := between(page(t, test.node, newestRound), `id="attempts"`, "</table>")
		if got := strings.Count(table, "not needed"); got != test.want {
			t.Errorf(`%s: got "not needed" %d times, want %d`, name, got, test.want)
		}
	}
}
