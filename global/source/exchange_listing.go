package source

import (
	"bytes"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// parseResponse returns a price or an error for each pair of a request. It alone decides whether an exchange lists a
// pair, which matters because one that doesn't loses its vote, while one that is down keeps it:
//
//   - A pair is not listed if a well-formed list of all markets lacks it, or if the exchange says so.
//   - A market that is present without a usable bid and ask is down.
//   - Any other response, such as an empty list or another pair's market, is an outage and fails the whole request.
func (e *Exchange) parseResponse(
	r request, status int, body []byte, now time.Time, limit time.Duration,
) ([]rules.Result, *requestError) {
	root := decodeJSON(body)
	if status == http.StatusOK {
		results, ok := r.call.readMarkets(root, r.listings, now, limit)
		if !ok && e.fallsBackToAll {
			results, ok = e.All.readMarkets(root, r.listings, now, limit)
		}
		if ok {
			return results, nil
		}
	}
	switch {
	case e.saysUnknown(r.call, status, body, root):
		return slices.Repeat([]rules.Result{rules.Failed(price.ErrNoSuchPair)}, len(r.listings)), nil
	case status != http.StatusOK:
		return nil, statusError(status)
	}
	return nil, newServerFault("no prices in response %.100q", body)
}

// readMarkets returns a result for each listing. It fails unless the response has a requested market, or is a
// well-formed list of all markets.
func (c Call) readMarkets(
	root any, listings []*listing, now time.Time, limit time.Duration,
) (_ []rules.Result, ok bool) {
	m := newMatcher(c, root)
	list := sync.OnceValue(func() marketList { return listIn(m.pattern, m.response, &listings[0].ticker) })
	results := make([]rules.Result, len(listings))
	for i, l := range listings {
		if found, isComplete := m.find(&l.ticker); isComplete {
			results[i], ok = found.result(now, limit, l.isReversed), true
		} else if list().has(&l.ticker) {
			results[i] = rules.Failed(errNoOrders)
		} else {
			results[i] = rules.Failed(price.ErrNoSuchPair)
		}
	}
	return results, ok || !c.isForOnePair() && list().isWellFormed()
}

// isForOnePair reports whether a call names both symbols. Coinbase's calls name one, and list all of its markets.
func (c Call) isForOnePair() bool {
	get := strings.ToLower(c.Get)
	return strings.Contains(get, "{base}") && strings.Contains(get, "{quote}")
}

// marketList is the part of a response that lists markets by name. The zero value is an empty list.
type marketList struct {
	name    string // the template of a market's name
	pattern any    // of a market
	markets map[string]any
}

// listIn returns the list of markets in a response to a request for the pair.
func listIn(pattern, value any, pair *ticker) (list marketList) {
	switch pattern := pattern.(type) {
	case map[string]any:
		object, _ := value.(map[string]any)
		for key, member := range pattern {
			text, _ := member.(string)
			switch {
			case namesPair(text) && object[key] != pair.fill(text): // the response is to another request
				return marketList{}
			case namesPair(key):
				list = marketList{key, member, object}
			case list.name == "":
				list = listIn(member, object[key], pair)
			}
		}
	case []any:
		elements, _ := value.([]any)
		list = marketList{pattern: pattern[0], markets: map[string]any{}}
		list.name, _ = pairName(pattern[0], nil)
		for _, element := range elements[:min(len(elements), maxList)] {
			if _, name := pairName(pattern[0], element); name != "" {
				list.markets[name] = element
			}
		}
	}
	return list
}

func (l marketList) has(pair *ticker) bool {
	_, ok := l.markets[pair.fill(l.name)]
	return ok
}

// isWellFormed reports whether some market has a name of the expected form, a bid and an ask. After a change of format,
// a pair that seems to be missing may well be there.
func (l marketList) isWellFormed() bool {
	const upper, lower = "[A-Z0-9]+", "[a-z0-9]+"
	form := regexp.MustCompile("^" + strings.NewReplacer("{:}", ":?", "{base}", lower, "{quote}", lower,
		"{BASE}", upper, "{QUOTE}", upper, "{Base}", upper, "{Quote}", upper).Replace(l.name) + "$")
	anyPair := matcher{found: captures{}}
	for name, market := range l.markets {
		if form.MatchString(name) && anyPair.match(l.pattern, market) && anyPair.found.hasOrders() {
			return true
		}
	}
	return false
}

// saysUnknown reports whether a response is the exchange's error for an unknown pair. The status alone is not enough,
// because some exchanges send that error with 200 and others with 500.
func (e *Exchange) saysUnknown(call Call, status int, body []byte, root any) bool {
	switch {
	case status == http.StatusNotFound && e.unknownText != "" && bytes.Contains(body, []byte(e.unknownText)):
		return true
	case root == nil, status > http.StatusInternalServerError, isRejectionStatus(status):
		return false
	case listIn(decodeJSON([]byte(e.All.Answer)), root, &ticker{}).isWellFormed(): // with an error status
		return false
	case status == http.StatusOK && e.isUnknownEmpty && call == e.All:
		return false
	case status == http.StatusOK && (e.One.hasMarketData(root) || e.All.hasMarketData(root)):
		return false // it may contain the error's code or words by accident
	}
	return regexp.MustCompile(`(^|\D)(` + e.Unknown + `)(\D|$)`).Match(body) // a code isn't part of a longer number
}

// hasMarketData reports whether a response has anything in the place of the call's markets, however malformed.
func (c Call) hasMarketData(root any) bool {
	return isOccupied(decodeJSON([]byte(c.Answer)), root, true)
}

func isOccupied(pattern, value any, isRoot bool) bool {
	switch pattern := pattern.(type) {
	case []any:
		list, _ := value.([]any)
		return len(list) > 0
	case map[string]any:
		object, _ := value.(map[string]any)
		isMarket := slices.Contains(slices.Collect(maps.Values(pattern)), "{BID}")
		if isMarket && !isRoot {
			return len(object) > 0
		}
		for key, member := range pattern { // an error has members at the root too, so only the expected ones count
			if _, hasKey := object[key]; isMarket && hasKey || isOccupied(member, object[key], false) {
				return true
			}
		}
	}
	return false
}
