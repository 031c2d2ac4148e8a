package doctor_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/message"
)

func sourcesCheck(t *testing.T, file string, pairs ...price.Pair) health.Check {
	t.Helper()
	return runWithFeeds(t, file, pairs...)["sources"]
}

// runWithFeeds runs doctor with a feeds file in which API is a placeholder for a mock's URL.
func runWithFeeds(t *testing.T, file string, pairs ...price.Pair) map[string]health.Check {
	t.Helper()
	api := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `{"nav": 104.27, "rate": 1.15, "one": 1, "USD": 0.00001234}`)
	}))
	cfg := validConfig(t)
	cfg.Pairs = pairs
	if file != "" {
		path := filepath.Join(t.TempDir(), "feeds.yaml")
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(file, "API", api)), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := cfg.ReadFeeds(path); err != nil {
			t.Fatal(err)
		}
	}
	return run(t, cfg)
}

func TestBoundsAreAdvisedForSingleSource(t *testing.T) {
	t.Parallel()
	const (
		fund = "sources:\n  fund: &fund {url: 'API', price: $.nav, pair: ACME-USD}\n"
		rate = "sources:\n  pool: {url: 'API', price: $.rate, pair: RETH-ETH}\n"
	)
	for name, test := range map[string]struct {
		file         string
		pair         price.Pair
		named, added string // both are empty if there should be no advice
	}{
		"no feeds file": {pair: "ETH-USD"},
		"no bounds": {
			file: fund + "pairs: {ACME-USD: {sources: [fund]}}", pair: "ACME-USD",
			named: "ACME-USD (fund)", added: "pairs.ACME-USD: {max: 210}",
		},
		"no price": {
			file: fund + "  broken: {<<: *fund, price: $.missing}\npairs: {ACME-USD: {sources: [broken]}}", pair: "ACME-USD",
			named: "ACME-USD (broken)", added: "pairs.ACME-USD: max",
		},
		"bounds on the pair": {file: fund + "pairs: {ACME-USD: {sources: [fund], min: 52, max: 210}}", pair: "ACME-USD"},
		"bounds on the source": {
			file: fund + "  bounded: {<<: *fund, max: 210}\npairs: {ACME-USD: {sources: [bounded]}}", pair: "ACME-USD",
		},
		"a cap on the pair": {file: fund + "pairs: {ACME-USD: {sources: [fund], cap: 210}}", pair: "ACME-USD"},
		"a cap on the source": {
			file: fund + "  capped: {<<: *fund, cap: 210}\npairs: {ACME-USD: {sources: [capped]}}", pair: "ACME-USD",
		},
		"two sources": {file: fund + "  backup: *fund\npairs: {ACME-USD: {sources: [fund, backup]}}", pair: "ACME-USD"},
		"converted rate and its leg": {
			file: rate + "pairs: {RETH-USD: {sources: ['pool:ETH']}}", pair: "RETH-USD",
			named: "RETH-USD (pool), ETH-USD in conversions from ETH (coinbase)",
			added: "sources.pool: {max: 2.3}\n  pairs.ETH-USD: {max: 6000}",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := sourcesCheck(t, test.file, test.pair)
			if test.named == "" {
				if got.Name != "" {
					t.Errorf("got %+v, want no advice", got)
				}
				return
			}
			if got.State != warning || !strings.HasSuffix(got.Detail, ": "+test.named) ||
				!strings.HasSuffix(got.Remedy, ":\n  "+test.added) {
				t.Errorf("got %+v, want a warning about %q that adds %q", got, test.named, test.added)
			}
		})
	}
}

