package source

import (
	"bytes"
	"encoding/json"
	"math/big"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

const (
	maxSpread     = 10_000          // ppm between bid and ask; a wider book has no price
	maxAge        = 2 * time.Minute // of an answer that says its time
	maxList       = 10_000          // elements of a list that are searched for a pair
	inverseDigits = 10              // of a price that is the inverse of a rate: more are not exact

	// Longer numbers and exponents would take too long to expand. Both limits are in characters.
	maxNumber   = 100
	maxExponent = 3
)

// readAnswer returns a price or an error for each pair of a request. It fails if the body says nothing about
// any of them.
func (e *Exchange) readAnswer(
	r request, status int, body []byte, now time.Time,
) ([]price.SourcePrice, *requestError) {
	root := decodeJSON(body)
	answers := slices.Repeat([]price.SourcePrice{{Err: price.ErrNoSuchPair}}, len(r.pairs))
	search := newMatcher(e, r.call, root)
	hasPair := false
	for i, pair := range r.pairs {
		found, ok := search.find(pair)
		if !ok {
			continue
		}
		middle, err := found.middle(now)
		if err != nil && status != http.StatusOK {
			continue // an error in the form of a list can match a pattern
		}
		answers[i] = price.SourcePrice{Price: middle, Err: err}
		hasPair = true
	}
	switch {
	case hasPair && status == http.StatusOK:
		return answers, nil
	case !hasPair && root != nil && e.saysUnknown(r.pairs[0], status, body):
		return answers, nil
	case status != http.StatusOK:
		return nil, newRequestError(CauseStatus, "status %d %s", status, http.StatusText(status))
	}
	return nil, newRequestError(CauseMalformed, "no prices in the answer %.100q", body)
}

// saysUnknown reports whether an answer says that the exchange lacks a pair. The status alone proves nothing:
// some exchanges say so with 200, others with 500.
func (e *Exchange) saysUnknown(pair price.Pair, status int, body []byte) bool {
	if status == http.StatusTooManyRequests || status > http.StatusInternalServerError {
		return false
	}
	return regexp.MustCompile(e.fill(e.Unknown, pair)).Match(body)
}

// decodeJSON returns a JSON value, or nil if it is malformed. Numbers stay text, because floats would round.
func decodeJSON(text []byte) any {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var value any
	err := decoder.Decode(&value)
	if err != nil || decoder.More() {
		return nil
	}
	return value
}

// middle returns the middle of bid and ask, unless they are crossed, far apart or old.
func (c captures) middle(now time.Time) (price.Price, error) {
	bid, ask, err := c.bidAndAsk()
	if err != nil {
		return price.Price{}, newRequestError(CauseMalformed, "%w", err)
	}
	if bid.Compare(ask) > 0 || !ask.Within(bid, maxSpread) {
		return price.Price{}, newRequestError(CauseMalformed, "bid %s and ask %s make no price", bid, ask)
	}
	if text := c["{TIME}"]; text != "" {
		at := parseUnixTime(text)
		if now.Sub(at) > maxAge {
			return price.Price{}, newRequestError(CauseMalformed, "the prices are of %s", at.UTC())
		}
	}
	return bid.Middle(ask), nil
}

// bidAndAsk returns the same price twice for an exchange that has only one rate.
func (c captures) bidAndAsk() (bid, ask price.Price, err error) {
	if text := c["{INVERSE}"]; text != "" {
		rate, err := parsePrice(text)
		inverse := rate.Inverse(inverseDigits)
		return inverse, inverse, err
	}
	bid, err = parsePrice(c["{BID}"])
	askText, hasAsk := c["{ASK}"]
	if err != nil || !hasAsk {
		return bid, bid, err
	}
	ask, err = parsePrice(askText)
	return bid, ask, err
}

// parsePrice reads a price, which may have an exponent, such as "4.3E8".
func parsePrice(text string) (price.Price, error) {
	_, exponent, hasExponent := strings.Cut(strings.ToLower(text), "e")
	if hasExponent && len(exponent) <= maxExponent && len(text) <= maxNumber {
		if exact, ok := new(big.Rat).SetString(text); ok {
			text = exact.FloatString(price.Decimals)
		}
	}
	return price.Parse(text)
}

// parseUnixTime reads seconds or milliseconds since 1970. Other text gives 1970, which is too old.
func parseUnixTime(text string) time.Time {
	number, _ := strconv.ParseInt(text, 10, 64)
	if number < 100_000_000_000 { // milliseconds passed this number in 1973
		return time.Unix(number, 0)
	}
	return time.UnixMilli(number)
}
