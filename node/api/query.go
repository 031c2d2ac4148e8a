package api

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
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
	maxLimit     = 500     // entries of one answer
	defaultLimit = 100
	defaultEvery = time.Hour
)

// query is what a request asks for: the values of its route's parameters.
type query struct {
	now              time.Time  // times such as -2h count from here
	pair             price.Pair // empty: all, or the first
	id               []byte     // how an id begins; empty: all
	since, until, at time.Time  // zero: not given
	every            time.Duration
	cursor           store.Cursor
	limit            int
	verify           bool
}

// parseQuery reads the named parameters of a request.
func parseQuery(r *http.Request, names []string) (query, error) {
	texts, err := parameterTexts(r, names)
	if err != nil {
		return query{}, err
	}
	q := query{now: time.Now(), every: defaultEvery, limit: defaultLimit}
	for _, name := range names {
		text, given := texts[name]
		if !given {
			continue
		}
		if err := parameters[name].set(&q, text); err != nil {
			return query{}, problemf(http.StatusBadRequest, "%s is %.80q: %s", name, text, err)
		}
	}
	err = q.setRange(texts)
	return q, err
}

// parameterTexts returns the named parameters from a request's path and query. It refuses unknown and
// repeated parameters, so that none is silently ignored. A blank value in the query counts as not given.
func parameterTexts(r *http.Request, names []string) (map[string]string, error) {
	if len(r.URL.RawQuery) > maxQuery {
		return nil, problemf(http.StatusRequestURITooLong, "the query has more than %d bytes", maxQuery)
	}
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, problemf(http.StatusBadRequest, "the query can't be read: %s", err)
	}
	texts := map[string]string{}
	for _, name := range names {
		if inPath := r.PathValue(name); inPath != "" {
			texts[name] = inPath
			continue
		}
		if count := len(values[name]); count > 1 {
			return nil, problemf(http.StatusBadRequest, "%s is given %d times, want once", name, count)
		}
		if text := values.Get(name); input.Trim(text) != "" {
			texts[name] = text
		}
		delete(values, name)
	}
	if len(values) > 0 { // the known ones were deleted above
		return nil, unknownParameter(slices.Sorted(maps.Keys(values))[0], names)
	}
	return texts, nil
}

func unknownParameter(name string, known []string) error {
	hint := fmt.Sprintf("known: %q", known)
	switch {
	case name == "format":
		hint = "CSV is at /v1/prices.csv and /v1/candles.csv"
	case len(known) == 0:
		hint = "this route takes none"
	}
	return problemf(http.StatusBadRequest, "there is no parameter %.40q here; %s", name, hint)
}

// setRange reads both ends together, because the meaning of the end depends on the begin. Each end has two
// names.
func (q *query) setRange(texts map[string]string) (err error) {
	for _, names := range [][2]string{{"since", "from"}, {"until", "to"}} {
		if texts[names[0]] != "" && texts[names[1]] != "" {
			return problemf(http.StatusBadRequest, "%s and %s mean the same: want one of them", names[0], names[1])
		}
	}
	since := cmp.Or(texts["since"], texts["from"])
	until := cmp.Or(texts["until"], texts["to"])
	if since == "" || until == "" {
		return nil
	}
	q.since, q.until, err = input.Range(normalizeTime(since, q.now), normalizeTime(until, q.now), q.now)
	if err != nil {
		return problemf(http.StatusBadRequest, "since is %.80q and until is %.80q: %s", since, until, err)
	}
	return nil
}

// parameter says what a value must be, and where it goes in the query.
type parameter struct {
	about   string // for people, in /v1/openapi.json
	pattern string // for programs, in /v1/openapi.json; may be empty
	set     func(q *query, text string) error
}

