package released_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
)

// recordedAverages lists the averages in the recorded directory "caps".
var recordedAverages = map[price.Pair]price.Average{
	"BTC40S-USD": {Of: "BTC-USD", Window: 40 * time.Second},
	"ETH40S-USD": {Of: "ETH-USD", Window: 40 * time.Second},
}

// The test repeats the rounds in which a release signed capped prices. A growing cap differs in each of them.
func TestCapsYieldSamePrices(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, tenthRelease, func(t *testing.T, r release) {
		for _, row := range r.cappedRows(t) {
			if _, isAverage := recordedAverages[row.Pair]; !isAverage {
				r.checkFetchedPrice(t, &row)
			}
		}
	})
}

func TestAveragesKeepTheirWindows(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, tenthRelease, func(t *testing.T, r release) {
		cfg := r.capsConfig(t, serveFeeds(t))
		if got := cfg.Feeds.Averages(cfg.Pairs); !maps.Equal(got, recordedAverages) {
			t.Errorf("the averages are %v, want %v", got, recordedAverages)
		}
	})
}

func TestRowsOfCapsAndAveragesVerify(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, tenthRelease, func(t *testing.T, r release) {
		v, signed := verifier(t, r.nodeSettings(t)), map[price.Pair]bool{}
		for _, row := range r.cappedRows(t) {
			signed[row.Pair] = true
			if err := v.Verify(&row); err != nil {
				t.Errorf("%s at %s: %v", row.Pair, row.Round().Start(), err)
			}
		}
		if want := r.capsConfig(t, serveFeeds(t)).Pairs; len(signed) != len(want) {
			t.Errorf("the rows have the pairs %v, want %v", signed, want)
		}
	})
}

// cappedRows returns the rows that a release signed with the recorded directory "caps".
func (r release) cappedRows(t *testing.T) (rows []consensus.Row) {
	t.Helper()
	for line := range bytes.Lines(r.read(t, "caps/prices.jsonl")) {
		var row consensus.Row
		if err := json.Unmarshal(line, &row); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, row)
	}
	return rows
}

// capsConfig reads the recorded directory "caps" with today's code, for the mock at the given URL.
func (r release) capsConfig(t *testing.T, mock string) config.Config {
	t.Helper()
	path := filepath.Join(t.TempDir(), "feeds.yaml")
	text := bytes.ReplaceAll(r.read(t, "caps/feeds.yaml"), []byte("${MOCK_URL}"), []byte(mock))
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	settings := map[string]string{"GP_PRICEURL": mock}
	for _, line := range environment(t, r.path("caps"), "node.env") {
		name, value, _ := strings.Cut(line, "=")
		settings[name] = value
	}
	cfg, err := config.Parse(settings)
	if err == nil {
		err = cfg.ReadFeeds(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// checkFetchedPrice checks that today's code gets a row's price from the recorded directory "caps", in the row's round.
func (r release) checkFetchedPrice(t *testing.T, row *consensus.Row) {
	t.Helper()
	clock := row.Round().Start
	market := fetch.Market(r.capsConfig(t, serveFeedsAt(t, clock)), clock, nil)
	defer market.Close()
	var got price.Price
	err := market.Fetch(t.Context(), []price.Pair{row.Pair}, func(q price.Quote) { got = q.Price })
	if err != nil || got.Compare(row.Price) != 0 {
		t.Errorf("%s at %s is %s (error: %v), want the signed %s", row.Pair, clock(), got, err, row.Price)
	}
}

// capResponses returns serveFeeds's responses for the caps and averages at a Unix time. The rate of rETH stays above
// its growing cap for a century, and DAI is off its peg.
func capResponses(now int64) map[string]string {
	// 0xe6aa216c is the selector of getExchangeRate.
	call := fmt.Sprintf("eth_call [map[data:0xe6aa216c to:0x%040x] 0x10]", 0xabc)
	responses := map[string]string{call: fmt.Sprintf(`{"result": "0x%s"}`, abiWords(uint64(15e18)))}
	for base, value := range map[string]any{"DAI": "1.1", "BTC": btcAt(now)} {
		book := fmt.Sprintf(`{"bid": "%v", "ask": "%[1]v", "timestamp": "%d"}`, value, now)
		responses["GET /coinbase-exchange/products/"+base+"-USD/ticker"] = book
		responses["GET /bitstamp/api/v2/ticker/"+strings.ToLower(base)+"usd/"] = book
	}
	return responses
}

// btcAt returns the price of BTC at a Unix time. It changes every ten seconds.
func btcAt(now int64) int64 {
	step := now / 10 % 7
	return 60_000 + step*step
}
