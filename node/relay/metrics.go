package relay

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/gossip-price/gossip-price/global"
)

func (r *Relay) registerGauges() {
	with := promauto.With(r.Metrics)
	with.NewGauge(prometheus.GaugeOpts{
		Name: "gossip_price_relay_heartbeat_seconds",
		Help: "Interval after which a price is pushed even if it has not moved (GP_RELAYHEARTBEAT).",
	}).Set(r.Heartbeat.Seconds())
	with.NewGauge(prometheus.GaugeOpts{
		Name: "gossip_price_relay_max_spend",
		Help: "The most that the relay may pay per day, in the chain's native token (GP_RELAYMAXSPEND).",
	}).Set(r.dailyLimit())
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gossip_price_relay_spent",
		Help: "Fees that the relay has paid today (UTC), in the chain's native token.",
	}, func() float64 { return r.snapshot().spent })
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gossip_price_relay_ready",
		Help: "1 if the relay is ready (it receives prices from a node, and the contract is up to date), else 0.",
	}, func() float64 { return global.OneIf(len(r.Ready()) == 0) })
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gossip_price_relay_balance",
		Help: "Balance of the relay's account, in the chain's native token.",
	}, func() float64 { return r.snapshot().balance })
	for i, pair := range r.Pairs {
		gauge := func(opts prometheus.GaugeOpts, value func(s *status) float64) {
			opts.ConstLabels = prometheus.Labels{"pair": string(pair)}
			with.NewGaugeFunc(opts, func() float64 { return value(new(r.snapshot())) })
		}
		gauge(prometheus.GaugeOpts{
			Name: "gossip_price_relay_round_seconds",
			Help: "Unix time of the round of the pair's on-chain price, or 0 if there is none.",
		}, func(s *status) float64 {
			if i >= len(s.seen) || s.seen[i].Price == nil {
				return 0
			}
			return float64(s.seen[i].Round.Unix())
		})
		gauge(prometheus.GaugeOpts{
			Name: "gossip_price_relay_halted",
			Help: "1 if the pair's on-chain price is overdue because the nodes report a halt or a filling average, else 0.",
		}, func(s *status) float64 { return global.OneIf(r.isHalted(s, i, time.Now())) })
		gauge(prometheus.GaugeOpts{
			Name: "gossip_price_relay_paused",
			Help: "1 if the pair is paused on chain, so that consumers get no price, else 0.",
		}, func(s *status) float64 { return global.OneIf(isPaused(s, i, time.Now())) })
		gauge(prometheus.GaugeOpts{
			Name: "gossip_price_relay_nodes_silent",
			Help: "1 if the nodes have stopped sending the pair's prices, and report no halt or quiet market, else 0.",
		}, func(s *status) float64 { return global.OneIf(r.isSilent(s, i, time.Now())) })
	}
}
