package load_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/internal/load"
)

// groupsAfter returns how many groups a gauge allows after each of a series of one-second attempts. Each letter
// selects a kind of attempt, and upper case marks it as heavy.
func groupsAfter(attempts string) (groups []int, busy bool) {
	const ms = time.Millisecond
	kinds := map[rune]load.Attempt{
		'a': {Took: 250 * ms},                     // ample time left
		'r': {Took: 700 * ms},                     // room for more
		'f': {Took: 850 * ms},                     // just fits
		't': {Took: 990 * ms},                     // tight
		'o': {Took: time.Second},                  // overrun
		's': {Took: 900 * ms, Fetching: 750 * ms}, // slow sources
	}
	var gauge load.Gauge
	for i, kind := range strings.ToLower(attempts) {
		if rune(attempts[i]) != kind {
			gauge.AddSince(time.Now().Add(-126 * ms))
		}
		attempt := kinds[kind]
		attempt.Length = time.Second
		attempt.Counts = kind != 'n' // no prices, or no peers
		groups = append(groups, consensus.Groups-gauge.EndAttempt(attempt).Skipped)
	}
	return groups, gauge.Reading().Load.Busy
}

func TestGaugeShedsAndRestoresGroupsWithLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			attempts string
			groups   []int
			busy     bool
		}{
			"others are late":    {"ooo", []int{16, 16, 16}, false},
			"heavy, but in time": {"TTT", []int{16, 16, 16}, true},
			"isolated overruns":  {"OorO", []int{16, 16, 16, 16}, true},
			"far too slow": {
				"OOOOOOOOOOOOOOOO", []int{16, 8, 7, 4, 4, 4, 4, 4, 4, 4, 4, 2, 2, 1, 1, 1}, true,
			},
			"a quarter fits at last":   {"OOOOOOOOOOOFO", []int{16, 8, 7, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4}, true},
			"work spans two attempts":  {"OoOoO", []int{16, 16, 8, 8, 7}, true},
			"no time to fetch between": {"OnOnO", []int{16, 16, 8, 8, 7}, true},
			"heavy without a quorum":   {"NNN", []int{16, 16, 16}, true},
			"half fits":                {"OOFFFF", []int{16, 8, 8, 8, 8, 8}, true},
			"half is too tight":        {"OOTTTTT", []int{16, 8, 7, 6, 5, 4, 4}, true},
			"room for more":            {"OORRRRO", []int{16, 8, 8, 9, 9, 10, 9}, true},
			"room, but slow sources":   {"OOSSS", []int{16, 8, 8, 9, 9}, true},
			"the load is gone":         {"OOOOaaaa", []int{16, 8, 7, 4, 6, 9, 13, 16}, true},
			"then others are late":     {"OOoooooooo", []int{16, 8, 8, 8, 8, 8, 8, 8, 8, 16}, false},
		} {
			groups, busy := groupsAfter(c.attempts)
			if !slices.Equal(groups, c.groups) || busy != c.busy {
				t.Errorf("%s: groups %d, busy %t; want %d, %t", name, groups, busy, c.groups, c.busy)
			}
		}
	})
}
