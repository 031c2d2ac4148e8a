package relay

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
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
	checks := slices.Concat([]health.Check{r.checkNodes(), r.checkChain()}, r.rosterChecks(), r.signerChecks())
	return append(checks, r.checkBudget())
}

// Ready implements api.Checker. It returns the failing checks. There are none while at least one node is
// streaming and every pair's on-chain price is within the heartbeat interval and that pair's
// threshold, allowing for the delivery time.
func (r *Relay) Ready() []health.Check {
	checks := []health.Check{r.checkNodes(), r.checkChain()}
	return slices.DeleteFunc(checks, func(c health.Check) bool { return c.State != health.Failing })
}

// Page implements api.Checker.
func (r *Relay) Page() http.Handler { return http.RedirectHandler("/v1/checks", http.StatusFound) }

func (r *Relay) checkNodes() health.Check {
	check := health.Check{Name: "nodes", State: health.OK}
	switch streams := r.streams.Load(); streams {
	case 0:
		check.State = health.Failing
		check.Detail = "not receiving prices from any node"
		if err := r.snapshot().nodeErr; err != nil {
			check.Detail += ": " + err.Error()
		}
		check.Remedy = "Check the nodes in GP_RELAYNODES. The relay's log has each node's error."
	case 1:
		check.Detail = "receiving prices from 1 node"
	default:
		check.Detail = fmt.Sprintf("receiving prices from %d nodes", streams)
	}
	return check
}

func (r *Relay) checkChain() health.Check {
	check := health.Check{Name: "chain", State: health.OK, Detail: "the contract is up to date"}
	v, rejections, missed := r.assessContract(), r.describeRejections(), r.pairsWhere(r.isMissed)
	if rejections != "" { // the contract was only compared with the valid prices
		check.Detail = "the contract may be out of date"
	}
	if halted := r.haltedPairs(); len(halted) > 0 {
		check.Detail += " (halted: " + health.Named(halted, ", ") + ")"
	}
	switch {
	case v.problem != "":
		check.State, check.Detail = health.Failing, v.problem
		check.Meaning = "Consumers of the contract may get a stale or inaccurate price, or none at all."
	case v.err != nil:
		check.State, check.Meaning = health.Warning, "If this persists, the contract depends on other relays for updates."
		check.Detail += "; this relay's last attempt failed: " + v.err.Error()
	case rejections != "":
		check.State, check.Meaning = health.Warning, "This relay can't push the rejected prices, so updates may be late."
	case len(missed) > 0:
		check.State, check.Detail = health.Warning, "the nodes have stopped sending "+health.Named(missed, ", ")
		check.Meaning = "The contract's price no longer follows the market."
		check.Remedy = silenceRemedy
	}
	if pair := r.snapshot().unpushed; pair != "" {
		check.Detail += fmt.Sprintf("; the nodes also sign %s, which this relay doesn't push", pair)
		check.Remedy = unpushedRemedy
		if check.State == health.OK {
			check.State, check.Meaning = health.Warning, "Consumers of that pair may get a stale price, or none at all."
		}
	}
	if rejections != "" {
		check.Detail += "; " + rejections
		check.Remedy = "Run `gossip-price contract check` with the network's current roster, and give the relay " +
			"that roster if it has one. If both are current, check the nodes in GP_RELAYNODES."
	}
	return r.withProviderFaults(check)
}

// describeRejections describes the first pair whose prices are being rejected, and counts the others.
func (r *Relay) describeRejections() string {
	var found []string
	for _, pair := range r.Pairs {
		if err := r.cache.Rejections(pair, time.Now()); err != nil {
			found = append(found, err.Error())
		}
	}
	return r.summarize(found, "have rejected prices")
}

// summarize shortens a list of problems, one per affected pair, to their count and the first of them.
func (r *Relay) summarize(problems []string, what string) string {
	if len(problems) > 1 {
		return fmt.Sprintf("%d of %d pairs %s; for example, %s", len(problems), len(r.Pairs), what, problems[0])
	}
	return strings.Join(problems, "")
}

