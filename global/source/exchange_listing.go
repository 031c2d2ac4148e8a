package source

import (
	"bytes"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// This file decides whether an exchange lists a pair. That matters because an exchange that doesn't list a pair loses
// its vote on it, while one that is down keeps its vote and counts as failing.
//
// For example, a node requests all of an exchange's markets, and needs ETH-USDT:
//
//	The response has                               ETH-USDT is
//	BTC-USDT and ETH-USDT, with bids and asks      priced
//	BTC-USDT with a bid and an ask, no ETH-USDT    not listed
//	ETH-USDT with a null bid                       listed, but down
//	the exchange's error for an unknown pair       not listed
//	an empty list, or a proxy's error page         unknown, so the whole request fails as an outage
//
// Below, a pattern is a decoded Call.Answer or a part of it, and a value is the same part of the decoded response.

// parseResponse returns a price or an error for each pair of a request. It fails if the response neither has a
// requested market nor shows that the pairs aren't listed, as when a request for one pair gets another pair's market.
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
	// The list is needed only if a pair has no price, and may have thousands of markets.
	list := sync.OnceValue(func() marketList { return listIn(m.pattern, m.response, &listings[0].ticker) })
	results := make([]rules.Result, len(listings))
	hasRequestedMarket := false
	for i, l := range listings {
		if found, isComplete := m.find(&l.ticker); isComplete {
			results[i] = found.result(now, limit, l.isReversed)
			hasRequestedMarket = true
		} else if list().has(&l.ticker) {
			results[i] = rules.Failed(errNoOrders)
		} else {
			results[i] = rules.Failed(price.ErrNoSuchPair)
		}
	}
	if hasRequestedMarket {
		return results, true
	}
	return results, !c.isForOnePair() && list().isWellFormed()
}

// isForOnePair reports whether a call names both symbols. Coinbase's calls name one, and list all of its markets.
func (c Call) isForOnePair() bool {
	get := strings.ToLower(c.Get)
	return strings.Contains(get, "{base}") && strings.Contains(get, "{quote}")
}

// marketList is the part of a response that lists markets by name. The zero value is an empty list.
type marketList struct {
	name    string         // the template of a market's name, such as "{BASE}-{QUOTE}"
	pattern any            // the pattern of one market
	markets map[string]any // by name
}

// listIn returns the list of markets in a response to a request for the pair. It is empty if there is none.
func listIn(pattern, value any, pair *ticker) marketList {
	switch pattern := pattern.(type) {
	case map[string]any:
		object, _ := value.(map[string]any)
		return listInObject(pattern, object, pair)
	case []any:
		elements, _ := value.([]any)
		return listInArray(pattern[0], elements)
	}
	return marketList{}
}

// listInObject returns the object itself if its keys are the markets' names, and otherwise searches its members.
func listInObject(pattern, object map[string]any, pair *ticker) (list marketList) {
	for key, member := range pattern {
		text, _ := member.(string)
		switch {
		case namesPair(text) && object[key] != pair.fill(text): // the response is to another request
			return marketList{}
		case namesPair(key):
			list = marketList{name: key, pattern: member, markets: object}
		case list.name == "": // no list has been found yet
			list = listIn(member, object[key], pair)
		}
	}
	return list
}

// listInArray indexes an array in which each market has its own name.
func listInArray(marketPattern any, elements []any) marketList {
	list := marketList{pattern: marketPattern, markets: map[string]any{}}
	list.name, _ = pairName(marketPattern, nil)
	for _, element := range elements[:min(len(elements), maxList)] {
		if _, name := pairName(marketPattern, element); name != "" {
			list.markets[name] = element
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
// because some exchanges send that error with 200 and others with 500. Neither is a match of Exchange.Unknown, which
// may be as short as "pair" or "10001", so the responses that could match it by accident are ruled out first.
func (e *Exchange) saysUnknown(call Call, status int, body []byte, root any) bool {
	switch {
	case status == http.StatusNotFound && e.unknownText != "" && bytes.Contains(body, []byte(e.unknownText)):
		return true
	case root == nil, status > http.StatusInternalServerError, isRejectionStatus(status):
		return false // it isn't JSON, or the server is down or has rejected this client
	case listIn(decodeJSON([]byte(e.All.Answer)), root, &ticker{}).isWellFormed():
		return false // it is a list of markets, whatever its status says
	case status == http.StatusOK && e.isUnknownEmpty && call == e.All:
		return false // it is an empty list, which only looks like this exchange's response for an unknown pair
	case status == http.StatusOK && (e.One.hasMarketData(root) || e.All.hasMarketData(root)):
		return false // it has markets that couldn't be read, as after a change of format
	}
	return regexp.MustCompile(`(^|\D)(` + e.Unknown + `)(\D|$)`).Match(body) // a code isn't part of a longer number
}

// hasMarketData reports whether a response has anything where the call's markets belong, however malformed:
//
//	Pattern                          Has market data          Has none
//	{"data":[{"bid":"{BID}"}]}       {"data":[{"x":1}]}       {"code":51001,"data":[]}
//	{"data":{"bid":"{BID}"}}         {"data":{"x":1}}         {"code":200000,"data":null}
//	{"bid":"{BID}","ask":"{ASK}"}    {"ask":"none"}           {"message":"NotFound"}
func (c Call) hasMarketData(root any) bool {
	pattern := decodeJSON([]byte(c.Answer))
	if market, _ := pattern.(map[string]any); isMarketPattern(market) {
		// The whole response is the market. An error is a non-empty object too, so only the market's own keys count.
		object, _ := root.(map[string]any)
		return sharesKey(market, object)
	}
	return hasNonEmptyMarkets(pattern, root)
}

// hasNonEmptyMarkets follows the pattern down to its array or market object, and reports whether the value has a
// non-empty one in the same place.
func hasNonEmptyMarkets(pattern, value any) bool {
	switch pattern := pattern.(type) {
	case []any:
		elements, _ := value.([]any)
		return len(elements) > 0
	case map[string]any:
		object, _ := value.(map[string]any)
		if isMarketPattern(pattern) {
			return len(object) > 0
		}
		for key, member := range pattern {
			if hasNonEmptyMarkets(member, object[key]) {
				return true
			}
		}
	}
	return false
}

// isMarketPattern reports whether an object in a pattern has the bid as one of its members.
func isMarketPattern(pattern map[string]any) bool {
	for _, member := range pattern {
		if member == "{BID}" {
			return true
		}
	}
	return false
}

func sharesKey(a, b map[string]any) bool {
	for key := range a {
		if _, ok := b[key]; ok {
			return true
		}
	}
	return false
}
