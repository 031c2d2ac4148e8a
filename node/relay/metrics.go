package relay

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
)

// gauges are the metrics that a poll sets.
type gauges struct {
	rounds  *prometheus.GaugeVec
	balance prometheus.Gauge
	spent   prometheus.Gauge
}

func (r *Relay) registerGauges() gauges {
	with := promauto.With(r.Metrics)
	with.NewGauge(prometheus.GaugeOpts{
		Name: "gossip_price_relay_heartbeat_seconds",
		Help: "How much newer a price must be to be pushed though it did not move (GP_RELAYHEARTBEAT).",
	}).Set(r.Heartbeat.Seconds())
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gossip_price_relay_ready",
		Help: "1 while /readyz says so: a node sends prices, and the contract has what the settings promise.",
	}, r.readiness)
	g := gauges{
		rounds: with.NewGaugeVec(prometheus.GaugeOpts{
			Name: "gossip_price_relay_round_seconds",
			Help: "Unix time of the round whose price the contract has; 0: none.",
		}, []string{"pair"}),
		balance: with.NewGauge(prometheus.GaugeOpts{
			Name: "gossip_price_relay_balance",
			Help: "Balance of the key that pays, in the chain's coin.",
		}),
		spent: with.NewGauge(prometheus.GaugeOpts{
			Name: "gossip_price_relay_spent",
			Help: "What has left that balance today (UTC), in the chain's coin.",
		}),
	}
	for _, pair := range r.Pairs {
		g.setRound(pair, contracts.Stored{})
	}
	return g
}

func (g *gauges) setRound(pair price.Pair, stored contracts.Stored) {
	var round int64
	if stored.Price != nil {
		round = stored.Round.Unix()
	}
	g.rounds.WithLabelValues(string(pair)).Set(float64(round))
}

func (r *Relay) readiness() float64 {
	if len(r.Ready()) > 0 {
		return 0
	}
	return 1
}
