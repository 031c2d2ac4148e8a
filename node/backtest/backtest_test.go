package backtest_test

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/recording"
	"github.com/gossip-price/gossip-price/node/backtest"
	"github.com/gossip-price/gossip-price/test/message"
)

// scenario is a backtest with one-minute rounds. Each word of rows is one minute's prices.
type scenario struct {
	exchanges, rows string
	settings, feeds string
	pair            price.Pair
}

func (s scenario) run(t *testing.T) (*backtest.Result, *backtest.Recording, error) {
	t.Helper()
	file := "time," + cmp.Or(s.exchanges, "coinbase,kraken")
	for i, row := range strings.Fields(s.rows) {
		file += fmt.Sprintf("\n%d,%s", 1_800_000_000+60*i, row)
	}
	series, err := recording.ReadSeries(strings.NewReader(file), "", "ETH-USD")
	check(t, err)
	recorded, err := backtest.NewRecording(series)
	check(t, err)
	values := map[string]string{"GP_FETCHPRICEINTERVAL": "1m"}
	for setting := range strings.FieldsSeq(s.settings) {
		name, value, _ := strings.Cut(setting, "=")
		values[name] = value
	}
	if s.feeds != "" {
		values["GP_FEEDS"] = filepath.Join(t.TempDir(), "feeds.yaml")
		check(t, os.WriteFile(values["GP_FEEDS"], []byte(s.feeds), 0o600))
	}
	settings := backtest.Settings{Name: "<a> & b", Pair: cmp.Or(s.pair, "ETH-USD")}
	settings.Nodes, err = config.Parse(values)
	check(t, cmp.Or(err, settings.Nodes.ReadFeedsWithoutSecrets()))
	settings.Relay, err = settings.Nodes.ParsePushing(func(name string) string { return values[name] })
	check(t, err)
	result, err := backtest.Run(settings, recorded, func(int) {})
	return result, recorded, err
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func TestFiguresOfAnOutage(t *testing.T) {
	t.Parallel()
	r, _, err := scenario{rows: "100,100 100,80 60,100 80,80 80.2,80.2"}.run(t)
	check(t, err)
	// The market is 90 and then 80 while the chain stays at 100. The last move is below the threshold.
	got := fmt.Sprint(r.Rounds, r.Lost, r.LongestGap, *r.WorstError, r.Beyond, r.Pushes, r.PushesPerDay, r.GasPerDay)
	if want := fmt.Sprint(5, 2, 180, 250_000, 120, 2, 576, 576*75_300); got != want {
		t.Errorf("rounds, lost, gap, error, time beyond, pushes, and pushes and gas per day = %s, want %s", got, want)
	}
	if len(r.Losses) != 1 || r.Losses[0].Rounds != 2 || !strings.Contains(r.Losses[0].Reason, "disagree") {
		t.Errorf("losses = %+v, want two rounds in which the sources disagree", r.Losses)
	}
}

func TestPercentileIgnoresTheWorstHundredthOfTheTime(t *testing.T) {
	t.Parallel()
	r, _, err := scenario{rows: strings.Repeat("100,100 ", 198) + "100,60 100.2,100.2 100,100 100.4,100.4 100.4,100.4"}.run(t)
	check(t, err)
	if *r.WorstError != 250_000 || *r.P99Error != 3984 {
		t.Errorf("the worst and 99th-percentile errors are %d and %d ppm, want 250000 and 3984", *r.WorstError, *r.P99Error)
	}
}

func TestRulesOfNodesAndRelaysApply(t *testing.T) {
	t.Parallel()
	const creeping = "100,100 100.3,100.3 100.6,100.6 100.9,100.9 101.2,101.2"
	const converted = "GP_SOURCES=coinbase,binance:USDT,okx:USDT GP_PRICERULE=median"
	for name, c := range map[string]struct {
		scenario
		want string // each price on chain, and then each reason for a loss
	}{
		"the relay's threshold": {scenario{rows: creeping}, "100 100.6 101.2"},
		"a pair's own":          {scenario{rows: creeping, settings: "GP_RELAYTHRESHOLD=5%,ETH-USD=0.8%"}, "100 100.9"},
		"the nodes' threshold":  {scenario{rows: creeping, settings: "GP_DEVIATIONTHRESHOLD=0.7%"}, "100 100.9"},
		"both thresholds":       {scenario{rows: creeping, settings: "GP_DEVIATIONTHRESHOLD=0.25%"}, "100 100.3 100.6 100.9 101.2"},
		"the heartbeat":         {scenario{rows: creeping, settings: "GP_RELAYTHRESHOLD=5% GP_RELAYHEARTBEAT=3m"}, "100 100.9"},
		"a cap":                 {scenario{rows: "90,90 120,120", feeds: "pairs: {ETH-USD: {cap: 100}}"}, "90 100"},
		"a bound": {
			scenario{rows: "90,90 70,70 60,60", feeds: "pairs: {ETH-USD: {min: 80}}"}, "90; 2: 70 is below the configured min of 80",
		},
		"a silent exchange": {scenario{rows: "5,5 " + strings.Repeat("5, ", 12)}, "5; 2: no other source confirms coinbase…no recent trade"},
		"a missing primary": {scenario{exchanges: "kraken,gemini", rows: "5,5 5,5"}, "; 2: coinbase: pair not listed in the recording"},
		"converted sources": {scenario{exchanges: "coinbase,binance,okx", rows: "100,100.2,100.4 90,100,100", settings: converted}, "100.2; 1:"},
		"an average": {
			scenario{
				rows: "10,10 20,20 30,30 40,40", settings: "GP_PAIRS=ETH-USD,AVG-USD", pair: "AVG-USD",
				feeds: "pairs: {ETH-USD: {}, AVG-USD: {average: ETH-USD, window: 2m}}",
			},
			"15 25; 2: halted until its window fills",
		},
	} {
		r, _, err := c.run(t)
		check(t, err)
		var onChain []string
		for i, p := range r.Series {
			if !p.OnChain.IsZero() && (i == 0 || p.OnChain != r.Series[i-1].OnChain) {
				onChain = append(onChain, p.OnChain.String())
			}
		}
		got := strings.Join(onChain, " ")
		if prices, _, _ := strings.Cut(c.want, ";"); got != prices || r.Pushes != len(onChain) {
			t.Errorf("%s: got %d pushes of %s, want %s", name, r.Pushes, got, prices)
		}
		for _, loss := range r.Losses {
			got += fmt.Sprintf("; %d: %s", loss.Rounds, loss.Reason)
		}
		if !message.Mentions(got, c.want) || strings.Contains(c.want, ";") != (r.Lost > 0) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestAnotherExchangeStandsInForTheFirstFreeSource(t *testing.T) {
	t.Parallel()
	r, _, err := scenario{exchanges: "ftx,coinbase,kraken", rows: "1,1,1 1,1,1"}.run(t)
	check(t, err)
	if got, want := strings.Join(r.Sources, ", "), "coinbase, kraken, bitstamp (prices of ftx), gemini (not recorded)"; got != want {
		t.Errorf("sources = %s, want %s", got, want)
	}
}

func TestUnusableRecordingsAreRejected(t *testing.T) {
	t.Parallel()
	if _, _, err := (scenario{rows: "1,1 1,1", settings: "GP_FETCHPRICEINTERVAL=10m"}).run(t); !message.Mentions(fmt.Sprint(err), "one whole round") {
		t.Errorf("two minutes of 10-minute rounds: got %v, want an error", err)
	}
	at := func(exchange string, day int64) recording.Series {
		first := time.Unix(day*86400, 0)
		return recording.Series{Exchange: exchange, Trades: []recording.Trade{{Unix: first.Unix()}}, First: first, Last: first, Step: time.Hour}
	}
	for want, all := range map[string][]recording.Series{"same period": {at("a", 1), at("b", 2)}, "two recordings of a": {at("a", 1), at("a", 1)}} {
		if _, err := backtest.NewRecording(all); !message.Mentions(fmt.Sprint(err), want) {
			t.Errorf("got the error %v, want %s", err, want)
		}
	}
}

func TestChartIsXMLWithTheGapsAndBothPrices(t *testing.T) {
	t.Parallel()
	r, recorded, err := scenario{rows: "100,100 100,80 80,80 80,80"}.run(t)
	check(t, err)
	var svg strings.Builder
	check(t, backtest.WriteChart(&svg, recorded, []*backtest.Result{r}))
	var chart struct {
		Texts []string `xml:"g>text"`
		Paths []struct {
			D string `xml:"d,attr"`
		} `xml:"g>path"`
	}
	check(t, xml.Unmarshal([]byte(svg.String()), &chart))
	last := len(chart.Paths) - 1
	gaps, market, signed := chart.Paths[0].D, chart.Paths[last-1].D, chart.Paths[last].D
	if chart.Texts[0] != "ETH-USD with <a> & b: 1 of 4 rounds lost" || gaps != "M200 0H401V200H200z" ||
		!strings.Contains(market, "H200V100") || !strings.Contains(signed, "H200V9V") {
		t.Errorf("got %+v, want the second quarter shaded, with the market halfway down and the signed price at the top", chart)
	}
}
