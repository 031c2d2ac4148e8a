//go:build slow && unix

package onchain_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// market is a price for each pair.
type market map[price.Pair]string

// exchanges mocks all exchanges, which agree on prices that a test can change.
type exchanges struct {
	shell   *shell
	mu      sync.Mutex
	replays map[price.Pair]*source.Replay
}

// startExchanges mocks the exchanges, and points later commands at them.
func (s *shell) startExchanges(prices market) *exchanges {
	e := &exchanges{shell: s, replays: map[price.Pair]*source.Replay{}}
	e.set(prices)
	server := httptest.NewServer(e)
	s.t.Cleanup(server.Close)
	s.run("GP_PRICEURL=" + server.URL)
	return e
}

// set changes the prices of some pairs.
func (e *exchanges) set(prices market) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for pair, p := range prices {
		csv := strings.NewReader("time,close\n2026-01-01T00:00:00Z," + p + "\n")
		replay, err := source.NewReplay(csv, []price.Pair{pair}, time.Hour, time.Now)
		e.shell.check(err)
		e.replays[pair] = replay
	}
}

func (e *exchanges) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.RequestURI() {
	case "/v2/exchange-rates?currency=RON":
		fmt.Fprint(w, `{"data":{"currency":"RON","rates":{"USD":"0.22"}}}`)
		return
	case "/kraken/0/public/Ticker?assetVersion=1", "/bitstamp/api/v2/ticker/": // one replay can't serve these
		http.NotFound(w, r)
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	var response *httptest.ResponseRecorder
	for _, replay := range e.replays {
		response = httptest.NewRecorder()
		if replay.ServeHTTP(response, r); response.Code == http.StatusOK {
			break
		}
	}
	w.WriteHeader(response.Code)
	fmt.Fprint(w, response.Body)
}