func TestBoundsAdviceStaysShortForManyPairs(t *testing.T) {
	t.Parallel()
	file := "sources:\n  all: {url: 'API', price: \"$['{QUOTE}','{BASE}']\"}\npairs:\n"
	var pairs []price.Pair
	for i := range 1000 {
		pairs = append(pairs, price.Pair(fmt.Sprintf("C%d-USD", i)))
		file += fmt.Sprintf("  %s: {sources: [all]}\n", pairs[i])
	}
	got := sourcesCheck(t, file, pairs...)
	const want = "{max: 0.000025}\n  and 997 more"
	if lines := strings.Count(got.Detail+got.Remedy, "\n"); lines > 4 || !strings.HasSuffix(got.Remedy, want) {
		t.Errorf("got %+v, want three examples that end with %q", got, want)
	}
}

func TestBoundsAdviceJoinsWarningAboutALoneSource(t *testing.T) {
	t.Parallel()
	got := sourcesCheck(t, `
sources:
  fund: {url: 'API', price: $.nav, pair: ACME-USD}
  desk: {url: 'API', price: $.nav, pair: OTC-USD}
pairs:
  ACME-USD: {sources: [fund]}
  OTC-USD: {sources: [desk, coinbase]}`, "ACME-USD", "OTC-USD")
	for _, want := range []string{"only source with a price for OTC-USD", "ACME-USD (fund)", "pairs.ACME-USD: {max: 210}"} {
		if got.State != warning || !strings.Contains(got.Detail+got.Remedy, want) {
			t.Errorf("got %+v, want a warning that contains %q", got, want)
		}
	}
}

func TestThinPairIsReportedUnlessItsEntryListsOnlyWorkingSources(t *testing.T) {
	t.Parallel()
	const file = `
sources:
  a: &fund {url: 'API', price: $.nav, pair: ACME-USD}
  b: *fund
  c: *fund
  broken: {<<: *fund, price: $.missing}
pairs: {ACME-USD: {tolerance: 10%%, sources: [%s]}}`
	got := sourcesCheck(t, fmt.Sprintf(file, "a, b, c, broken"), "ACME-USD")
	if got.State != health.Warning || !message.Mentions(got.Detail, "3 of 4…ACME-USD…a, b, c") {
		t.Errorf("got %+v, want a warning that names the pair and its three sources", got)
	}
	if got := sourcesCheck(t, fmt.Sprintf(file, "a, b, c"), "ACME-USD"); got.Name != "" {
		t.Errorf("got %+v, want no warning", got)
	}
}

func TestCapThatAlreadyAppliesIsAWarning(t *testing.T) {
	t.Parallel()
	const file = `
sources: {pool: {url: 'API', price: $.rate, pair: RETH-ETH, cap: %s}}
pairs: {RETH-USD: {sources: ['pool:ETH']}, ETH-USD: {cap: %s}}`
	checks := runWithFeeds(t, fmt.Sprintf(file, "1.1", "3000"), "ETH-USD", "RETH-USD")
	wantCheck(t, checks["caps"], warning,
		"2 prices capped: ETH-USD is 3000.5, above its cap of 3000; RETH-ETH from pool is 1.15, above its cap of 1.1")
	for _, want := range []string{"ETH-USD is 3000\n", "3000.5 is capped at 3000", "RETH-USD is 3300.55\n", "(1.15 is capped at 1.1)"} {
		wantCheck(t, checks["price"], health.OK, want)
	}
	if got, found := runWithFeeds(t, fmt.Sprintf(file, "1.15", "3001"), "ETH-USD", "RETH-USD")["caps"]; found {
		t.Errorf("got %+v, want no warning below the caps", got)
	}
}

func TestAverageIsDescribedButNotFetched(t *testing.T) {
	t.Parallel()
	checks := runWithFeeds(t, "pairs: {AVG-USD: {average: ETH-USD, window: 1h}, ETH-USD: {min: 1}}", "AVG-USD", "ETH-USD")
	wantCheck(t, checks["price"], health.OK,
		"AVG-USD is the 1h average of the signed ETH-USD prices, and has no price until they cover 45m of the last 1h")
	if got, found := checks["sources"]; found {
		t.Errorf("got %+v, want no advice about the average's sources", got)
	}
}
