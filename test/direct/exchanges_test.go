//go:build linux && slow

package direct_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// exchange imitates an exchange's API. It shares no code with package source, so that the two can't share a mistake.
type exchange struct {
	host string
	// premium is how far its prices are above the nominal ones, which shows where a price came from. Coinbase is both
	// the default primary source and the preset's median, with or without Kraken and Binance.
	premium float64
	// respond returns a status and a JSON value or plain text. The status is 0 for a call that doesn't exist.
	respond func(u *url.URL, listed []market) (int, any)
}

// exchanges are the default sources and those of the preset.
var exchanges = map[string]exchange{
	"kraken":    {"api.kraken.com", -0.0003, kraken},
	"bitstamp":  {"www.bitstamp.net", -0.0002, bitstamp},
	"cryptocom": {"api.crypto.com", -0.0001, cryptocom},
	"coinbase":  {"api.coinbase.com", 0, coinbase},
	"bitfinex":  {"api-pub.bitfinex.com", 0.0001, bitfinex},
	"okx":       {"www.okx.com", 0.0002, okx},
	"binance":   {"data-api.binance.vision", 0.0003, binance},
	"gemini":    {"api.gemini.com", 0.0004, gemini},
}

type (
	object    = map[string]any
	plainText string
)

// market is an order book at an exchange.
type market struct {
	base, quote string
	price       float64
}

func (m market) bid() string { return decimal(m.price * 0.9995) }
func (m market) ask() string { return decimal(m.price * 1.0005) }

func decimal(x float64) string { return strconv.FormatFloat(x, 'f', 14, 64) }

// find returns the market that an exchange calls name.
func find(listed []market, name string, nameOf func(market) string) (market, bool) {
	i := slices.IndexFunc(listed, func(m market) bool { return nameOf(m) == name })
	if i < 0 {
		return market{}, false
	}
	return listed[i], true
}

// findAll returns the markets with the given names, unless one of them is unknown.
func findAll(listed []market, names []string, nameOf func(market) string) (found []market, _ bool) {
	for _, name := range names {
		m, ok := find(listed, name, nameOf)
		if !ok {
			return nil, false
		}
		found = append(found, m)
	}
	return found, true
}

func rows(listed []market, row func(market) any) (all []any) {
	for _, m := range listed {
		all = append(all, row(m))
	}
	return all
}

func upperName(m market) string { return m.base + m.quote }
func lowerName(m market) string { return strings.ToLower(upperName(m)) }

func coinbase(u *url.URL, listed []market) (int, any) {
	if u.Path != "/v2/exchange-rates" {
		return 0, nil
	}
	currency, rates := u.Query().Get("currency"), object{}
	for _, m := range listed {
		switch currency {
		case m.base:
			rates[m.quote] = decimal(m.price)
		case m.quote:
			rates[m.base] = decimal(1 / m.price)
		}
	}
	if len(rates) == 0 {
		return http.StatusBadRequest, object{"errors": []any{object{"id": "invalid_request"}}}
	}
	return http.StatusOK, object{"data": object{"currency": currency, "rates": rates}}
}

func kraken(u *url.URL, listed []market) (int, any) {
	if u.Path != "/0/public/Ticker" {
		return 0, nil
	}
	nameOf := func(m market) string { return strings.NewReplacer("BTC", "XBT", "DOGE", "XDG").Replace(upperName(m)) }
	if selected := u.Query().Get("pair"); selected != "" {
		var ok bool
		if listed, ok = findAll(listed, strings.Split(selected, ","), nameOf); !ok {
			return http.StatusOK, object{"error": []string{"EQuery:Unknown asset pair"}}
		}
	}
	result := object{}
	for _, m := range listed {
		key := strings.Replace(nameOf(m), "ETHUSD", "XETHZUSD", 1)
		if u.Query().Get("assetVersion") == "1" {
			key = m.base + "/" + m.quote
		}
		result[key] = object{"a": []string{m.ask(), "1", "1.000"}, "b": []string{m.bid(), "1", "1.000"}}
	}
	return http.StatusOK, object{"error": []string{}, "result": result}
}

