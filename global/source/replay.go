package source

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/recording"
)

const million = 1_000_000

//go:embed eth-usd-coinbase-1m.csv
var recorded string

// Recorded returns the built-in recording for NewReplay: 300 one-minute closing prices of ETH-USD on
// Coinbase, starting at 2025-11-04 23:11 UTC.
func Recorded() io.Reader { return strings.NewReader(recorded) }

// Replay is an http.Handler that mocks all exchanges using recorded prices. It accepts request paths with or
// without a /NAME prefix, and sets a header to signal that the prices are not live. Prices depend only on the
// clock, so several Replays of the same recording agree.
type Replay struct {
	// Fault returns the fault to inject for an exchange. If you replace it, do so before the first request.
	Fault func(name string) Fault

	pairs []price.Pair
	rows  []price.Price
	step  time.Duration
	now   func() time.Time
}

// Fault describes a failure that a Replay simulates.
type Fault struct {
	Lie    int64 // offset added to prices, in parts per million
	Silent bool  // if true, requests hang
	Status int   // if not 0, the HTTP status of every response
}

// NewReplay returns a Replay that serves the recording as the first pair's prices. The other pairs get
// synthetic prices at plausible levels. The recording is CSV with a time column and a price
// column (see docs/reference/input.md), and the times determine only the order. Each price is served for one
// step, which must be at least a millisecond, and the recording loops after the last price.
func NewReplay(csv io.Reader, pairs []price.Pair, step time.Duration, now func() time.Time) (*Replay, error) {
	if step < time.Millisecond {
		return nil, fmt.Errorf("replay prices: step %s: want at least a millisecond", step)
	}
	var first price.Pair
	if len(pairs) > 0 {
		first = pairs[0]
	}
	rows, err := recording.Read(csv, first)
	if err != nil {
		return nil, fmt.Errorf("replay prices: %w", err)
	}
	noFault := func(string) Fault { return Fault{} }
	return &Replay{Fault: noFault, pairs: pairs, rows: rows, step: step, now: now}, nil
}

// Price returns a pair's price at the given time, without any injected fault.
func (r *Replay) Price(pair price.Pair, at time.Time) price.Price {
	row := int64(uint64(at.UnixNano()/int64(r.step)) % uint64(len(r.rows)))
	if pair.Quote() == r.pairs[0].Quote() {
		return r.value(pair.Base(), row)
	}
	// Derive the other pairs from the same values, so that converted prices agree with direct ones.
	return r.value(pair.Base(), row).Div(r.value(pair.Quote(), row), inverseDigits)
}

// value returns an asset's price in the recording's quote currency, at a row of the recording. A synthetic price
// follows half of the recording's movement, as coins follow the market, and adds a movement of its own.
func (r *Replay) value(symbol string, row int64) price.Price {
	base, quote := r.pairs[0].Base(), r.pairs[0].Quote()
	level := dollarLevel(symbol).Div(dollarLevel(quote), syntheticDigits)
	switch {
	case symbol == base:
		return r.rows[row]
	case symbol == quote || isCurrency(symbol):
		return level
	}
	market := r.rows[row].Middle(r.rows[0]).Div(r.rows[0], inverseDigits)
	return level.Times(uint64(million+drift(symbol, row)), million).Mul(market, syntheticDigits)
}

// ServeHTTP responds in the format of the exchange that the request is meant for.
func (r *Replay) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	w.Header().Set(sourceHeader, replaySource)
	if len(r.pairs) > 0 {
		w.Header().Set(recordingHeader, string(r.pairs[0]))
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	exchange, path := findExchange(request.URL.RequestURI())
	if exchange == nil {
		http.NotFound(w, request)
		return
	}
	fault := r.Fault(exchange.Name)
	now := r.now()
	response := exchange.mockResponse(path, r.pairs, now, func(pair price.Pair) price.Price {
		return r.Price(pair, now).Times(uint64(million+fault.Lie), million)
	})
	switch {
	case fault.Silent:
		global.Wait(request.Context(), 2*tryTimeout) // longer than any node waits
		return
	case fault.Status != 0:
		w.WriteHeader(fault.Status)
		response = nil
	case response == nil && exchange.unknownText != "":
		symbol := path[strings.LastIndexByte(path, '/')+1:]
		http.Error(w, fmt.Sprintf("'%s' %s", symbol, exchange.unknownText), http.StatusNotFound)
		return
	case response == nil:
		w.WriteHeader(http.StatusBadRequest)
		response = exchange.Unknown
	}
	_ = json.NewEncoder(w).Encode(response) // fails only if the client has disconnected
}

// findExchange returns the exchange whose API matches uri, or nil, along with uri without the /NAME prefix.
func findExchange(uri string) (*Exchange, string) {
	for _, e := range Exchanges() {
		path := strings.TrimPrefix(uri, "/"+e.Name)
		if e.selection.item != "" && strings.HasPrefix(path, e.All.Get+e.selection.before) {
			path = e.All.Get
		}
		beforePair, _, _ := strings.Cut(e.One.Get, "{")
		if strings.HasPrefix(path, beforePair) || path == e.All.Get {
			return &e, path
		}
	}
	return nil, ""
}

// mockResponse builds the exchange's response to a request. It returns nil if the pair is not in listed.
func (e *Exchange) mockResponse(
	path string, listed []price.Pair, now time.Time, priceOf func(price.Pair) price.Price,
) (response any) {
	for _, c := range []*Call{&e.One, &e.All} {
		for _, pair := range listed {
			t := e.ticker(pair, feeds.Ref{})
			if t.fill(c.Get) != path {
				continue
			}
			pattern := t.fill(strings.ReplaceAll(c.Answer, "*", "{BASE}{QUOTE}"))
			response = merge(response, fillPrice(pattern, priceOf(pair), now))
		}
	}
	return response
}

// fillPrice substitutes a price and a time into a pattern and returns the decoded JSON value.
func fillPrice(pattern string, p price.Price, now time.Time) any {
	text := strings.NewReplacer(
		"{BID}", p.String(),
		"{ASK}", p.String(),
		"{INVERSE}", p.Inverse(price.Decimals).String(),
		"{TIME}", strconv.FormatInt(now.UnixMilli(), 10),
	).Replace(pattern)
	return decodeJSON([]byte(text))
}

// merge combines the members and elements of two JSON values of the same shape. It modifies a.
func merge(a, b any) any {
	switch a := a.(type) {
	case map[string]any:
		more, _ := b.(map[string]any)
		for name, value := range more {
			a[name] = merge(a[name], value)
		}
		return a
	case []any:
		more, _ := b.([]any)
		return append(a, more...)
	}
	return b
}
