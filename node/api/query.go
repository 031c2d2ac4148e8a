package api

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	maxQuery     = 1 << 10 // bytes
	maxListQuery = 8 << 10 // bytes, on a route that takes a list of pairs
	maxLimit     = 500     // results per response
	defaultLimit = 100
	defaultEvery = time.Hour
)

// query holds a request's parsed parameters.
type query struct {
	now              time.Time           // reference for relative times such as -2h
	pair             price.Pair          // empty means all pairs or the first, depending on the route
	pairs            map[price.Pair]bool // nil if not specified
	id               []byte              // ID or ID prefix; empty matches all
	since, until, at time.Time           // zero if not specified
	every            time.Duration
	cursor           store.Cursor
	limit            int
	verify, pending  bool
}

// parseQuery parses the named parameters from a request.
func parseQuery(r *http.Request, names []string) (query, error) {
	raw, err := rawParameters(r, names)
	if err != nil {
		return query{}, err
	}
	q := query{now: time.Now(), every: defaultEvery, limit: defaultLimit}
	for _, name := range names {
		text, given := raw[name]
		if !given {
			continue
		}
		if err := parameters[name].set(&q, text); err != nil {
			return query{}, problemf(http.StatusBadRequest, "invalid %s %.80q: %s", name, text, err)
		}
	}
	err = q.setRange(raw)
	return q, err
}

// rawParameters returns the unparsed values of the named path and query parameters. It rejects unknown and
// repeated parameters instead of silently ignoring them. An empty or whitespace-only query value is treated
// as absent.
func rawParameters(r *http.Request, names []string) (map[string]string, error) {
	limit := maxQuery
	if slices.Contains(names, "pairs") {
		limit = maxListQuery
	}
	if len(r.URL.RawQuery) > limit {
		return nil, problemf(http.StatusRequestURITooLong, "query string is longer than %d bytes", limit)
	}
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, problemf(http.StatusBadRequest, "invalid query string: %s", err)
	}
	raw := map[string]string{}
	for _, name := range names {
		if inPath := r.PathValue(name); inPath != "" {
			raw[name] = inPath
			continue
		}
		if count := len(values[name]); count > 1 {
			return nil, problemf(http.StatusBadRequest, "parameter %s appears %d times; use it once", name, count)
		}
		if text := values.Get(name); input.Trim(text) != "" {
			raw[name] = text
		}
		delete(values, name)
	}
	maps.DeleteFunc(values, func(name string, _ []string) bool { return addedByOthers.MatchString(name) })
	if len(values) > 0 { // the known ones were deleted above
		return nil, unknownParameter(slices.Sorted(maps.Keys(values))[0], names)
	}
	return raw, nil
}

// addedByOthers matches the parameters that HTTP libraries add to defeat caches, and that sites add to track links.
var addedByOthers = regexp.MustCompile(`^(_|utm_.*|.*clid)$`)

func unknownParameter(name string, known []string) error {
	hint := "this route accepts " + strings.Join(known, ", ")
	switch {
	case name == "format":
		hint = "for CSV, use /v1/prices.csv or /v1/candles.csv"
	case len(known) == 0:
		hint = "this route has no parameters"
	}
	return problemf(http.StatusBadRequest, "unknown parameter %.40q; %s", name, hint)
}

// setRange parses the start and end of the range together, because the meaning of the end can depend on the
// start. It rejects a request that uses both a parameter and its alias.
func (q *query) setRange(raw map[string]string) (err error) {
	for _, names := range [][2]string{{"since", "from"}, {"until", "to"}} {
		if raw[names[0]] != "" && raw[names[1]] != "" {
			return problemf(http.StatusBadRequest, "%s is an alias for %s; use only one", names[0], names[1])
		}
	}
	since := cmp.Or(raw["since"], raw["from"])
	until := cmp.Or(raw["until"], raw["to"])
	if since == "" || until == "" {
		return nil
	}
	q.since, q.until, err = input.Range(normalizeTime(since, q.now), normalizeTime(until, q.now), q.now)
	if err != nil {
		return problemf(http.StatusBadRequest, "invalid time range %.80q to %.80q: %s", since, until, err)
	}
	return nil
}

// parameter defines how a request parameter is documented and parsed.
type parameter struct {
	description string // shown in /v1/openapi.json and on /api
	pattern     string // regular expression for /v1/openapi.json; optional
	set         func(q *query, text string) error
}

