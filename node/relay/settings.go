package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/internal/held"
)

// mismatchError says that settings, key and chain don't belong together. A retry can't fix that, so the relay
// stops being ready immediately, without waiting for the delivery time.
type mismatchError string

func (e mismatchError) Error() string { return string(e) }

func (r *Relay) explainNoContract(err error) error {
	if errors.Is(err, contracts.ErrNoContract) {
		return fmt.Errorf("chain %s has no contract at GP_RELAYCONTRACT, %s", r.chainID.Load(), r.Contract)
	}
	return err
}

// readSettings asks whose prices the contract takes: its owner may change that.
func (r *Relay) readSettings(ctx context.Context) error {
	if err := r.changingRules.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("ask the contract for settings: %w", err)
	}
	defer r.changingRules.Release(1)
	settings, err := r.contract.Settings(ctx, nil)
	if err != nil {
		return r.explainNoContract(err)
	}
	before := r.snapshot().settings
	r.update(func(s *status) {
		s.settings = settings
		s.firstRelease = r.contract.FirstRelease
	})
	if !slices.EqualFunc(before.Terms, settings.Terms, isSameTerm) {
		r.logTerms(settings.Terms)
		r.applyRules()
	}
	for _, term := range settings.Terms {
		if term.Has(r.Key.Address()) {
			return mismatchError(fmt.Sprintf("the key in %s signs prices: a relay needs one of its own", r.KeyPath()))
		}
	}
	return nil
}

func isSameTerm(a, b contracts.Term) bool { return a.From.Equal(b.From) && a.Equal(b.Term) }

func (r *Relay) logTerms(terms []contracts.Term) {
	for _, term := range terms {
		log := r.Log
		if !term.From.IsZero() {
			log = log.With("from", term.From)
		}
		log.Info("the contract takes prices of these signers", "chain", r.chainID.Load(), "contract", r.Contract,
			"network", r.contract.Network, "signers", term.Members, "quorum", term.Quorum, "pays", r.Key)
		if slices.ContainsFunc(term.Members, health.DevelopmentKey) {
			log.Warn("anybody can forge prices of this contract: " +
				"it takes signatures of development keys that everybody knows")
		}
	}
}

// applyRules verifies the held prices by the present settings and roster. The caller holds changingRules.
func (r *Relay) applyRules() {
	s := r.snapshot()
	rules := held.Rules{Network: r.contract.Network, Contract: s.settings, RosterPath: r.SignersFile}
	if s.roster != nil {
		rules.Roster = s.roster.Current()
	}
	dropped := r.held.SetRules(rules)
	if len(dropped) == 0 {
		return
	}
	row := &dropped[0].Row
	r.Log.Warn("a price is dropped", "pair", row.Pair, "round", row.RoundTime, "network", row.Network,
		"round_time", row.RoundTime, "reason", dropped[0].Reason, "prices", len(dropped))
}
