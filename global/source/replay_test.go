package source_test

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// recording has the prices 1, 2 and 3.
const recording = "time,close\n2025-11-04T23:11:00Z,1\n2025-11-04T23:12:00Z,2\n2025-11-04T23:14:00+00:00,3\n"

// The test plays the recording twice, over a real socket.
func TestReplayServesEachRowInALoop(t *testing.T) {
	t.Parallel()
	var now time.Time // the test and the requests never use it concurrently
	clock := func() time.Time { return now }
	pairs := []price.Pair{"ETH-USD", "BTC-USD"}
	replay, err := source.NewReplay(strings.NewReader(recording), pairs, 10*time.Second, clock)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(replay)
	t.Cleanup(server.Close)
	market := source.New(source.Config{Sources: []string{"kraken", "gemini"}, URL: server.URL, Now: clock})
	t.Cleanup(market.Close)
	for i := range 6 {
		for _, part := range []time.Duration{0, 9999 * time.Millisecond} {
			now = time.Unix(int64(i)*10, 0).Add(part)
			var found []string
			err := market.Fetch(t.Context(), []price.Pair{"ETH-USD", "BTC-USD"}, func(q price.Quote) {
				found = append(found, fmt.Sprint(q.Price, q.Recorded))
			})
			want := fmt.Sprintf("[%d true %s true]", i%3+1, replay.Price("BTC-USD", now))
			if err != nil || fmt.Sprint(found) != want {
				t.Errorf("at %s: %s, %v; want %s", now, found, err, want)
			}
		}
	}
	w := httptest.NewRecorder()
	replay.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/kraken/0/public/Time", nil))
	if w.Code != http.StatusNotFound {
		t.Errorf("status for an unknown path = %d, want 404", w.Code)
	}
}

func TestReplayReportsAnUnlistedPairAsGeminiDoes(t *testing.T) {
	t.Parallel()
	w := httptest.NewRecorder()
	newSources(t, "ETH-USD").ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/gemini/v1/pubticker/adausd", nil))
	const want = "'adausd' does not have available data yet\n"
	if w.Code != http.StatusNotFound || w.Body.String() != want {
		t.Errorf("got %d %q, want 404 %q", w.Code, w.Body, want)
	}
}

// One source reports a wrong price, one hangs and one returns an error. The fourth is unaffected.
func TestReplayInjectsFaultsPerSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSources(t, "ETH-USD")
		s.faults["kraken"] = source.Fault{Lie: 30_000}
		s.faults["bitstamp"] = source.Fault{Silent: true}
		s.faults["gemini"] = source.Fault{Status: http.StatusUnavailableForLegalReasons}
		w := newTestMarket(t, source.Config{Sources: defaults}, s.ServeHTTP)
		q := w.expect(t, "ETH-USD", "disagree")
		want := fmt.Sprint(q.Sources[0].Price.Times(103, 100), " timed out after 5s status 451 Unavailable For Legal Reasons")
		got := fmt.Sprint(q.Sources[1].Price, " ", q.Sources[2].Err, " ", q.Sources[3].Err)
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestNewReplayRejectsReadErrorsAndAZeroStep(t *testing.T) {
	t.Parallel()
	const header, row = "time,close\n", "2025-11-04T23:11:00Z,3270.54\n"
	broken := errors.New("broken")
	csv := io.MultiReader(strings.NewReader(header+row), iotest.ErrReader(broken))
	if _, err := source.NewReplay(csv, []price.Pair{"ETH-USD"}, time.Second, time.Now); !errors.Is(err, broken) {
		t.Errorf("NewReplay = %v, want the reader's error %v", err, broken)
	}
	if _, err := source.NewReplay(source.Recorded(), []price.Pair{"ETH-USD"}, 0, time.Now); err == nil {
		t.Error("NewReplay accepted a step of 0, want an error")
	}
}

// Synthetic prices are near the asset's real level, and each asset moves differently.
func TestSyntheticPricesAreRealisticAndIndependent(t *testing.T) {
	t.Parallel()
	replay, err := source.NewReplay(source.Recorded(), []price.Pair{"ETH-USD"}, time.Second, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	moves := map[string]price.Pair{}
	for pair, text := range map[price.Pair]string{
		"ETH-USD": "3270", "BTC-USD": "101500", "DOGE-USD": "0.163", "SOL-USD": "155", "ETH-BTC": "0.0322",
		"BTC-EUR": "88000", "SHIB-USD": "0.0000089", "USDT-USD": "1", "TEST001-USD": "", "TEST002-USD": "",
	} {
		level, _ := price.Parse(text)
		level = cmp.Or(level, replay.Price(pair, time.Unix(0, 0)))
		var directions []int
		for row := range int64(300) {
			p := replay.Price(pair, time.Unix(row, 0))
			if p.IsZero() || !level.Within(p, 120_000) {
				t.Fatalf("%s is %s at row %d, want about %s", pair, p, row, level)
			}
			directions = append(directions, p.Compare(replay.Price(pair, time.Unix(row+1, 0))))
		}
		key := fmt.Sprint(directions[:30])
		if other, exists := moves[key]; exists && pair.Base() != other.Base() {
			t.Errorf("%s and %s move in the same directions, want independent prices", pair, other)
		}
		moves[key] = pair
	}
}
