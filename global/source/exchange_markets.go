package source

import (
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// maxList is the number of array elements that are searched for a pair.
const maxList = 10_000

// marketList is the markets in a response, whichever shape of Call.Answer they have. A single market is a list of one.
//
// Below, a pattern is a decoded Call.Answer or a part of it, and a value is the same part of the decoded response.
type marketList struct {
	name    string         // the template of a market's name, such as "{BASE}-{QUOTE}"; empty if it has none
	pattern any            // the pattern of one market
	markets map[string]any // by name

	// These fields come from the objects that enclose the markets.
	shared        captures // the time
	isMisdirected bool     // they name another symbol, so the response is to another request

	// hasData is true if the response has anything where the markets belong, however malformed:
	//
	//	Pattern                          Has data                 Has none
	//	{"data":[{"bid":"{BID}"}]}       {"data":[{"x":1}]}       {"code":51001,"data":[]}
	//	{"data":{"bid":"{BID}"}}         {"data":{"x":1}}         {"code":200000,"data":null}
	//	{"bid":"{BID}","ask":"{ASK}"}    {"ask":"none"}           {"message":"NotFound"}
	hasData bool
}

// marketsIn returns the markets in the response to a request that includes the pair.
func (c Call) marketsIn(root any, pair *ticker) (list marketList) {
	pattern := decodeJSON([]byte(c.Answer))
	list.search(pattern, root, pair)
	if list.isMisdirected {
		list.markets = nil
	}
	// If the whole response is the market, only the market's own keys count, because an error is an object too.
	if members, _ := pattern.(map[string]any); isMarket(members) {
		object, _ := root.(map[string]any)
		list.hasData = sharesKey(members, object)
	}
	return list
}

// search follows a pattern down to the markets.
func (l *marketList) search(pattern, value any, pair *ticker) {
	switch pattern := pattern.(type) {
	case string:
		l.shared.set(pattern, value)
		l.isMisdirected = l.isMisdirected || namesPair(pattern) && value != pair.fill(pattern)
	case []any:
		array, _ := value.([]any)
		l.hasData = len(array) > 0
		if len(pattern) == 1 {
			l.index(pattern[0], array)
		} else { // a single market, with its values by position
			l.index(pattern, []any{value})
		}
	case map[string]any:
		object, _ := value.(map[string]any)
		l.searchObject(pattern, object, pair)
	}
}

func (l *marketList) searchObject(pattern, object map[string]any, pair *ticker) {
	switch key := slices.Collect(maps.Keys(pattern))[0]; { // the first two shapes have only one key
	case namesPair(key):
		l.name, l.pattern, l.markets = key, pattern[key], object
	case key == "*":
		if len(object) == 1 {
			l.index(pattern[key], slices.Collect(maps.Values(object)))
		}
	case isMarket(pattern):
		l.index(pattern, []any{object})
	default: // an enclosing object
		for key, member := range pattern {
			l.search(member, object[key], pair)
		}
		return
	}
	l.hasData = len(object) > 0
}

// isMarket reports whether an object in a pattern has the bid, or that side of the book, as one of its members.
func isMarket(pattern map[string]any) bool {
	for _, member := range pattern {
		if member == "{BID}" || reflect.DeepEqual(member, []any{"{BID}"}) {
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

// index stores markets under the names that they contain. If a name is repeated, the first market counts.
func (l *marketList) index(pattern any, markets []any) {
	markets = markets[:min(len(markets), maxList)]
	l.name, _ = nameOf(pattern, nil)
	l.pattern, l.markets = pattern, make(map[string]any, len(markets))
	for _, market := range slices.Backward(markets) {
		_, name := nameOf(pattern, market)
		l.markets[name] = market
	}
}

// nameOf returns the template of the name in a market's pattern, and the market's name. Both are empty if the pattern
// has no name.
func nameOf(pattern, market any) (template, name string) {
	switch pattern := pattern.(type) {
	case map[string]any:
		object, _ := market.(map[string]any)
		for key, member := range pattern {
			if text, _ := member.(string); namesPair(text) {
				name, _ = object[key].(string)
				return text, name
			}
		}
	case []any: // the name comes first
		if text, _ := pattern[0].(string); namesPair(text) {
			if array, _ := market.([]any); len(array) > 0 {
				name, _ = array[0].(string)
			}
			return text, name
		}
	}
	return "", ""
}

// namesPair reports whether a template has a placeholder for a symbol.
func namesPair(template string) bool {
	return strings.Contains(template, "{") && !slices.Contains([]string{"{BID}", "{ASK}", "{INVERSE}", "{TIME}"}, template)
}

// find returns the values of a pair's market.
func (l *marketList) find(pair *ticker) (found captures, isListed bool) {
	market, isListed := l.markets[pair.fill(l.name)]
	found = l.shared
	found.capture(l.pattern, market)
	return found, isListed
}

// isWellFormed reports whether some market has a name of the expected form, a bid and an ask. After a change of format,
// a pair that seems to be missing may well be there.
func (l *marketList) isWellFormed() bool {
	const upper, lower = "[A-Z0-9]+", "[a-z0-9]+"
	form := regexp.MustCompile("^" + strings.NewReplacer("{:}", ":?", "{base}", lower, "{quote}", lower,
		"{BASE}", upper, "{QUOTE}", upper, "{Base}", upper, "{Quote}", upper).Replace(l.name) + "$")
	for name, market := range l.markets {
		var found captures
		found.capture(l.pattern, market)
		if found.hasOrders() && form.MatchString(name) {
			return true
		}
	}
	return false
}
