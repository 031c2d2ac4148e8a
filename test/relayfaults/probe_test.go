//go:build slow

package relayfaults_test

import (
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	probeTime = time.Second
	// A price is on time if it reaches the contract within this long of being signed.
	onTime = 12 * time.Second
	// A relay must be ready once all prices have been on time for this long.
	settleTime = 10 * time.Second
	// A relay must not be ready once a price has been missing for this long.
	noticeTime = 2 * time.Minute
	// A longer gap between probes means that the machine stalled, which could hide a late price.
	maxProbeGap = 4 * time.Second
)

// probe is a snapshot of a relay's readiness and its contract's state.
type probe struct {
	at      time.Time
	ready   bool
	round   uint64        // of the contract's oldest price; 0 if a pair has none
	age     time.Duration // of that price
	missing time.Duration // time since the oldest undelivered price was signed
	started bool          // the relay has been ready at least once
	// punctual is how long all prices have been on time, counted from when the relay first became ready.
	punctual time.Duration
}

// probeUntil probes once a second until the condition is met, and returns the probes.
func (tr *trial) probeUntil(what string, done func([]probe) bool) []probe {
	var probes []probe
	for end := time.Now().Add(longestWait); ; global.Wait(tr.t.Context(), probeTime) {
		p := tr.probe()
		probes = append(probes, p)
		switch {
		case p.ready && p.missing > noticeTime:
			tr.t.Errorf("/readyz = 200 although a price has been missing for %s, want 503", seconds(p.missing))
			return probes
		case done(probes):
			return probes
		case p.at.After(end):
			tr.t.Errorf("timed out after %s waiting until %s: ready = %t, price missing for %s",
				longestWait, what, p.ready, seconds(p.missing))
			return probes
		}
	}
}

// probe queries the relay before the contract, so a price that arrives in between can't make "ready" look wrong.
func (tr *trial) probe() probe {
	p := probe{at: time.Now(), ready: tr.relay.isReady(tr.t)}
	for i, pair := range tr.pairs() {
		round, observed := tr.contract.stored(tr.t, pair)
		if i == 0 || round < p.round {
			p.round = round
			p.age = p.at.Sub(observed)
		}
		if signed, found := tr.network.firstAfter(pair, round); found {
			p.missing = max(p.missing, p.at.Sub(signed))
		}
	}
	p.missing = min(p.missing, p.at.Sub(tr.relay.started))
	before := tr.lastProbe
	p.started = before.started || p.ready
	gap := p.at.Sub(before.at)
	if before.started && gap <= maxProbeGap && p.round > 0 && p.missing <= onTime+tr.extraDelay {
		p.punctual = before.punctual + gap
	}
	tr.lastProbe = p
	return p
}

func last(probes []probe) probe { return probes[len(probes)-1] }

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, one := range all {
		if keep(one) {
			kept = append(kept, one)
		}
	}
	return kept
}

func isReady(p probe) bool { return p.ready }

func isSettled(p probe) bool { return p.punctual >= settleTime }

// isHealthy reports whether the relay was ready and its prices were on time at the last probe.
func isHealthy(probes []probe) bool { return last(probes).ready && last(probes).punctual > 0 }

// sinceFailure returns the probes starting at the first 503 that had a price missing and was not followed by a
// delivery.
func sinceFailure(probes []probe) []probe {
	for i, p := range probes {
		if !p.ready && p.round == last(probes).round && p.missing > 0 {
			return probes[i:]
		}
	}
	return nil
}
