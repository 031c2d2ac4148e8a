package relay

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// Checks implements api.Checker.
func (r *Relay) Checks() []health.Check {
	return append([]health.Check{r.checkNodes(), r.checkChain()}, r.rosterChecks()...)
}

// Ready implements api.Checker. It returns no check while a node sends prices, and the contract has a price
// of each pair that is as new and as near as the settings promise.
func (r *Relay) Ready() []health.Check {
	checks := []health.Check{r.checkNodes(), r.checkChain()}
	return slices.DeleteFunc(checks, func(c health.Check) bool { return c.State != health.Failing })
}

// Page implements api.Checker.
func (r *Relay) Page() http.Handler { return http.RedirectHandler("/v1/checks", http.StatusFound) }

func (r *Relay) checkNodes() health.Check {
	streams := r.streams.Load()
	check := health.Check{Name: "nodes", State: health.OK, Detail: fmt.Sprintf("%d nodes send prices", streams)}
	if streams == 0 {
		check.State = health.Failing
		check.Remedy = "The log has the reason. Look at the nodes of GP_RELAYNODES."
	}
	return check
}

func (r *Relay) checkChain() health.Check {
	v := r.assessContract()
	switch {
	case v.missing != "":
		return health.Check{
			Name:    "chain",
			State:   health.Failing,
			Detail:  v.missing,
			Meaning: "Readers of the contract may get no price, or one that is too old or too far off.",
		}
	case v.fault != nil:
		return health.Check{
			Name:    "chain",
			State:   health.Warning,
			Detail:  "the contract's prices are as promised, but the relay's last try failed: " + v.fault.Error(),
			Meaning: "If that lasts, the contract depends on other relays.",
		}
	}
	return health.Check{Name: "chain", State: health.OK, Detail: "prices reach the contract"}
}

// reportEvery is how often the log is compared with the verdict.
const reportEvery = time.Second

// newThrottle returns the backoff of a relay's warnings, as docs/relay.md describes it.
func newThrottle() faultlog.Throttle {
	return faultlog.Throttle{MinGap: 5 * time.Second, MaxGap: 10 * time.Minute}
}

// reported is what the log has said.
type reported struct {
	began    time.Time // of the first report
	ready    bool      // the log has said that prices arrive, and not that one is missing
	warned   bool      // its last line about pushes is a warning
	warnings faultlog.Throttle
	contract health.Check
}

func (r *Relay) keepReporting(ctx context.Context) {
	for ctx.Err() == nil {
		r.report()
		global.Wait(ctx, reportEvery)
	}
}

// report logs each change of the verdict, and faults as far as the throttle allows.
func (r *Relay) report() {
	said := &r.reported
	now := time.Now()
	if said.began.IsZero() {
		said.began = now
	}
	v := r.assessContract()
	starting := v.fault == nil && now.Sub(said.began) <= r.snapshot().deliveryTime
	switch {
	case v.missing != "":
		if said.ready || !starting {
			r.warn(v.missing, said.ready)
		}
		said.ready = false
	case r.streams.Load() == 0: // the followers say why
	case !said.ready, said.warned && v.fault == nil:
		r.Log.Info("prices reach the contract")
		said.ready = true
		said.warned = false
		said.warnings.Recovered()
	case v.fault != nil:
		r.warn(v.fault.Error(), false)
	}
	r.reportContractCheck()
}

func (r *Relay) warn(reason string, always bool) {
	if r.reported.warnings.Allow(reason, time.Now()) || always {
		r.Log.Warn("not pushed", "reason", reason)
		r.reported.warned = true
	}
}

// reportContractCheck logs each new warning of the check "contract" once.
func (r *Relay) reportContractCheck() {
	for _, check := range r.rosterChecks() {
		if check.Name != "contract" || check == r.reported.contract {
			continue
		}
		r.reported.contract = check
		if check.State != health.OK {
			r.Log.Warn("the contract needs other settings", "reason", check.Detail, "remedy", check.Remedy)
		}
	}
}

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
