package source

import (
	"bytes"
	"net/http"
	"regexp"
	"slices"
	"strings"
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
	case e.saysUnknown(r, status, body, root):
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
	list := c.marketsIn(root, &listings[0].ticker)
	results := make([]rules.Result, len(listings))
	hasRequestedMarket := false
	for i, l := range listings {
		switch found, isListed := list.find(&l.ticker); {
		case !isListed:
			results[i] = rules.Failed(price.ErrNoSuchPair)
		case found.lacksPrice || found.lacksTime:
			results[i] = rules.Failed(errNoOrders)
		default:
			results[i] = found.result(now, limit)
			hasRequestedMarket = true
		}
	}
	return results, hasRequestedMarket || !c.isForOnePair() && list.isWellFormed()
}

// isForOnePair reports whether a call names both symbols. Coinbase's calls name one, and list all of its markets.
func (c Call) isForOnePair() bool {
	get := strings.ToLower(c.Get)
	return strings.Contains(get, "{base}") && strings.Contains(get, "{quote}")
}

// saysUnknown reports whether a response is the exchange's error for an unknown pair. The status alone is not enough,
// because some exchanges send that error with 200 and others with 500. Neither is a match of Exchange.Unknown, which
// may be as short as "pair" or "10001", so the responses that could match it by accident are ruled out first.
func (e *Exchange) saysUnknown(r request, status int, body []byte, root any) bool {
	one, all := e.One.marketsIn(root, &r.listings[0].ticker), e.All.marketsIn(root, &r.listings[0].ticker)
	namesSymbol := namesPair(r.call.Get) || r.selected != ""
	switch {
	case status == http.StatusNotFound && e.unknownText != "" && bytes.Contains(body, []byte(e.unknownText)):
		return true
	case root == nil, status > http.StatusInternalServerError, isRejectionStatus(status):
		return false // it isn't JSON, or the server is down or has rejected this client
	case all.isWellFormed():
		return false // it is a list of markets, whatever its status says
	case status == http.StatusOK && !namesSymbol:
		return false // it is an empty list, because the request has no symbol that could be unknown
	case status == http.StatusOK && (one.hasData || all.hasData):
		return false // it has markets that couldn't be read, as after a change of format
	}
	return regexp.MustCompile(`(^|\D)(` + e.Unknown + `)(\D|$)`).Match(body) // a code isn't part of a longer number
}