// bitstamp responds to an unknown pair with the list of all pairs.
func bitstamp(u *url.URL, listed []market) (int, any) {
	name, ok := strings.CutPrefix(u.Path, "/api/v2/ticker/")
	if !ok {
		return 0, nil
	}
	now := fmt.Sprint(time.Now().Unix())
	if m, ok := find(listed, strings.TrimSuffix(name, "/"), lowerName); ok {
		return http.StatusOK, object{"bid": m.bid(), "ask": m.ask(), "timestamp": now}
	}
	return http.StatusOK, rows(listed, func(m market) any {
		return object{"pair": m.base + "/" + m.quote, "bid": m.bid(), "ask": m.ask(), "timestamp": now}
	})
}

func gemini(u *url.URL, listed []market) (int, any) {
	name, ok := strings.CutPrefix(u.Path, "/v1/pubticker/")
	if !ok {
		return 0, nil
	}
	m, ok := find(listed, name, lowerName)
	if !ok {
		return http.StatusNotFound, plainText("'" + name + "' does not have available data yet")
	}
	return http.StatusOK, object{"bid": m.bid(), "ask": m.ask(), "volume": object{"timestamp": time.Now().UnixMilli()}}
}

func bitfinex(u *url.URL, listed []market) (int, any) {
	if u.RequestURI() != "/v2/tickers?symbols=ALL" {
		return 0, nil
	}
	return http.StatusOK, rows(listed, func(m market) any {
		own := strings.NewReplacer("USDT", "UST", "ATOM", "ATO")
		base, quote := own.Replace(m.base), own.Replace(m.quote)
		if len(base) > 3 {
			base += ":"
		}
		return []any{"t" + base + quote, json.Number(m.bid()), 1, json.Number(m.ask()), 1}
	})
}

func cryptocom(u *url.URL, listed []market) (int, any) {
	if u.RequestURI() != "/exchange/v1/public/get-tickers" {
		return 0, nil
	}
	return http.StatusOK, object{"code": 0, "result": object{"data": rows(listed, func(m market) any {
		return object{"i": m.base + "_" + m.quote, "b": m.bid(), "k": m.ask(), "t": time.Now().UnixMilli()}
	})}}
}

func binance(u *url.URL, listed []market) (int, any) {
	if u.Path != "/api/v3/ticker/bookTicker" {
		return 0, nil
	}
	row := func(m market) any { return object{"symbol": upperName(m), "bidPrice": m.bid(), "askPrice": m.ask()} }
	switch query := u.Query(); {
	case query.Has("symbol"):
		if m, ok := find(listed, query.Get("symbol"), upperName); ok {
			return http.StatusOK, row(m)
		}
	case query.Has("symbols"):
		var names []string
		if json.Unmarshal([]byte(query.Get("symbols")), &names) != nil {
			return 0, nil
		}
		if selected, ok := findAll(listed, names, upperName); ok {
			return http.StatusOK, rows(selected, row)
		}
	default:
		return http.StatusOK, rows(listed, row)
	}
	return http.StatusBadRequest, object{"code": -1121, "msg": "Invalid symbol."}
}

func okx(u *url.URL, listed []market) (int, any) {
	nameOf := func(m market) string { return m.base + "-" + m.quote }
	switch {
	case u.Path == "/api/v5/market/ticker":
		var ok bool
		if listed, ok = findAll(listed, []string{u.Query().Get("instId")}, nameOf); !ok {
			return http.StatusOK, object{"code": "51001", "data": []any{}, "msg": "Instrument ID does not exist"}
		}
	case u.RequestURI() != "/api/v5/market/tickers?instType=SPOT":
		return 0, nil
	}
	return http.StatusOK, object{"code": "0", "data": rows(listed, func(m market) any {
		return object{"instId": nameOf(m), "bidPx": m.bid(), "askPx": m.ask(), "ts": fmt.Sprint(time.Now().UnixMilli())}
	})}
}
