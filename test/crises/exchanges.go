package crises

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Book is an exchange's state for all of its coins.
type Book struct {
	Price    float64 // in USD and in USDT; 0 if the exchange is down
	Spread   float64 // as a fraction of the price
	USDT     float64 // the price of USDT-USD, if not 1
	Unlisted bool    // the exchange lists only USDT-USD
	Status   int     // if not 0, the exchange responds with this HTTP error instead
}

// Exchanges is an http.RoundTripper that stands in for the built-in exchanges, without opening any connection.
type Exchanges struct {
	Coins   []string
	Latency func(exchange string) time.Duration
	Book    func(exchange string) Book // called halfway through a request
}

// RoundTrip implements http.RoundTripper.
func (x *Exchanges) RoundTrip(r *http.Request) (*http.Response, error) {
	all := source.Exchanges()
	e := all[slices.IndexFunc(all, func(e source.Exchange) bool { return e.Address == "https://"+r.URL.Host })]
	latency := x.Latency(e.Name)
	global.Wait(r.Context(), latency/2)
	book := x.Book(e.Name)
	if !global.Wait(r.Context(), latency/2) {
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	body := x.respond(&e, r.URL.RequestURI(), book)
	switch {
	case book.Status != 0:
		w.WriteHeader(book.Status)
		body = nil
	case book.Price == 0 && !book.Unlisted:
		w.WriteHeader(http.StatusServiceUnavailable)
		body = nil
	case body == nil:
		w.WriteHeader(http.StatusBadRequest)
		body = e.Unknown
	}
	if err := json.NewEncoder(w).Encode(body); err != nil {
		return nil, fmt.Errorf("encode response: %w", err)
	}
	return w.Result(), nil
}

// respond fills in the exchange's response pattern for each market that the request covers.
func (x *Exchanges) respond(e *source.Exchange, uri string, book Book) any {
	markets := map[price.Pair]Book{"USDT-USD": {Price: cmp.Or(book.USDT, 1)}}
	for _, coin := range x.Coins {
		if !book.Unlisted {
			markets[price.Pair(coin+"-USD")], markets[price.Pair(coin+"-USDT")] = book, book
		}
	}
	var single, bulk any
	for pair, b := range markets {
		if !strings.Contains(e.One.Answer, "{ASK}") { // it has a rate instead of a book
			b.Spread = 0
		}
		base, quote := cmp.Or(e.Names[pair.Base()], pair.Base()), cmp.Or(e.Names[pair.Quote()], pair.Quote())
		colon := ""
		if max(len(base), len(quote)) > 3 {
			colon = ":"
		}
		fill := strings.NewReplacer(
			"{Base}", pair.Base(), "{Quote}", pair.Quote(), "{BASE}", base, "{QUOTE}", quote,
			"{base}", strings.ToLower(base), "{quote}", strings.ToLower(quote), "{:}", colon,
			"{BID}", fmt.Sprintf("%.12f", b.Price*(1-b.Spread/2)), "{ASK}", fmt.Sprintf("%.12f", b.Price*(1+b.Spread/2)),
			"{INVERSE}", fmt.Sprintf("%.18f", 1/b.Price), "{TIME}", fmt.Sprint(time.Now().UnixMilli()),
		).Replace
		if selected, isBulk := strings.CutPrefix(uri, fill(e.All.Get)); uri == fill(e.One.Get) {
			single = merge(single, decode(fill(e.One.Answer)))
		} else if isBulk && (selected == "" || strings.Contains(selected, base+quote)) {
			bulk = merge(bulk, decode(fill(e.All.Answer)))
		}
	}
	if single != nil { // a request for ETHUSDT also looks like a bulk request that selects ETHUSD
		return single
	}
	return bulk
}

// decode returns the value of a response pattern, or nil if the exchange has no such pattern.
func decode(text string) (value any) {
	if json.Unmarshal([]byte(text), &value) != nil {
		return nil
	}
	return value
}

// merge combines two JSON values of the same shape.
func merge(into, part any) any {
	if list, isList := part.([]any); isList {
		earlier, _ := into.([]any)
		return append(earlier, list...)
	}
	object, isObject := part.(map[string]any)
	earlier, exists := into.(map[string]any)
	if !isObject || !exists {
		return part
	}
	for key, value := range object {
		earlier[key] = merge(earlier[key], value)
	}
	return earlier
}
