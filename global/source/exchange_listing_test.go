package source_test

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

func (f format) entry(coin, bid, ask string) string {
	return strings.NewReplacer("COIN", coin, "coin", strings.ToLower(coin), "BID", bid, "ASK", ask).Replace(f.market)
}

func (f format) with(markets ...string) string {
	return strings.Replace(f.body, "MARKETS", strings.Join(markets, ","), 1)
}

// renamed returns the format with other names for the bid and ask, or with an object in place of each.
func (f format) renamed() format {
	market := strings.NewReplacer(`":BID`, `2":BID`, `":ASK`, `2":ASK`, `":[`, `2":[`).Replace(f.market)
	if market == f.market || strings.HasSuffix(f.market, "BID") { // the numbers have no names of their own
		market = strings.NewReplacer("BID", `{"value":BID}`, "ASK", `{"value":ASK}`).Replace(f.market)
	}
	return format{f.body, market}
}

// The outcomes for a pair.
const (
	isPriced   = "priced"
	isUnlisted = "not listed"
	isDown     = "down"
	isEmpty    = "down, with advice about a market without orders"
)

type listingCase struct {
	status     int
	body, want string
}

// casesOfAnyCall returns responses about ETH. The others are healthy markets that accompany it.
func casesOfAnyCall(f format, others ...string) []listingCase {
	with := func(market string) string { return f.with(append([]string{market}, others...)...) }
	cases := []listingCase{
		{200, with(f.entry("ETH", `"2"`, `"2"`)), isPriced},
		{200, with(f.renamed().entry("ETH", `"2"`, `"2"`)), isDown},
		{200, f.with(), isDown},
		{200, `{"error":"maintenance"}`, isDown},
		{200, `[{"error":"maintenance"}]`, isDown},
		{200, `[]`, isDown},
	}
	for nothing, want := range map[string]string{
		`null`: isEmpty, `""`: isEmpty, `0`: isEmpty, `"0"`: isEmpty, `"0.00000000"`: isEmpty,
		`[]`: isDown, `{}`: isDown, `false`: isDown,
	} {
		cases = append(cases, listingCase{200, with(f.entry("ETH", nothing, `"2"`)), want})
		if strings.Contains(f.market, "ASK") {
			cases = append(cases, listingCase{200, with(f.entry("ETH", `"2"`, nothing)), want},
				listingCase{200, with(f.entry("ETH", nothing, nothing)), want})
		}
	}
	if side := regexp.MustCompile(`:\[BID.*?]`); side.MatchString(f.market) {
		for _, nothing := range []string{":[]", ":null"} {
			empty := format{f.body, side.ReplaceAllString(f.market, nothing)}
			cases = append(cases, listingCase{200, with(empty.entry("ETH", "", `"2"`)), isEmpty})
		}
	}
	return cases
}

// casesOfList returns lists of markets without ETH.
func casesOfList(f format) []listingCase {
	other := f.entry("XYZ", `"7"`, `"7"`)
	return []listingCase{
		{200, f.with(other), isUnlisted},
		{200, f.with(f.entry("ABC", "null", "null"), other), isUnlisted},
		{500, f.with(other), isDown},
		{200, f.with(f.renamed().entry("XYZ", `"7"`, `"7"`)), isDown},
		{200, f.with(f.entry("X Y", `"7"`, `"7"`)), isDown}, // the names have another form
	}
}

func TestOneRuleDecidesWhetherAPairIsListed(t *testing.T) {
	t.Parallel()
	for _, e := range source.Exchanges() {
		d, ok := dialects[e.Name]
		if !ok || (d.all == format{}) != (e.All == source.Call{}) {
			t.Fatalf("dialects must describe each call of %s", e.Name)
		}
		t.Run(e.Name+" single", func(t *testing.T) {
			t.Parallel()
			cases := append(casesOfAnyCall(cmp.Or(d.one, d.all)),
				listingCase{d.status, d.unknown, isUnlisted},
				listingCase{403, d.unknown, isDown}, listingCase{429, d.unknown, isDown}, listingCase{503, d.unknown, isDown})
			cases = append(cases, marketErrors[e.Name]...)
			switch {
			case e.Name == "coinbase": // its lists depend on the request
				cases = append(cases, casesOfList(format{d.one.body, d.all.market})...)
			case e.Name == "bitstamp":
				cases = append(cases, casesOfList(d.all)...)
				cases = append(cases, casesOfAnyCall(d.all, d.all.entry("XYZ", `"7"`, `"7"`))...)
			case e.All.Get != "" && e.Name != "kraken": // Kraken's only market is taken to be the requested one
				// A cache that ignores queries responds with another market.
				cases = append(cases, listingCase{200, d.all.with(d.all.entry("XYZ", `"7"`, `"7"`)), isDown})
			}
			checkListing(t, e.Name, cases, "ETH-USDC")
		})
		if e.All.Get == "" {
			continue
		}
		t.Run(e.Name+" bulk", func(t *testing.T) {
			t.Parallel()
			cases := append(casesOfList(d.all), listingCase{200, `{"code":"200000","data":null}`, isDown})
			cases = append(cases, casesOfAnyCall(d.all)...)
			for _, other := range []string{"XYZ", "BTC"} { // only BTC is requested
				cases = append(cases, casesOfAnyCall(d.all, d.all.entry(other, `"7"`, `"7"`))...)
			}
			checkListing(t, e.Name, cases, "ETH-USDC", "BTC-USDC", "AAA-USDC", "BBB-USDC", "CCC-USDC")
		})
	}
}

// checkListing checks the outcome of each response for the first of the pairs.
func checkListing(t *testing.T, exchange string, cases []listingCase, pairs ...price.Pair) {
	t.Helper()
	for _, c := range cases {
		synctest.Test(t, func(t *testing.T) {
			w := newTestMarket(t, source.Config{Sources: []string{exchange}}, respondWith(c.status, c.body))
			_, _ = w.fetch(t, pairs...)
			result := w.quotes[pairs[0]].Sources[0]
			got := isDown
			switch {
			case result.Err == nil:
				got = isPriced
			case errors.Is(result.Err, price.ErrNoSuchPair):
				got = isUnlisted
			case c.want == isEmpty && strings.Contains(remedyOf(result.Err), "no orders"):
				got = isEmpty
			}
			if got != c.want {
				t.Errorf("response %d %s\ngot %s (%v), want %s", c.status, c.body, got, result.Err, c.want)
			}
		})
	}
}

func remedyOf(err error) string {
	var advisor interface{ Remedy() string }
	if errors.As(err, &advisor) {
		return advisor.Remedy()
	}
	return ""
}
