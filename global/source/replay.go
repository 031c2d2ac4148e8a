package source

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/recording"
)

const million = 1_000_000

//go:embed eth-usd-coinbase-1m.csv
var recorded string

// Recorded returns a recording for NewReplay: 300 one-minute closes of ETH-USD at Coinbase, from
// 2025-11-04 23:11 UTC on.
func Recorded() io.Reader { return strings.NewReader(recorded) }

// Replay is a stand-in for all exchanges: an http.Handler that answers their calls from recorded prices, with
// or without /NAME before the path. A header says that the prices are not live. They depend on the clock
// alone, so several replays of one recording agree.
type Replay struct {
	// Fault returns what is wrong with an exchange now. It may be set before the first request.
	Fault func(name string) Fault

	pairs []price.Pair
	rows  []price.Price
	step  time.Duration
	now   func() time.Time
}

// Fault is what a Replay does wrong.
type Fault struct {
	Lie    int64 // parts per million that are added to the prices
	Silent bool  // no answers
	Status int   // of all answers; 0: the right one
}

// NewReplay returns a Replay of recorded prices of the first pair. The other pairs get made-up fractions of
// them. The recording is CSV with a column of times and one of prices; docs/input.md names its forms. The
// times only give the order. Each price is the answer for one step, which is at least a millisecond. After
// the last price the recording starts again.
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

// Price returns the true price of a pair at a time.
func (r *Replay) Price(pair price.Pair, at time.Time) price.Price {
	steps := uint64(at.UnixNano() / int64(r.step))
	p := r.rows[steps%uint64(len(r.rows))]
	if pair == r.pairs[0] {
		return p
	}
	const parts = 1000
	name := fnv.New32a()
	_, _ = name.Write([]byte(pair)) // never fails
	return p.Times(uint64(name.Sum32()%parts+1), parts)
}

// ServeHTTP answers as the exchange does to which the request belongs.
func (r *Replay) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	w.Header().Set(sourceHeader, replaySource)
	if len(r.pairs) > 0 {
		w.Header().Set(recordingHeader, string(r.pairs[0]))
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	exchange, path := route(request.URL.RequestURI())
	if exchange == nil {
		http.NotFound(w, request)
		return
	}
	fault := r.Fault(exchange.Name)
	answer := r.answer(exchange, path, fault.Lie)
	switch {
	case fault.Silent:
		global.Wait(request.Context(), 2*tryTimeout) // longer than any node waits
		return
	case fault.Status != 0:
		w.WriteHeader(fault.Status)
		answer = nil
	case answer == nil:
		w.WriteHeader(http.StatusBadRequest)
		answer = exchange.Unknown
	}
	_ = json.NewEncoder(w).Encode(answer) // fails only if the client has gone
}

// route returns the exchange that has a call like uri, or nil, and uri without the exchange's name.
func route(uri string) (*Exchange, string) {
	for _, e := range Exchanges() {
		path := strings.TrimPrefix(uri, "/"+e.Name)
		beforePair, _, _ := strings.Cut(e.One.Get, "{")
		if strings.HasPrefix(path, beforePair) || path == e.All.Get {
			return &e, path
		}
	}
	return nil, ""
}

// answer returns what an exchange answers to a request, or nil if it does not have the pair.
func (r *Replay) answer(e *Exchange, path string, lie int64) (answer any) {
	now := r.now()
	for _, c := range []*Call{&e.One, &e.All} {
		for _, pair := range r.pairs {
			if !e.trades(pair) || e.fill(c.Get, pair) != path {
				continue
			}
			p := r.Price(pair, now).Times(uint64(million+lie), million)
			pattern := e.fill(strings.ReplaceAll(c.Answer, "*", "{BASE}{QUOTE}"), pair)
			answer = merge(answer, fillPrice(pattern, p, now))
		}
	}
	return answer
}

// fillPrice returns the JSON value that has a price and a time for the placeholders of a pattern.
func fillPrice(pattern string, p price.Price, now time.Time) any {
	text := strings.NewReplacer(
		"{BID}", p.String(),
		"{ASK}", p.String(),
		"{INVERSE}", p.Inverse(price.Decimals).String(),
		"{TIME}", strconv.FormatInt(now.UnixMilli(), 10),
	).Replace(pattern)
	return decodeJSON([]byte(text))
}

// merge returns a JSON value with the members and elements of two values of the same form. It changes a.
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
