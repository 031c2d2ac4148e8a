package source

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// inverseDigits is the number of significant digits of an inverted rate. Further digits are inexact.
const inverseDigits = 10

var errNoOrders error = &requestError{
	error: errors.New("the market has no usable bid or ask"),
	cause: CauseMalformed,
	remedy: "A market without a bid or ask has no orders. If that lasts, remove that source for the pair, " +
		"in GP_FEEDS or GP_SOURCES.",
}

// decodeJSON decodes a JSON value, or returns nil if it is malformed. Numbers are kept as text to avoid
// rounding.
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

// captures holds what a response has in place of a pattern's placeholders. A price is "" if it is null.
type captures struct {
	bid, ask, time    string
	hasAsk, isInverse bool // without {ASK}, bid is a single rate, which may be an {INVERSE}
	lacksPrice        bool // a price is missing, or is neither text, a number nor null
	lacksTime         bool // the time is missing, or is neither text nor a number
}

// missing represents a JSON field or element that a response doesn't have. Unlike null, it isn't an empty price.
type missing struct{}

// capture follows a pattern through a value, and stores what it finds at the placeholders.
func (c *captures) capture(pattern, value any) {
	switch pattern := pattern.(type) {
	case string:
		c.set(pattern, value)
	case map[string]any:
		object, _ := value.(map[string]any)
		for key, member := range pattern {
			if found, ok := object[key]; ok {
				c.capture(member, found)
			} else {
				c.capture(member, missing{})
			}
		}
	case []any:
		array, isArray := value.([]any)
		if isEmpty := len(array) == 0 && (isArray || value == nil); isEmpty && len(pattern) == 1 {
			array = []any{nil} // a side of a book, without orders
		}
		for i, element := range pattern {
			if i < len(array) {
				c.capture(element, array[i])
			} else {
				c.capture(element, missing{})
			}
		}
	}
}

func (c *captures) set(placeholder string, value any) {
	text, isText := value.(string)
	if number, ok := value.(json.Number); ok {
		text, isText = number.String(), true
	}
	switch placeholder {
	case "{BID}", "{INVERSE}":
		c.bid, c.isInverse = text, placeholder == "{INVERSE}"
	case "{ASK}":
		c.ask, c.hasAsk = text, true
	case "{TIME}":
		c.time, c.lacksTime = text, !isText
		return
	default: // the market's name
		return
	}
	c.lacksPrice = c.lacksPrice || !isText && value != nil
}

// hasOrders reports whether no price is missing, null, empty or zero.
func (c captures) hasOrders() bool {
	isZero := func(text string) bool { return strings.Trim(text, "0.") == "" }
	return !isZero(c.bid) && (!c.hasAsk || !isZero(c.ask))
}

// result returns the midpoint of bid and ask as the price, unless they are stale, crossed or too far apart.
func (c captures) result(now time.Time, limit time.Duration) rules.Result {
	if !c.hasOrders() {
		return rules.Failed(errNoOrders)
	}
	bid, ask, err := c.bidAndAsk()
	if err != nil {
		return rules.Failed(newRequestError(CauseMalformed, "%w", err))
	}
	if c.time != "" && now.Sub(parseUnixTime(c.time)) > limit {
		return rules.Failed(newRequestError(CauseMalformed, "stale price from %s", parseUnixTime(c.time).UTC()))
	}
	return resultOfBook(bid, ask, bid.Middle(ask))
}

// bidAndAsk returns the captured bid and ask. If the exchange has only a single rate, both are that rate.
func (c captures) bidAndAsk() (bid, ask price.Price, err error) {
	bid, err = parsePrice(c.bid)
	if c.isInverse {
		bid = bid.Inverse(inverseDigits)
	}
	if err != nil || !c.hasAsk {
		return bid, bid, err
	}
	ask, err = parsePrice(c.ask)
	return bid, ask, err
}

// parseUnixTime parses a Unix timestamp in seconds or milliseconds. Invalid text yields 1970, which is
// rejected as stale.
func parseUnixTime(text string) time.Time {
	number, _ := strconv.ParseInt(text, 10, 64)
	if number < minUnixMilli {
		return time.Unix(number, 0)
	}
	return time.UnixMilli(number)
}

// resultOfBook returns mid as the price, unless the book is crossed or wide. It must be the last check of a price,
// because the rules assume that a wide book is otherwise valid.
func resultOfBook(bid, ask, mid price.Price) rules.Result {
	if bid.Compare(ask) > 0 {
		return rules.Failed(newRequestError(CauseMalformed, "bid %s is above ask %s", bid, ask))
	}
	result := rules.FromBook(bid, ask, mid)
	if result.Err != nil {
		result.Err = &requestError{
			error: result.Err,
			cause: CauseMalformed,
			remedy: "To accept wider spreads, use GP_PRICERULE=median with at least three sources, " +
				"and set GP_MEDIANTOLERANCE (or the pair's tolerance in GP_FEEDS) above the spread.",
		}
	}
	return result
}
