// Package throttle decides which repetitions of a warning are worth a line in the log.
package throttle

import (
	"strings"
	"time"
	"unicode"
)

const (
	firstGap = 5 * time.Second
	// lastGap is the longest gap between two warnings, and the time after which the same one is repeated.
	lastGap = 10 * time.Minute
)

// Throttle lets a warning through if its words are new, with gaps that double while warnings keep coming.
// The zero value is ready for use. It is not safe for concurrent use.
type Throttle struct {
	words   string // of the last warning that passed
	passed  time.Time
	offered time.Time
	gap     time.Duration
}

// Allow reports whether to log a warning.
func (t *Throttle) Allow(text string, now time.Time) bool {
	if now.Sub(t.offered) >= lastGap {
		t.gap = 0
	}
	t.offered = now
	words := withoutFigures(text)
	waited := now.Sub(t.passed)
	if waited < t.gap || words == t.words && waited < lastGap {
		return false
	}
	t.words = words
	t.passed = now
	t.gap = min(max(2*t.gap, firstGap), lastGap)
	return true
}

// Recovered says that the fault has ended, so the same words are news again. The gap stays.
func (t *Throttle) Recovered() { t.words = "" }

// withoutFigures drops the words with a digit: ages, amounts, hashes and the ids of requests.
func withoutFigures(text string) string {
	var kept []string
	for word := range strings.FieldsSeq(text) {
		if !strings.ContainsFunc(word, unicode.IsDigit) {
			kept = append(kept, word)
		}
	}
	return strings.Join(kept, " ")
}
