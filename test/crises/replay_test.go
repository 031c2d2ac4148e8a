//go:build slow

package crises_test

import (
	"log/slog"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/crises"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// The presets to compare.
const defaults, onchain = "", "onchain"

// shortRound is long enough for one complete attempt.
const shortRound = 15 * time.Second

// settingsOf returns a preset with further NAME=VALUE settings.
func settingsOf(preset string, more []string) (map[string]string, error) {
	lines, err := config.Preset(preset)
	settings := map[string]string{}
	for _, line := range append(lines, more...) {
		name, value, _ := strings.Cut(line, "=")
		settings[name] = value
	}
	return settings, err
}

// configure applies those settings to a network.
func configure(n *simulation.Network, preset string, more ...string) {
	settings, err := settingsOf(preset, more)
	if err != nil {
		n.T.Fatal(err)
	}
	settings["GP_NETWORK"], settings["GP_DATABASEURL"] = n.Settings.Network, n.Settings.DatabaseURL
	c, err := config.Parse(settings)
	if err != nil {
		n.T.Fatal(err)
	}
	c.Signers = n.Settings.Signers
	n.Settings, n.Log = c, slog.LevelError+1
}

// usualLatency makes the nodes sample a market at slightly different times. random is between 0 and 1.
func usualLatency(random float64) time.Duration {
	return time.Duration(50+450*random) * time.Millisecond
}

// score is the outcome of a replay.
type score struct {
	rounds, lost int
	gap          time.Duration // greatest age of the latest price, in the recording's time
	off          float64       // greatest distance of the latest price from the exchanges' median, as a fraction
	outside      int           // prices beyond the range of the healthy exchanges

	// A tolerance needs three prices, so it can't help in a thin market, where fewer exchanges have one.
	thin, lostThin int           // rounds
	liquidGap      time.Duration // like gap, but a thin market restarts the count
}

func (s *score) lostPercent() float64 { return 100 * float64(s.lost) / float64(s.rounds) }

// run is a replay in progress.
type run struct {
	crises.Recording
	fault
	start time.Time
	pace  time.Duration // virtual time per sample
}

func (r *run) indexAt(at time.Time) int {
	return min(len(r.Samples), max(0, int(at.Sub(r.start)/r.pace)))
}

// replay runs four nodes through a recording, and scores the rows that they store. The columns stand in for the
// configured sources in order, and any further sources don't list the asset.
func replay(t *testing.T, recording crises.Recording, preset string, f fault, settings ...string) (s score) {
	t.Helper()
	simulation.Run(t, 4, func(n *simulation.Network) {
		configure(n, preset, settings...)
		n.Settings.FlushInterval = time.Minute // saves time, and has no effect on signing
		r := &run{Recording: recording, fault: f, pace: recording.Step}
		interval := n.Settings.FetchPriceInterval
		if r.Step >= interval { // further attempts would only repeat the sample, so each gets one
			interval = min(interval, shortRound)
			n.Settings.FetchPriceInterval, r.pace = interval, interval
		}
		r.start = time.Now().Truncate(interval).Add(interval)
		length := r.pace * time.Duration(len(r.Samples))
		simulation.Pass(time.Until(r.start) - 10*time.Second)
		r.startNodes(n)
		simulation.Pass(time.Until(r.start) + length + n.Settings.SettlePeriod + 5*n.Settings.FlushInterval) // each node has had a turn to write
		s = r.score(n.Rows(), int(math.Ceil(length.Seconds()/interval.Seconds())), interval)
	})
	return s
}

func (r *run) score(rows []consensus.Row, rounds int, interval time.Duration) score {
	s := score{rounds: rounds, lost: rounds}
	signed := map[int]float64{} // by sample
	isSigned := make([]bool, rounds)
	for _, row := range rows {
		if at := row.Round().Start(); at.Before(r.start) || r.indexAt(at) == len(r.Samples) {
			continue
		}
		p, _ := strconv.ParseFloat(row.Price.String(), 64)
		signed[r.indexAt(row.LastSignedTime.Time)] = p
		isSigned[row.Round().Start().Sub(r.start)/interval] = true
		s.lost--
		if !r.wasInRange(p, row.LastSignedTime.Time) {
			s.outside++
		}
	}
	for round := range rounds {
		if isThin(r.Samples[r.indexAt(r.start.Add(time.Duration(round)*interval))]) {
			s.thin++
			if !isSigned[round] {
				s.lostThin++
			}
		}
	}
	_, latest, _ := r.Samples[0].Range() // assume that the price was right when the recording began
	latestAt, thinAt := 0, 0
	for i, sample := range r.Samples {
		s.gap = max(s.gap, time.Duration(i-latestAt)*r.Step)
		if isThin(sample) {
			thinAt = i
		}
		s.liquidGap = max(s.liquidGap, time.Duration(i-max(latestAt, thinAt))*r.Step)
		if p, ok := signed[i]; ok {
			latest, latestAt = p, i
		}
		if _, market, _ := sample.Range(); market > 0 {
			s.off = max(s.off, math.Abs(latest/market-1))
		}
	}
	return s
}

func isThin(s crises.Sample) bool { return s.Priced() < 3 }

// wasInRange reports whether p lies between the prices that healthy exchanges had in the attempt that signed it.
func (r *run) wasInRange(p float64, signed time.Time) bool {
	const rounding = 1e-9
	margin := r.maxAge + r.skew
	var seen crises.Sample
	for _, sample := range r.Samples[r.indexAt(signed.Truncate(shortRound).Add(-margin)):min(len(r.Samples), r.indexAt(signed.Add(r.skew))+1)] {
		seen = append(seen, sample[r.faulty:]...)
	}
	low, _, high := seen.Range()
	return p >= low*(1-rounding) && p <= high*(1+rounding)
}
