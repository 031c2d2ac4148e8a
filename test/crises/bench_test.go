//go:build slow

package crises_test

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/crises"
)

// maxLostPercent is the preset's target without an added fault, for the rounds in which the market isn't thin.
const maxLostPercent = 2

// maxLostPercentIfOftenThin replaces that target if over a third of the rounds are thin. Even three last trades may
// then be too far apart for a majority. It is set just above FIL's result, to catch regressions.
const maxLostPercentIfOftenThin = 15

// tunedOn lists the episodes on which the preset must meet the targets of nodeFaults. Its quorum tolerance was chosen
// on these, so the others show how well that choice holds.
var tunedOn = []string{"aave-2025-10-10", "atom-2025-10-10", "generated"}

type episode struct {
	name string
	file []byte
	crises.Recording
}

// This is the benchmark behind "scripts/bench.sh crises". Each subtest prints a table.
//
//nolint:paralleltest // see simulation.Run
func TestPresetKeepsPricingThroughRecordings(t *testing.T) {
	dir := os.Getenv("TEST_CRISES")
	if dir == "" {
		t.Skip("run scripts/bench.sh crises DIR")
	}
	episodes := append(readEpisodes(t, dir), generatedEpisode(time.Hour))
	t.Run("recordings", func(t *testing.T) { compareRecordings(t, episodes) })
	t.Run("sources", func(t *testing.T) { compareSourceFaults(t, episodes) })
	t.Run("nodes", func(t *testing.T) { compareNodeFaults(t, episodes) })
}

const columns = "Rounds lost | Longest gap | Worst error | Out of range |\n|---|---|---|---|---|---|"

func compareRecordings(t *testing.T, episodes []episode) {
	fmt.Fprintln(t.Output(), "| Recording (defaults / preset) | Exchanges, sampling, thin rounds |", columns)
	for _, e := range episodes {
		usual, preset := measure(t, e.Recording, defaults, fault{}), measure(t, e.Recording, onchain, fault{})
		market := fmt.Sprintf("%d, %s, %d%%", len(e.Samples[0]), formatDuration(e.Step), 100*preset.thin/preset.rounds)
		printRow(t, e.name+" | "+market, usual, preset)
		if e.Step < shortRound {
			compareWithBacktest(t, e.name, e.file, defaults, usual)
			compareWithBacktest(t, e.name, e.file, onchain, preset)
		}
		liquid := score{rounds: preset.rounds - preset.thin, lost: preset.lost - preset.lostThin}
		showsGaps := e.Step <= time.Minute
		missesTarget := liquid.lostPercent() > maxLostPercent || showsGaps && preset.liquidGap > maxGap
		if 3*preset.thin > preset.rounds {
			missesTarget = liquid.lostPercent() > maxLostPercentIfOftenThin
		}
		if missesTarget || preset.outside > 0 {
			t.Errorf("%s: got %+v with the preset, want no price out of range and, unless the market is thin, "+
				"at most %d%% lost and gaps up to %s", e.name, preset, maxLostPercent, maxGap)
		}
	}
}

func compareSourceFaults(t *testing.T, episodes []episode) {
	fmt.Fprintln(t.Output(), "| Added fault (defaults / preset) | Exchanges |", columns)
	for _, f := range append(slices.Clone(faults), fault{name: "10% of requests hang", hangs: 0.1}) {
		for exchanges := 2; exchanges <= crises.MaxExchanges; exchanges++ {
			var usual, preset score
			for _, e := range episodes {
				if len(e.Samples[0]) == exchanges {
					worst := e.Worst(max(time.Hour, 48*e.Step))
					usual.add(measure(t, worst, defaults, f))
					preset.add(measure(t, worst, onchain, f))
				}
			}
			if preset.rounds > 0 {
				printRow(t, fmt.Sprint(f.name, " | ", exchanges), usual, preset)
			}
		}
	}
}

func compareNodeFaults(t *testing.T, episodes []episode) {
	fmt.Fprintln(t.Output(), "| Added fault (preset without / with its quorum tolerance) | Seven exchanges |", columns)
	for _, e := range episodes {
		if e.Step >= shortRound {
			continue
		}
		market := e.name
		if len(e.Samples[0]) < crises.MaxExchanges {
			e.Recording, market = e.Modelled(), "modelled from "+e.name
		}
		worst := e.Worst(time.Hour)
		for _, f := range nodeFaults {
			draws := uint64(1)
			if f.bans > 0 { // a few overlapping bans decide the result
				draws = 4
			}
			var narrow, preset score
			for f.seed = range draws {
				narrow.add(measure(t, worst, onchain, f.fault, "GP_QUORUMTOLERANCE="))
				preset.add(measure(t, worst, onchain, f.fault))
			}
			printRow(t, f.name+" | "+market, narrow, preset)
			missesTarget := preset.lostPercent() > f.maxLostPercent || preset.gap > maxGap
			if missesTarget && slices.Contains(tunedOn, e.name) || preset.outside > 0 {
				t.Errorf("%s, %s: got %+v, want at most %.0f%% lost, gaps up to %s and no price out of range",
					f.name, market, preset, f.maxLostPercent, maxGap)
			}
		}
	}
}

// measure is like replay, but the command line can change the preset. If the recording is fine enough, each response
// is up to a second old.
func measure(t *testing.T, r crises.Recording, preset string, f fault, settings ...string) score {
	if r.Step < shortRound {
		f.maxAge = time.Second
	}
	if preset == onchain {
		settings = append(strings.Fields(os.Getenv("TEST_CRISES_SETTINGS")), settings...)
	}
	return replay(t, r, preset, f, settings...)
}

func readEpisodes(t *testing.T, dir string) (episodes []episode) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.csv"))
	if len(paths) == 0 {
		t.Fatalf("%s has no .csv files", dir)
	}
	for _, path := range paths {
		text, readErr := os.ReadFile(path)
		r, err := crises.Read(bytes.NewReader(text))
		if err := cmp.Or(readErr, err); err != nil {
			t.Fatalf("read %s: %v", path, err)
		}
		episodes = append(episodes, episode{strings.TrimSuffix(filepath.Base(path), ".csv"), text, r})
	}
	return episodes
}

func (s *score) add(more score) {
	s.rounds += more.rounds
	s.lost += more.lost
	s.outside += more.outside
	s.gap, s.off = max(s.gap, more.gap), max(s.off, more.off)
}

func printRow(t *testing.T, title string, a, b score) {
	fmt.Fprintf(t.Output(), "| %s | %.1f%% / %.1f%% | %s / %s | %.1f%% / %.1f%% | %d / %d |\n", title,
		a.lostPercent(), b.lostPercent(), formatDuration(a.gap), formatDuration(b.gap), 100*a.off, 100*b.off,
		a.outside, b.outside)
}

func formatDuration(d time.Duration) string {
	switch {
	case d >= time.Hour && d%time.Hour == 0:
		return fmt.Sprintf("%.0f h", d.Hours())
	case d >= 5*time.Minute:
		return fmt.Sprintf("%.0f min", d.Minutes())
	}
	return fmt.Sprintf("%.0f s", d.Seconds())
}
