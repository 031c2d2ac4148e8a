package relay

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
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
	upToDate      string // how the log has said that no price is overdue; empty if the contract has fallen behind since
	notPushed     recurringWarning
	silence       recurringWarning
	providers     recurringWarning
	contractCheck health.Check // as of the last report
	paused        recurringWarning
	lowBudget     bool
}

func newReported() reported {
	warning := recurringWarning{throttle: newThrottle()}
	return reported{notPushed: warning, silence: warning, providers: warning, paused: warning}
}

func (r *Relay) reportLoop(ctx context.Context) {
	for started := time.Now(); ctx.Err() == nil; global.Wait(ctx, reportEvery) {
		r.reportPushes(time.Since(started))
		r.reportWarning(&r.reported.silence, "nodes have stopped sending prices", "nodes are no longer silent",
			slog.String("pairs", health.Named(r.pairsWhere(r.isSilent), ", ")), silenceRemedy)
		r.reportWarning(&r.reported.paused, "pairs are paused on chain", "no pair is paused on chain",
			slog.String("pairs", health.Named(r.pairsWhere(isPaused), ", ")), pauseRemedy)
		r.reportContractCheck()
		r.reportWarning(&r.reported.providers, "an RPC provider is not working", "all RPC providers are working",
			slog.String("reason", r.providerFaults()), providersRemedy)
		r.reportBudget()
	}
}

// reportWarning logs a problem while its finding isn't empty, subject to throttling, and then its recovery.
func (r *Relay) reportWarning(warning *recurringWarning, problem, recovery string, finding slog.Attr, remedy string) {
	if text := finding.Value.String(); text != "" && warning.raise(text) {
		r.Log.Warn(problem, finding, slog.String("remedy", remedy))
	} else if text == "" && warning.active {
		r.Log.Info(recovery)
		warning.resolve()
	}
}

// reportPushes logs when the contract falls behind or catches up. It also logs this relay's errors while the contract
// is up to date, which it may be thanks to other relays.
func (r *Relay) reportPushes(sinceStart time.Duration) {
	logged := &r.reported
	contract, current := r.assessContract(), r.describeCurrent()
	isStarting := contract.err == nil && sinceStart <= r.snapshot().deliveryTime
	errorHasCleared := logged.notPushed.active && contract.err == nil
	switch {
	case !contract.upToDate && logged.upToDate != "": // falling behind is always logged, whatever the throttle says
		logged.notPushed.raise(contract.problem)
		logged.notPushed.active, logged.upToDate = true, ""
		r.Log.Warn(notPushedMessage, "reason", contract.problem)
	case !contract.upToDate && isStarting: // the first push may take the delivery time
	case !contract.upToDate:
		r.warnNotPushed(contract.problem)
	case r.streams.Load() == 0: // the followers log the reason
	case (logged.upToDate != current || errorHasCleared) && len(r.rejections()) == 0:
		r.Log.Info(strings.TrimPrefix(current, "the "))
		logged.upToDate = current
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