// parameters has the parameters of all routes by name.
var parameters = map[string]parameter{
	"pair": {
		about: "a pair such as ETH-USD or eth/usd",
		set:   setter(input.Pair, func(q *query) *price.Pair { return &q.pair }),
	},
	"id": {
		about:   aboutID,
		pattern: `^(0x)?([0-9a-fA-F]{2}){1,32}$`,
		set:     setter(parseID, func(q *query) *[]byte { return &q.id }),
	},
	"round": atParameter(),
	"at":    atParameter(),
	"from":  startParameter("rounds that start then or later: " + aboutTime + "; 24h is 24 hours ago"),
	"to":    endParameter("rounds that start before: " + aboutTime),
	"since": startParameter("another name for from"),
	"until": endParameter("another name for to"),
	"every": {
		about: "the length of a candle: one that divides a day, such as 5m or 1d, or 7d; 1h if it is not given",
		set:   setter(store.ParseEvery, func(q *query) *time.Duration { return &q.every }),
	},
	"limit": {
		about:   "1 to 500; 100 if it is not given",
		pattern: `^[0-9]+$`,
		set:     setter(parseLimit, func(q *query) *int { return &q.limit }),
	},
	"cursor": {
		about: aboutCursor,
		set:   setter(parseCursor, func(q *query) *store.Cursor { return &q.cursor }),
	},
	"verify": {
		about: "1 or true to have the node check the proofs; 0 or false",
		set:   setter(input.Bool, func(q *query) *bool { return &q.verify }),
	},
}

// setter returns a function that parses a text into a field of a query.
func setter[T any](parse func(string) (T, error), field func(*query) *T) func(*query, string) error {
	return func(q *query, text string) error {
		value, err := parse(text)
		*field(q) = value
		return err
	}
}

const aboutCursor = "the value of next in the previous page"

const aboutTime = "a time such as 2026-01-02T03:04:05Z, 2026-01-02 03:04 (UTC), unix seconds, now or -2h"

func atParameter() parameter {
	return parameter{about: aboutTime, set: func(q *query, text string) (err error) {
		q.at, err = parseTime(input.TimeBefore, text, q.now)
		return err
	}}
}

func startParameter(about string) parameter {
	return parameter{about: about, set: func(q *query, text string) (err error) {
		q.since, err = parseTime(input.Start, text, q.now)
		return err
	}}
}

func endParameter(about string) parameter {
	return parameter{about: about, set: func(q *query, text string) (err error) {
		q.until, err = parseTime(input.TimeBefore, text, q.now)
		return err
	}}
}

const aboutID = "0x and up to 64 hex digits, two a byte: an id, or how it begins"

// parseID reads an id, or its first bytes.
func parseID(text string) ([]byte, error) {
	digits := strings.TrimPrefix(strings.ToLower(input.Trim(text)), "0x")
	id, err := hex.DecodeString(digits)
	if err != nil || len(id) == 0 || len(id) > len(signing.Digest{}) {
		return nil, errors.New("want " + aboutID)
	}
	return id, nil
}

func parseLimit(text string) (int, error) { return input.Int(text, 1, maxLimit) }

// parseCursor accepts any text. Only the price store knows the form of its cursors.
func parseCursor(text string) (store.Cursor, error) { return store.Cursor(text), nil }

type timeParser func(text string, now time.Time) (time.Time, error)

// parseTime reads a time of the years 1970 to 9999 with a parser of package input.
func parseTime(parse timeParser, text string, now time.Time) (time.Time, error) {
	if number, err := strconv.Atoi(input.Trim(text)); err == nil && number < 0 {
		// Package input would only advise a unit. A program more likely meant unix seconds.
		return time.Time{}, errors.New("it is negative: want unix seconds from 0 on, or a unit as in -2h")
	}
	t, err := parse(normalizeTime(text, now), now)
	if err != nil {
		return time.Time{}, err
	}
	if t.Unix() < 0 || t.Year() > 9999 {
		return time.Time{}, errors.New("want a time of the years 1970 to 9999")
	}
	return t, nil
}

// normalizeTime rewrites the two forms that only the API takes, so that package input can read them. Any
// other text stays as it is.
func normalizeTime(text string, now time.Time) string {
	for _, candidate := range []string{text, spellOutSeconds(text), restorePlus(text)} {
		if _, err := input.TimeBefore(candidate, now); err == nil {
			return candidate
		}
	}
	return text
}

// spellOutSeconds turns unix seconds into RFC 3339. Programs send since=1 for "from the beginning".
func spellOutSeconds(text string) string {
	seconds, err := strconv.ParseUint(input.Trim(text), 10, 32)
	if err != nil {
		return text
	}
	return global.RFC3339(time.Unix(int64(seconds), 0))
}

// restorePlus puts a + in place of the last blank before a digit. A + that was not escaped, as in
// 12:00:00+01:00, arrives as a blank.
func restorePlus(text string) string {
	lastDigit := strings.LastIndexAny(text, "0123456789")
	blank := strings.LastIndexByte(text[:lastDigit+1], ' ')
	if blank < 0 {
		return text
	}
	return text[:blank] + "+" + text[blank+1:]
}
