//go:build slow

package crises_test

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/source/recording"
	"github.com/gossip-price/gossip-price/node/backtest"
	"github.com/gossip-price/gossip-price/test/crises"
)

// generatedEpisode has columns without an exchange's name, which stand in for the sources in order, as in a replay.
func generatedEpisode(length time.Duration) episode {
	e := episode{"generated", []byte("time,x1,x2,x3,x4,x5,x6,x7"), crises.Crash(1, length)}
	for i, sample := range e.Samples {
		e.file = fmt.Appendf(e.file, "\n%d", 1_800_000_000+i*int(e.Step.Seconds()))
		for _, p := range sample {
			e.file = fmt.Appendf(e.file, ",%.6f", p)
		}
	}
	return e
}

func TestBacktestLosesTheSameRoundsAsFourNodes(t *testing.T) { //nolint:paralleltest // see simulation.Run
	e := generatedEpisode(10 * time.Minute)
	for _, settings := range [][]string{{"GP_MEDIANTOLERANCE=2%"}, {"GP_PRICERULE=first", "GP_MEDIANTOLERANCE="}} {
		s := replay(t, e.Recording, onchain, fault{}, settings...)
		if s.lost < 3 {
			t.Errorf("%s: four nodes lost %d rounds, want settings that lose several", settings, s.lost)
		}
		compareWithBacktest(t, e.name, e.file, onchain, s, settings...)
	}
}

// compareWithBacktest expects a backtest to lose as many rounds as a replay did, within one round or two percentage points.
func compareWithBacktest(t *testing.T, name string, file []byte, preset string, replayed score, more ...string) {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	if preset == onchain {
		more = append(strings.Fields(os.Getenv("TEST_CRISES_SETTINGS")), more...)
	}
	s := backtest.Settings{Pair: "ETH-USD", Relay: config.Relay{Heartbeat: time.Hour}}
	settings, err := settingsOf(preset, more)
	check(err)
	s.Nodes, err = config.Parse(settings)
	check(err)
	series, err := recording.ReadSeries(bytes.NewReader(file), "", s.Pair)
	check(err)
	recorded, err := backtest.NewRecording(series)
	check(err)
	r, err := backtest.Run(s, recorded, func(int) {})
	check(err)
	percent := 100 * float64(r.Lost) / float64(r.Rounds)
	t.Logf("%s, preset %q: the backtest lost %d of %d rounds, and the replay %d of %d", name, preset, r.Lost, r.Rounds, replayed.lost, replayed.rounds)
	if math.Abs(float64(r.Lost-replayed.lost)) > 1 && math.Abs(percent-replayed.lostPercent()) > 2 {
		t.Errorf("%s, preset %q: the backtest lost %.1f%% of the rounds, want about %.1f%%", name, preset, percent, replayed.lostPercent())
	}
}
