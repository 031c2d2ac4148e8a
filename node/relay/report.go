package relay

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// The reporter looks at the relay's state every second, and logs what has changed. Each topic remembers what it last
// logged, so that a lasting problem doesn't flood the log.

// reportEvery is how often the reporter checks for state changes to log.
const reportEvery = time.Second

// newThrottle returns the throttle for a relay's repeated warnings.
func newThrottle() faultlog.Throttle {
	return faultlog.Throttle{MinGap: 5 * time.Second, MaxGap: 10 * time.Minute}
}

// recurringWarning is a warning that is repeated while its problem lasts, and followed by one line when it clears.
type recurringWarning struct {
	throttle faultlog.Throttle
	active   bool // the warning has been logged, and the recovery hasn't
}

// raise reports whether the warning should be logged now. The throttle repeats an unchanged text less often.
func (w *recurringWarning) raise(text string) (shouldLog bool) {
	shouldLog = w.throttle.Allow(text, time.Now())
	w.active = w.active || shouldLog
	return shouldLog
}

// resolve records that the recovery has been logged.
func (w *recurringWarning) resolve() {
	w.active = false
	w.throttle.Recovered()
}

// reported tracks what the reporter has already logged.
type reported struct {
	started       time.Time // time of the first report
	upToDate      bool      // "contract is up to date" has been logged, and the contract hasn't fallen behind since
	notPushed     recurringWarning
	silence       recurringWarning
	providers     recurringWarning
	contractCheck health.Check // as of the last report
	paused        []price.Pair
	lowBudget     bool
}

func newReported() reported {
	warning := recurringWarning{throttle: newThrottle()}
	return reported{notPushed: warning, silence: warning, providers: warning}
}

func (r *Relay) reportLoop(ctx context.Context) {
	r.reported.started = time.Now()
	for ctx.Err() == nil {
		r.reportPushes()
		r.reportSilence()
		r.reportPauses()
		r.reportContractCheck()
		r.reportProviders()
		r.reportBudget()
		global.Wait(ctx, reportEvery)
	}
}

// reportPushes logs when the contract falls behind or catches up. It also logs this relay's errors while the contract
// is up to date, which it may be thanks to other relays.
func (r *Relay) reportPushes() {
	logged, sinceStart := &r.reported, time.Since(r.reported.started)
	contract := r.assessContract()
	isStarting := contract.err == nil && sinceStart <= r.snapshot().deliveryTime
	errorHasCleared := logged.notPushed.active && contract.err == nil
	switch {
	case !contract.upToDate && logged.upToDate: // falling behind is always logged, whatever the throttle says
		logged.notPushed.raise(contract.problem)
		logged.notPushed.active, logged.upToDate = true, false
		r.Log.Warn(notPushedMessage, "reason", contract.problem)
	case !contract.upToDate && isStarting: // the first push may take the delivery time
	case !contract.upToDate:
		r.warnNotPushed(contract.problem)
	case r.streams.Load() == 0: // the followers log the reason
	case (!logged.upToDate || errorHasCleared) && len(r.rejections()) == 0:
		r.Log.Info("contract is up to date")
		logged.upToDate = true
		logged.notPushed.resolve()
	case contract.err != nil:
		r.warnNotPushed(contract.err.Error())
	}
}

const notPushedMessage = "prices not pushed"

func (r *Relay) warnNotPushed(reason string) {
	if r.reported.notPushed.raise(reason) {
		r.Log.Warn(notPushedMessage, "reason", reason)
	}
}

// reportContractCheck logs a warning from the "contract" check unless that would repeat the previous line. A changed
// remedy deserves a new line too, because it names the calls that the contract's owner must send.
func (r *Relay) reportContractCheck() {
	s := r.snapshot()
	if !s.canCompareWithRoster() {
		return
	}
	check := r.checkContract(&s)
	if check.State != health.OK && check != r.reported.contractCheck {
		r.Log.Warn("contract does not match roster", "reason", check.Detail, "remedy", check.Remedy)
	}
	r.reported.contractCheck = check
}