// reportEvery is how often the reporter checks for state changes to log.
const reportEvery = time.Second

// newThrottle returns the throttle for a relay's repeated warnings.
func newThrottle() faultlog.Throttle {
	return faultlog.Throttle{MinGap: 5 * time.Second, MaxGap: 10 * time.Minute}
}

// reported tracks what the reporter has already logged.
type reported struct {
	started  time.Time // time of the first report
	ready    bool      // the last logged state is "up to date"
	warned   bool      // the last line about pushing was a warning
	warnings faultlog.Throttle
	contract health.Check

	silent   bool // the last line about silence was a warning
	silences faultlog.Throttle

	lowBudget bool

	providerFault    bool // the last line about providers was a warning
	providerWarnings faultlog.Throttle
}

func (r *Relay) reportLoop(ctx context.Context) {
	for ctx.Err() == nil {
		r.report()
		global.Wait(ctx, reportEvery)
	}
}

// report logs readiness changes and, subject to throttling, ongoing errors.
func (r *Relay) report() {
	logged := &r.reported
	now := time.Now()
	if logged.started.IsZero() {
		logged.started = now
	}
	v := r.assessContract()
	starting := v.err == nil && now.Sub(logged.started) <= r.snapshot().deliveryTime
	recovered := !logged.ready || (logged.warned && v.err == nil)
	switch {
	case v.problem != "":
		if logged.ready || !starting {
			r.warn(v.problem, logged.ready)
		}
		logged.ready = false
	case r.streams.Load() == 0: // the followers log the reason
	case recovered && r.describeRejections() == "":
		r.Log.Info("contract is up to date")
		logged.ready = true
		logged.warned = false
		logged.warnings.Recovered()
	case v.err != nil:
		r.warn(v.err.Error(), false)
	}
	r.reportSilence()
	r.reportContractCheck()
	r.reportProviders()
	r.reportBudget()
}

func (r *Relay) warn(reason string, always bool) {
	if r.reported.warnings.Allow(reason, time.Now()) || always {
		r.Log.Warn("prices not pushed", "reason", reason)
		r.reported.warned = true
	}
}

// reportContractCheck logs each new warning from the "contract" check once.
func (r *Relay) reportContractCheck() {
	for _, check := range r.rosterChecks() {
		if check.Name != "contract" || check == r.reported.contract {
			continue
		}
		r.reported.contract = check
		if check.State != health.OK {
			r.Log.Warn("contract does not match roster", "reason", check.Detail, "remedy", check.Remedy)
		}
	}
}

// gauges holds the metrics that each poll updates.
type gauges struct {
	rounds  *prometheus.GaugeVec
	balance prometheus.Gauge
}

func (r *Relay) registerGauges() gauges {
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
		Help: "1 if the relay is ready (a node is streaming prices and the contract is up to date), else 0.",
	}, func() float64 { return oneIf(len(r.Ready()) == 0) })
	g := gauges{
		rounds: with.NewGaugeVec(prometheus.GaugeOpts{
			Name: "gossip_price_relay_round_seconds",
			Help: "Unix time of the round of the pair's on-chain price, or 0 if there is none.",
		}, []string{"pair"}),
		balance: with.NewGauge(prometheus.GaugeOpts{
			Name: "gossip_price_relay_balance",
			Help: "Balance of the relay's account, in the chain's native token.",
		}),
	}
	for i, pair := range r.Pairs {
		g.setRound(pair, contracts.Stored{})
		with.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "gossip_price_relay_halted",
			Help:        "1 if the pair's on-chain price is overdue because the nodes report a halt, else 0.",
			ConstLabels: prometheus.Labels{"pair": string(pair)},
		}, func() float64 { return oneIf(r.isHalted(new(r.snapshot()), i, time.Now())) })
		with.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "gossip_price_relay_nodes_silent",
			Help:        "1 if the nodes have stopped sending the pair's prices, and report no halt or quiet market, else 0.",
			ConstLabels: prometheus.Labels{"pair": string(pair)},
		}, func() float64 { return oneIf(r.isSilent(pair)) })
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

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
