package relay

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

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
