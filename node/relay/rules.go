package relay

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/internal/cache"
)

// readSettings refreshes the contract's signers, quorum and maxAge, which its owner can change at any time.
func (l *lane) readSettings(ctx context.Context) error {
	if err := l.settingsLock.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("read contract settings: %w", err)
	}
	defer l.settingsLock.Release(1)
	settings, err := l.snapshot().contract.Settings(ctx)
	if err != nil {
		return err
	}
	before := l.snapshot().settings
	l.note(func(s *laneStatus) { s.settings = settings })
	if !slices.EqualFunc(before.Terms, settings.Terms, isSameTerm) || before.MaxAge != settings.MaxAge {
		l.logTerms(settings.Terms)
		l.applyRules()
		for _, other := range l.lanes { // this lane has missed prices if it connected late or had other signers
			l.cache.Merge(other.cache, time.Now())
		}
	}
	for _, term := range settings.Terms {
		if term.Has(l.Key.Address()) {
			return mismatchError(fmt.Sprintf(
				"the key in %s is one of the contract's signers; give the relay its own key", cmp.Or(l.RemoteKey, l.KeyPath())))
		}
	}
	return nil
}

func isSameTerm(a, b contracts.Term) bool { return a.From.Equal(b.From) && a.Equal(b.Term) }

func (l *lane) logTerms(terms []contracts.Term) {
	for _, term := range terms {
		log := l.log
		if !term.From.IsZero() {
			log = log.With("from", term.From)
		}
		log.Info("loaded contract signers", "chain", l.chain.Load(), "contract", l.Contract,
			"network", l.snapshot().contract.Network, "signers", term.Members, "quorum", term.Quorum, "pays", l.Key.Address())
		if slices.ContainsFunc(term.Members, health.DevelopmentKey) {
			log.Warn("contract trusts publicly known development keys; anyone may be able to forge its prices")
		}
	}
}

// applyRules re-verifies the cached prices against the current contract settings and roster.
func (l *lane) applyRules() {
	l.rulesLock.Lock()
	defer l.rulesLock.Unlock()
	s := l.snapshot()
	if s.contract == nil {
		return
	}
	rules := cache.Rules{Network: s.contract.Network, Contract: s.settings, RosterPath: l.SignersFile}
	if s.roster != nil {
		rules.Roster = s.roster.Current()
	}
	dropped := l.cache.SetRules(rules)
	if len(dropped) == 0 {
		return
	}
	l.drops.Add(1)
	row := &dropped[0].Row
	l.log.Warn("dropped prices after signer change", "pair", row.Pair, "round", row.RoundTime,
		"network", row.Network, "round_time", row.RoundTime, "reason", dropped[0].Reason, "prices", len(dropped))
}