// parameters defines the parameters of all routes, by name.
var parameters = map[string]parameter{
	"pair": {
		description: "Pair name, such as ETH-USD or eth/usd.",
		set:         setter(input.Pair, func(q *query) *price.Pair { return &q.pair }),
	},
	"pairs": {
		description: "Comma-separated list of pairs, such as ETH-USD,BTC-USD.",
		set:         setter(parsePairs, func(q *query) *map[price.Pair]bool { return &q.pairs }),
	},
	"id": {
		description: "Price ID: 0x followed by 64 hex digits. /v1/rounds also accepts a prefix of even length.",
		pattern:     `^(0x)?([0-9a-fA-F]{2}){1,32}$`,
		set:         setter(parseID, func(q *query) *[]byte { return &q.id }),
	},
	"round": atParameter("Start of the round, or any time within it. " + timeFormats),
	"at":    atParameter("Return the latest signed price as of this time. " + timeFormats),
	"from":  startParameter("Start of the range (inclusive). " + timeFormats + " 24h means 24 hours ago."),
	"to":    endParameter("End of the range (exclusive). " + timeFormats),
	"since": startParameter("Alias for from."),
	"until": endParameter("Alias for to."),
	"every": {
		description: "Candle interval, such as 5m or 1d. It must be 7d or divide a day evenly. Default: 1h.",
		set:         setter(store.ParseEvery, func(q *query) *time.Duration { return &q.every }),
	},
	"limit": {
		description: "Maximum number of results, from 1 to 500. Default: 100.",
		pattern:     `^[0-9]+$`,
		set:         setter(parseLimit, func(q *query) *int { return &q.limit }),
	},
	"cursor": {
		description: "Pagination cursor: the next field of the previous response.",
		set:         setter(parseCursor, func(q *query) *store.Cursor { return &q.cursor }),
	},
	"pending": {
		description: "If true or 1, the list includes the node's pending prices, with stored: false. Default: false.",
		set:         setter(input.Bool, func(q *query) *bool { return &q.pending }),
	},
	"verify": {
		description: "If true or 1, the node verifies each proof and adds the result as verified. Default: false.",
		set:         setter(input.Bool, func(q *query) *bool { return &q.verify }),
	},
}

// setter returns a function that parses a value and stores it in a field of query.
func setter[T any](parse func(string) (T, error), field func(*query) *T) func(*query, string) error {
	return func(q *query, text string) error {
		value, err := parse(text)
		*field(q) = value
		return err
	}
}

const timeFormats = "Formats: 2026-01-02T03:04:05Z, 2026-01-02 03:04 (UTC), Unix seconds, now or -2h."

func atParameter(description string) parameter {
	return parameter{description: description, set: func(q *query, text string) (err error) {
		q.at, err = parseTime(input.TimeBefore, text, q.now)
		return err
	}}
}

func startParameter(description string) parameter {
	return parameter{description: description, set: func(q *query, text string) (err error) {
		q.since, err = parseTime(input.Start, text, q.now)
		return err
	}}
}

func endParameter(description string) parameter {
	return parameter{description: description, set: func(q *query, text string) (err error) {
		q.until, err = parseTime(input.TimeBefore, text, q.now)
		return err
	}}
}

func parsePairs(list string) (map[price.Pair]bool, error) {
	pairs := map[price.Pair]bool{}
	for name := range strings.SplitSeq(list, ",") {
		pair, err := input.Pair(name)
		if err != nil {
			return nil, fmt.Errorf("pair %.40q: %w", name, err)
		}
		pairs[pair] = true
	}
	return pairs, nil
}

// selects reports whether the request names a pair, in either pair or pairs. Naming none selects all.
func (q *query) selects(pair price.Pair) bool {
	if q.pair == "" && q.pairs == nil {
		return true
	}
	return pair == q.pair || q.pairs[pair]
}

// parseID parses a price ID or an ID prefix.
func parseID(text string) ([]byte, error) {
	digits := strings.TrimPrefix(strings.ToLower(input.Trim(text)), "0x")
	id, err := hex.DecodeString(digits)
	if err != nil || len(id) == 0 || len(id) > len(signing.Digest{}) {
		return nil, errors.New("expected 0x followed by an even number of hex digits, at most 64")
	}
	return id, nil
}

func parseLimit(text string) (int, error) { return input.Int(text, 1, maxLimit) }

// parseCursor accepts any string. Cursors are opaque here and are validated where they are used.
func parseCursor(text string) (store.Cursor, error) { return store.Cursor(text), nil }

type timeParser func(text string, now time.Time) (time.Time, error)

// parseTime parses a time with a parser from package input, and requires a year from 1970 to 9999.
func parseTime(parse timeParser, text string, now time.Time) (time.Time, error) {
	if number, err := strconv.Atoi(input.Trim(text)); err == nil && number < 0 {
		// Package input would only suggest adding a unit, but an API client more likely meant a Unix
		// timestamp.
		return time.Time{}, errors.New("a Unix timestamp cannot be negative; for a relative time, add a unit, as in -2h")
	}
	t, err := parse(normalizeTime(text, now), now)
	if err != nil {
		return time.Time{}, err
	}
	if t.Unix() < 0 || t.Year() > 9999 {
		return time.Time{}, errors.New("year must be from 1970 to 9999")
	}
	return t, nil
}

// normalizeTime converts two API-only time formats (see unixToRFC3339 and restorePlus) into ones that package
// input accepts. Any other text is returned unchanged.
func normalizeTime(text string, now time.Time) string {
	for _, candidate := range []string{text, unixToRFC3339(text), restorePlus(text)} {
		if _, err := input.TimeBefore(candidate, now); err == nil {
			return candidate
		}
	}
	return text
}

// unixToRFC3339 converts Unix seconds to RFC 3339. This allows small values: clients send since=1 to mean
// "from the beginning".
func unixToRFC3339(text string) string {
	seconds, err := strconv.ParseUint(input.Trim(text), 10, 32)
	if err != nil {
		return text
	}
	return global.RFC3339(time.Unix(int64(seconds), 0))
}

// restorePlus replaces the last space that precedes a digit with a "+". An unescaped "+" in a query string,
// as in 12:00:00+01:00, is decoded as a space.
func restorePlus(text string) string {
	lastDigit := strings.LastIndexAny(text, "0123456789")
	space := strings.LastIndexByte(text[:lastDigit+1], ' ')
	if space < 0 {
		return text
	}
	return text[:space] + "+" + text[space+1:]
}
