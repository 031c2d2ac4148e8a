//go:build slow

package relayfaults_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	// enoughProbes is the number of probes needed to judge /readyz.
	enoughProbes = 20
	// enoughRejections is the number of rejected transactions needed to show that fees don't rise.
	enoughRejections = 3
)

// expectPrices waits until prices have been on time for a while, and checks that the relay was ready meanwhile.
func (tr *trial) expectPrices() []probe {
	// A price delivered before the fault started must not count as on time.
	counts := func(p probe) bool { return isSettled(p) && p.at.Sub(tr.began) > onTime+tr.extraDelay }
	probes := tr.probeUntil("prices arrive on time", func(probes []probe) bool {
		return len(filter(probes, counts)) >= enoughProbes && tr.hasExercisedFault()
	})
	settled := filter(probes, isSettled)
	if ready := len(filter(settled, isReady)); ready < len(settled) {
		tr.t.Errorf("/readyz was 200 at %d of the %d probes with prices on time, want all", ready, len(settled))
	}
	return probes
}

// expectFailure waits until the relay has been unready for a while and has logged the cause.
func (tr *trial) expectFailure() []probe {
	probes := tr.probeUntil("/readyz is 503 and the log matches "+tr.wantWarning, func(probes []probe) bool {
		enough := len(sinceFailure(probes)) >= enoughProbes
		return enough && tr.pattern().MatchString(tr.warning()) && tr.hasExercisedFault()
	})
	if ready := len(filter(sinceFailure(probes), isReady)); ready > 0 {
		tr.t.Errorf("/readyz was back to 200 at %d probes although no price had arrived, want 0", ready)
	}
	return probes
}

// hasExercisedFault reports whether the fault has affected the relay often enough to judge its behavior.
func (tr *trial) hasExercisedFault() bool {
	outbid, _ := rises(tr.offers.all())
	switch {
	case tr.offers.rejected() < enoughRejections && tr.bidding == offersStay:
		return false
	case outbid == 0 && tr.bidding == offersRise:
		return false
	}
	hasFault := tr.gateway != nil || tr.rpc != nil || tr.miner != nil || tr.nodes != nodesWork
	return !hasFault || tr.injections.Load() > 0
}

func (tr *trial) pattern() *regexp.Regexp {
	return regexp.MustCompile("(?is)" + strings.ReplaceAll(tr.wantWarning, "PAYER", tr.payer.address.Hex()))
}

// warning returns the last warning since the fault started that matches wantWarning, or else the last warning.
func (tr *trial) warning() string {
	warnings := tr.relay.warnings(tr.t, tr.began)
	if len(warnings) == 0 {
		return ""
	}
	for _, warning := range slices.Backward(warnings) {
		if tr.pattern().MatchString(warning) {
			return warning
		}
	}
	return warnings[len(warnings)-1]
}

func (tr *trial) checkOffers() {
	if _, unjustified := rises(tr.offers.all()); len(unjustified) > 0 {
		tr.t.Errorf("%d fee increases had no pending transaction to replace, want 0; first: %s",
			len(unjustified), unjustified[0])
	}
}

// checkPayments checks that no price was mined twice, and that no transaction reverted unexpectedly.
func (tr *trial) checkPayments() {
	paid := map[string]bool{}
	for _, tx := range tr.chain.minedBy(tr.payer.address) {
		if len(tx.Data()) == 0 {
			continue // sent to cause a block, because a frozen head looks like a chain that makes them on demand
		}
		report := tr.contract.reportOf(tr.t, tx.Transaction)
		if tx.reverted && !tr.reverts {
			tr.t.Errorf("the transaction with nonce %d and round %d reverted", tx.Nonce(), report.Round)
		}
		for _, price := range report.Prices {
			name := fmt.Sprintf("%s of round %d", price.Pair, report.Round)
			if paid[name] {
				tr.t.Errorf("%s was paid twice", name)
			}
			paid[name] = true
		}
	}
}
