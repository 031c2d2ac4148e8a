package source

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

const (
	maxList       = 10_000 // array elements searched for a pair
	inverseDigits = 10     // significant digits of an inverted rate; further digits are inexact
)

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

// result returns the midpoint of bid and ask as the price, unless they are stale, crossed or too far apart. If
// they are those of the opposite market, it inverts them.
func (c captures) result(now time.Time, limit time.Duration, isReversed bool) rules.Result {
	if !c.hasOrders() {
		return rules.Failed(errNoOrders)
	}
	bid, ask, err := c.bidAndAsk()
	if err != nil {
		return rules.Failed(newRequestError(CauseMalformed, "%w", err))
	}
	if text := c["{TIME}"]; text != "" {
		if at := parseUnixTime(text); now.Sub(at) > limit {
			return rules.Failed(newRequestError(CauseMalformed, "stale price from %s", at.UTC()))
		}
	}
	mid := bid.Middle(ask)
	if isReversed {
		bid, ask, mid = ask.Inverse(rules.ConvertedDigits), bid.Inverse(rules.ConvertedDigits), mid.Inverse(rules.ConvertedDigits)
	}
	return resultOfBook(bid, ask, mid)
}

// hasOrders reports whether no captured price is null, empty or zero.
func (c captures) hasOrders() bool {
	for _, name := range []string{"{BID}", "{ASK}", "{INVERSE}"} {
		if text, ok := c[name]; ok && strings.Trim(text, "0.") == "" {
			return false
		}
	}
	return true
}

// bidAndAsk returns the captured bid and ask. If the exchange has only a single rate, both are that rate.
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

// parseUnixTime parses a Unix timestamp in seconds or milliseconds. Invalid text yields 1970, which is
// rejected as stale.
func parseUnixTime(text string) time.Time {
	number, _ := strconv.ParseInt(text, 10, 64)
	if number < minUnixMilli {
		return time.Unix(number, 0)
	}
	return time.UnixMilli(number)
}

// captures maps a pattern's placeholders, such as {BID}, to their values in a response.
type captures map[string]string

// matcher looks up pairs in a response, following the rules of Call.Answer.
type matcher struct {
	pattern  any
	response any
	// indexes caches the elements of each searched array by pair name. Arrays are keyed by the address of
	// their first element.
	indexes map[*any]map[string][]any

	pair  *ticker // the pair being matched; if nil, any market matches
	found captures
}

func newMatcher(call Call, response any) *matcher {
	return &matcher{
		pattern:  decodeJSON([]byte(call.Answer)),
		response: response,
		indexes:  map[*any]map[string][]any{},
		found:    captures{},
	}
}

// find returns the values for a pair, if the response contains it. The next call overwrites the result.
func (m *matcher) find(pair *ticker) (found captures, ok bool) {
	m.pair = pair
	clear(m.found)
	return m.found, m.match(m.pattern, m.response)
}

// match reports whether a JSON value matches the pattern, and stores the captured values in m.found.
func (m *matcher) match(pattern, value any) bool {
	switch pattern := pattern.(type) {
	case string:
		return m.matchText(pattern, value)
	case map[string]any:
		object, _ := value.(map[string]any)
		return m.matchObject(pattern, object)
	case []any:
		list, isList := value.([]any)
		if first, _ := pattern[0].(string); len(pattern) == 1 && isCapture(first) { // a side of a book: price, size
			if len(list) == 0 {
				return (isList || value == nil) && m.matchText(first, nil)
			}
			return m.matchText(first, list[0])
		}
		return m.matchList(pattern, list)
	}
	return true
}

func (m *matcher) matchText(pattern string, value any) bool {
	if m.pair == nil && (pattern == "{TIME}" || namesPair(pattern)) {
		return true
	}
	if !isCapture(pattern) {
		text, isString := value.(string)
		return isString && text == m.pair.fill(pattern)
	}
	switch value := value.(type) {
	case string:
		m.found[pattern] = value
	case json.Number:
		m.found[pattern] = value.String()
	case nil: // a market without orders
		m.found[pattern] = ""
		return pattern != "{TIME}"
	default:
		return false
	}
	return true
}

func isCapture(pattern string) bool {
	return pattern == "{BID}" || pattern == "{ASK}" || pattern == "{INVERSE}" || pattern == "{TIME}"
}

// missing stands for a member that an object doesn't have. Unlike null, it doesn't match a price.
type missing struct{}

func (m *matcher) matchObject(pattern, object map[string]any) bool {
	for name, member := range pattern {
		if name == "*" && len(object) == 1 {
			name = slices.Collect(maps.Keys(object))[0]
		} else {
			name = m.pair.fill(name)
		}
		value, ok := object[name]
		if !ok {
			value = missing{}
		}
		if !m.match(member, value) {
			return false
		}
	}
	return true
}

func (m *matcher) matchList(pattern, list []any) bool {
	if len(list) < len(pattern) {
		return false
	}
	if len(pattern) == 1 {
		searched := m.candidates(pattern[0], list[:min(len(list), maxList)])
		return slices.ContainsFunc(searched, func(element any) bool { return m.match(pattern[0], element) })
	}
	for i := range pattern {
		if !m.match(pattern[i], list[i]) {
			return false
		}
	}
	return true
}

// candidates returns the elements of list that may match the pattern. Without an index, 1,000 pairs would
// need half a million match attempts.
func (m *matcher) candidates(pattern any, list []any) []any {
	wanted, _ := pairName(pattern, nil)
	if wanted == "" || len(list) == 1 {
		return list
	}
	index := m.indexes[&list[0]]
	if index == nil {
		index = make(map[string][]any, len(list))
		for _, element := range list {
			_, name := pairName(pattern, element)
			index[name] = append(index[name], element)
		}
		m.indexes[&list[0]] = index
	}
	return index[m.pair.fill(wanted)]
}

// pairName returns the template in pattern that identifies the pair, and the corresponding string in value.
// Both are empty if the pattern has no such template.
func pairName(pattern, value any) (wanted, name string) {
	switch pattern := pattern.(type) {
	case map[string]any:
		object, _ := value.(map[string]any)
		for key, member := range pattern {
			if text, _ := member.(string); namesPair(text) {
				name, _ = object[key].(string)
				return text, name
			}
		}
	case []any: // the name comes first
		if text, _ := pattern[0].(string); namesPair(text) {
			if list, _ := value.([]any); len(list) > 0 {
				name, _ = list[0].(string)
			}
			return text, name
		}
	}
	return "", ""
}

func namesPair(pattern string) bool { return strings.Contains(pattern, "{") && !isCapture(pattern) }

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
