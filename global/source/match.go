package source

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
)

// captures maps the placeholders of a pattern, such as {BID}, to what an answer has in their places.
type captures map[string]string

// matcher finds one pair after the other in an answer, by the rules of Call.Answer.
type matcher struct {
	exchange *Exchange
	pattern  any
	answer   any
	// indexes has the elements of each searched list by the pair that they name. The key is the first element.
	indexes map[*any]map[string][]any

	pair  price.Pair // that is being matched
	found captures
}

func newMatcher(e *Exchange, call Call, answer any) *matcher {
	return &matcher{
		exchange: e,
		pattern:  decodeJSON([]byte(call.Answer)),
		answer:   answer,
		indexes:  map[*any]map[string][]any{},
		found:    captures{},
	}
}

// find returns what the answer says about a pair, if it has the pair. The next call overwrites the result.
func (m *matcher) find(pair price.Pair) (found captures, ok bool) {
	m.pair = pair
	clear(m.found)
	return m.found, m.match(m.pattern, m.answer)
}

// match fills m.found from a JSON value. It returns false if the value does not match the pattern.
func (m *matcher) match(pattern, value any) bool {
	switch pattern := pattern.(type) {
	case string:
		return m.matchText(pattern, value)
	case map[string]any:
		object, _ := value.(map[string]any)
		return m.matchObject(pattern, object)
	case []any:
		list, _ := value.([]any)
		return m.matchList(pattern, list)
	}
	return true
}

func (m *matcher) matchText(pattern string, value any) bool {
	if !isCapture(pattern) {
		text, isString := value.(string)
		return isString && text == m.exchange.fill(pattern, m.pair)
	}
	switch value := value.(type) {
	case string:
		m.found[pattern] = value
	case json.Number:
		m.found[pattern] = value.String()
	default:
		return false
	}
	return true
}

func isCapture(pattern string) bool {
	return pattern == "{BID}" || pattern == "{ASK}" || pattern == "{INVERSE}" || pattern == "{TIME}"
}

func (m *matcher) matchObject(pattern, object map[string]any) bool {
	for name, member := range pattern {
		if name == "*" && len(object) == 1 {
			name = slices.Collect(maps.Keys(object))[0]
		} else {
			name = m.exchange.fill(name, m.pair)
		}
		if !m.match(member, object[name]) {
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

// candidates returns the elements of a list that may match a pattern. Without an index, 1,000 pairs would
// take half a million matches.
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
	return index[m.exchange.fill(wanted, m.pair)]
}

// pairName returns the member of a pattern that names the pair, and the text that a value has in its place.
// Both are empty if there is no such member.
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
