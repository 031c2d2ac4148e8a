//go:build slow

package weather_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	// enoughProbes is how many probes a verdict on /readyz needs.
	enoughProbes = 20
	// enoughRefusals is how many refused offers show that the offer stays.
	enoughRefusals = 3
)

// expectPrices waits until prices have been on time for a while. The relay must be ready then.
func (tr *trial) expectPrices() []probe {
	// A price of the good weather before must not count as one that is on time.
	counts := func(p probe) bool { return isSettled(p) && p.at.Sub(tr.began) > onTime+tr.slower }
	probes := tr.probeUntil("prices arrive on time", func(probes []probe) bool {
		return len(filter(probes, counts)) >= enoughProbes && tr.hasShownWeather()
	})
	settled := filter(probes, isSettled)
	if ready := len(filter(settled, isReady)); ready < len(settled) {
		tr.t.Errorf("prices were on time at %d probes, and /readyz was 200 at only %d", len(settled), ready)
	}
	return probes
}

// expectFailure waits until the relay has said for a while that prices are missing, and why.
func (tr *trial) expectFailure() []probe {
	probes := tr.probeUntil("/readyz is 503 and the log says "+tr.says, func(probes []probe) bool {
		enough := len(sinceFailure(probes)) >= enoughProbes
		return enough && tr.pattern().MatchString(tr.warning()) && tr.hasShownWeather()
	})
	if ready := len(filter(sinceFailure(probes), isReady)); ready > 0 {
		tr.t.Errorf("/readyz went from 503 to 200 at %d probes, and no price had arrived", ready)
	}
	return probes
}

// hasShownWeather reports whether the relay has met its weather often enough for a verdict.
func (tr *trial) hasShownWeather() bool {
	outbid, _ := rises(tr.offers.all())
	switch {
	case tr.offers.refused() < enoughRefusals && tr.bidding == offersStay:
		return false
	case outbid == 0 && tr.bidding == offersRise:
		return false
	}
	hasFault := tr.gateway != nil || tr.rpc != nil || tr.miner != nil || tr.nodes != nodesWork
	return !hasFault || tr.strikes.Load() > 0
}

func (tr *trial) pattern() *regexp.Regexp {
	return regexp.MustCompile("(?is)" + strings.ReplaceAll(tr.says, "PAYER", tr.payer.address.Hex()))
}

// warning returns the last warning in this weather that says what the kind expects, or else the last one.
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
	if _, wrong := rises(tr.offers.all()); len(wrong) > 0 {
		tr.t.Errorf("%d offers rose with nothing to outbid, such as %s", len(wrong), wrong[0])
	}
}

// checkPayments checks that no price is in two mined transactions, and that none reverted without need.
func (tr *trial) checkPayments() {
	paid := map[string]bool{}
	for _, tx := range tr.chain.minedOf(tr.payer.address) {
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
