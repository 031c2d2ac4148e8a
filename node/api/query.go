package api

import (
	"encoding/hex"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	maxQuery     = 1 << 10 // bytes
	maxLimit     = 500     // entries of one answer
	defaultLimit = 100
)

// query is what a request asks for: the values of its route's parameters.
type query struct {
	pair             price.Pair // empty: all, or the first
	round            consensus.Round
	id               []byte    // how an id begins; empty: all
	since, until, at time.Time // zero: not given
	cursor           store.Cursor
	limit            int
	verify           bool
}

// parseQuery reads the named parameters from a request's path and query. It refuses unknown and repeated
// parameters, so that none is silently ignored. An empty value counts as not given.
func parseQuery(r *http.Request, names []string, table map[string]parameter) (query, error) {
	q := query{limit: defaultLimit}
	if len(r.URL.RawQuery) > maxQuery {
		return q, problemf(http.StatusRequestURITooLong, "the query has more than %d bytes", maxQuery)
	}
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return q, problemf(http.StatusBadRequest, "the query can't be read: %s", err)
	}
	for _, name := range names {
		value := r.PathValue(name)
		if value == "" {
			if len(values[name]) > 1 {
				return q, problemf(http.StatusBadRequest, "%s is given %d times, want once", name, len(values[name]))
			}
			value = values.Get(name)
			delete(values, name)
		}
		if value == "" {
			continue
		}
		if err := table[name].set(&q, value); err != nil {
			return q, problemf(http.StatusBadRequest, "%s is %.80q, want %s", name, value, table[name].want)
		}
	}
	if len(values) > 0 { // the known ones were deleted above
		unknown := slices.Sorted(maps.Keys(values))[0]
		return q, problemf(http.StatusBadRequest, "there is no parameter %.40q here; known: %q", unknown, names)
	}
	return q, nil
}

// parameter says what a value must be, and where it goes in the query.
type parameter struct {
	want    string // for people: in errors and in /v1/openapi.json
	pattern string // for programs: in /v1/openapi.json; may be empty
	set     func(q *query, text string) error
}

// parameters returns the parameters of all routes by name.
func parameters() map[string]parameter {
	const moment = "a time such as 2026-01-02T03:04:05Z, or unix seconds"
	return map[string]parameter{
		"pair": {
			want:    "a pair such as ETH-USD",
			pattern: `^[A-Z0-9]{1,12}-[A-Z0-9]{1,12}$`,
			set:     setter(price.ParsePair, func(q *query) *price.Pair { return &q.pair }),
		},
		"id": {
			want:    "0x and up to 64 hex digits, two a byte: an id, or how it begins",
			pattern: `^(0x)?([0-9a-fA-F]{2}){1,32}$`,
			set:     setter(parseID, func(q *query) *[]byte { return &q.id }),
		},
		"round": {
			want:    "the unix second at which it starts",
			pattern: `^[0-9]+$`,
			set:     setter(parseRound, func(q *query) *consensus.Round { return &q.round }),
		},
		"since": {
			want: moment,
			set:  setter(parseTime, func(q *query) *time.Time { return &q.since }),
		},
		"until": {
			want: moment,
			set:  setter(parseTime, func(q *query) *time.Time { return &q.until }),
		},
		"at": {
			want: moment,
			set:  setter(parseTime, func(q *query) *time.Time { return &q.at }),
		},
		"limit": {
			want:    "1 to 500; 100 if it is not given",
			pattern: `^[0-9]+$`,
			set:     setter(parseLimit, func(q *query) *int { return &q.limit }),
		},
		"cursor": {
			want: "what an answer has as next",
			set:  setter(parseCursor, func(q *query) *store.Cursor { return &q.cursor }),
		},
		"verify": {
			want:    "1 to have the node check the proofs, or 0",
			pattern: "^[01]$",
			set:     setter(strconv.ParseBool, func(q *query) *bool { return &q.verify }),
		},
	}
}

// setter returns a function that parses a text into a field of a query.
func setter[T any](parse func(string) (T, error), field func(*query) *T) func(*query, string) error {
	return func(q *query, text string) error {
		value, err := parse(text)
		*field(q) = value
		return err
	}
}

// errRange says that a value is too small or too large.
var errRange = errors.New("out of range")

// parseID reads an id, or its first bytes.
func parseID(text string) ([]byte, error) {
	id, err := hex.DecodeString(strings.TrimPrefix(text, "0x"))
	if err != nil {
		return nil, err
	}
	if len(id) == 0 || len(id) > len(signing.Digest{}) {
		return nil, errRange
	}
	return id, nil
}

func parseRound(text string) (consensus.Round, error) {
	seconds, err := strconv.ParseUint(text, 10, 37) // 37 bits reach the year 6325
	return consensus.Round(seconds), err
}

// parseTime reads RFC 3339 or unix seconds, of the years 1970 to 9999.
func parseTime(text string) (time.Time, error) {
	seconds, err := strconv.ParseUint(text, 10, 40)
	t := time.Unix(int64(seconds), 0)
	if err != nil {
		// A + that was not escaped, as in 12:00:00+01:00, arrives as a space.
		t, err = time.Parse(time.RFC3339Nano, strings.ReplaceAll(text, " ", "+"))
		if err != nil {
			return time.Time{}, err
		}
	}
	t = t.UTC()
	if t.Unix() < 0 || t.Year() > 9999 {
		return time.Time{}, errRange
	}
	return t, nil
}

func parseLimit(text string) (int, error) {
	limit, err := strconv.Atoi(text)
	if err != nil {
		return 0, err
	}
	if limit < 1 || limit > maxLimit {
		return 0, errRange
	}
	return limit, nil
}

// parseCursor accepts any text. Only the price store knows the form of its cursors.
func parseCursor(text string) (store.Cursor, error) { return store.Cursor(text), nil }
