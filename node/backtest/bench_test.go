package backtest_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/source/recording"
	"github.com/gossip-price/gossip-price/node/backtest"
)

// BenchmarkBacktest reads a random walk on seven exchanges, and runs the onchain preset over it.
func BenchmarkBacktest(b *testing.B) {
	lines, err := config.Preset("onchain")
	check(b, err)
	values := map[string]string{}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		values[name] = value
	}
	s := backtest.Settings{Pair: "ETH-USD", Relay: config.Relay{Threshold: 5000, Heartbeat: time.Hour}}
	s.Nodes, err = config.Parse(values)
	check(b, err)
	for _, size := range []struct{ rows, seconds int }{{3600, 2}, {1_000_000, 2}, {1_000_000, 60}} {
		b.Run(fmt.Sprintf("%d rows of %d s", size.rows, size.seconds), func(b *testing.B) {
			file, usd, random := []byte("time,a,b,d,e,f,g,h"), 3000.0, rand.New(rand.NewPCG(1, 2))
			for row := range size.rows {
				usd *= 1 + random.NormFloat64()/2000
				file = time.Unix(int64(1_700_000_000+row*size.seconds), 0).UTC().AppendFormat(append(file, '\n'), time.RFC3339)
				for range 7 {
					file = fmt.Appendf(file, ",%.2f", usd*(1+random.NormFloat64()/1000))
				}
			}
			for b.Loop() {
				series, err := recording.ReadSeries(bytes.NewReader(file), "", s.Pair)
				check(b, err)
				recorded, err := backtest.NewRecording(series)
				check(b, err)
				_, err = backtest.Run(s, recorded, func(int) {})
				check(b, err)
			}
		})
	}
}
