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

// groupsAfter returns how many groups a gauge allows after each of some attempts of a second. A capital
// letter is a heavy attempt: l is late, t is tight but in time, r has room.
func groupsAfter(attempts string) (groups []int, busy bool) {
	took := map[rune]time.Duration{'l': time.Second, 't': 870 * time.Millisecond, 'r': 300 * time.Millisecond}
	var gauge load.Gauge
	for i, kind := range strings.ToLower(attempts) {
		if rune(attempts[i]) != kind {
			gauge.AddSince(time.Now().Add(-200 * time.Millisecond))
		}
		next := gauge.EndAttempt(time.Second, took[kind])
		groups = append(groups, consensus.Groups-next.Skipped)
	}
	return groups, gauge.Reading().Load.Busy
}

func TestGauge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			attempts string
			groups   []int
			busy     bool
		}{
			"others are late":       {"lll", []int{16, 16, 16}, false},
			"heavy, but in time":    {"TTT", []int{16, 16, 16}, true},
			"single pauses":         {"LlrL", []int{16, 16, 16, 16}, true},
			"far too slow":          {"LLLLLLLLL", []int{16, 12, 9, 6, 4, 3, 2, 1, 1}, true},
			"work spans two":        {"LlLlL", []int{16, 16, 12, 12, 9}, true},
			"a part that just fits": {"LLTTTTT", []int{16, 12, 12, 12, 12, 12, 12}, true},
			"room for more":         {"LLRRRRRL", []int{16, 12, 12, 12, 12, 13, 13, 9}, true},
			"the load is gone":      {"LLLLrr", []int{16, 12, 9, 6, 12, 16}, true},
			"then others are late":  {"LLllllllll", []int{16, 12, 12, 12, 12, 12, 12, 12, 12, 16}, false},
		} {
			groups, busy := groupsAfter(c.attempts)
			if !slices.Equal(groups, c.groups) || busy != c.busy {
				t.Errorf("%s: groups %d, busy %t; want %d, %t", name, groups, busy, c.groups, c.busy)
			}
		}
	})
}
