//go:build slow

package weather_test

import (
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	probeTime = time.Second
	// A price is on time if it is in the contract so soon after it was signed.
	onTime = 12 * time.Second
	// A relay must be ready once all prices were on time for so long.
	settleTime = 10 * time.Second
	// A relay must not be ready once a price is missing for so long.
	noticeTime = 2 * time.Minute
	// A longer gap between two probes may hide a late price: the machine has stalled.
	maxProbeGap = 4 * time.Second
)

// probe is what a relay says and what its contract has, at one time.
type probe struct {
	at      time.Time
	ready   bool
	round   uint64        // of the contract's oldest price; 0 if a pair has none
	age     time.Duration // of that price
	missing time.Duration // since the first price was signed that the contract lacks
	started bool          // the relay has been ready, at this probe or before
	// punctual is for how long all prices have been on time, since the relay has started.
	punctual time.Duration
}

// probeUntil probes once a second until a condition holds, and returns these probes.
func (tr *trial) probeUntil(what string, holds func([]probe) bool) []probe {
	var probes []probe
	for end := time.Now().Add(longestWait); ; global.Wait(tr.t.Context(), probeTime) {
		p := tr.probe()
		probes = append(probes, p)
		switch {
		case p.ready && p.missing > noticeTime:
			tr.t.Errorf("/readyz is 200, and a price is missing for %s", seconds(p.missing))
			return probes
		case holds(probes):
			return probes
		case p.at.After(end):
			tr.t.Errorf("not within %s: %s; ready is %t, and a price is missing for %s",
				longestWait, what, p.ready, seconds(p.missing))
			return probes
		}
	}
}

// probe asks the relay before the contract: a price that arrives in between can't make "ready" look wrong.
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
	if before.started && gap <= maxProbeGap && p.round > 0 && p.missing <= onTime+tr.slower {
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

// isWell reports whether the last probe found a ready relay, and a contract with prices that are on time.
func isWell(probes []probe) bool { return last(probes).ready && last(probes).punctual > 0 }

// sinceFailure returns the probes from the first 503 on that came while a price was missing, and after which
// no price arrived.
func sinceFailure(probes []probe) []probe {
	for i, p := range probes {
		if !p.ready && p.round == last(probes).round && p.missing > 0 {
			return probes[i:]
		}
	}
	return nil
}
