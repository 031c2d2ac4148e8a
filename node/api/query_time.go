package api

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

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
