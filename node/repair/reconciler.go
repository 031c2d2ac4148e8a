// Package repair and its subpackages get a node the rounds that it has missed, or has accepted under an outdated roster.
// They may use gossip, consensus, the store and the settings, but know nothing of health or the API.
package repair

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
)

// Reconciler checks the journal against the roster, at startup and whenever the roster file changes. A node
// that received a roster change late may have certificates that fall short of their round's quorum. The
// reconciler shelves those, and has the syncer fetch replacements (rule 9.5).
type Reconciler struct {
	environment.Env
	Journal *store.Journal
	Keeper  catchup.Keeper
	Syncer  *catchup.Syncer
	Engine  *consensus.Engine
	Forget  func([]*consensus.Certificate) // removes certificates from the node's history
	Wake    <-chan struct{}
}

const (
	// shelveBatch is the number of rounds whose certificates are shelved in one transaction.
	shelveBatch = 64
	// reconcileRetry is the delay before retrying after a failure.
	reconcileRetry = time.Minute
)

// Run reconciles the journal at startup and whenever it is woken, until ctx is canceled.
func (r *Reconciler) Run(ctx context.Context) {
	for ctx.Err() == nil {
		err := errors.Join(r.shelveWithoutQuorum(ctx), r.restoreWithQuorum(ctx))
		if err != nil && ctx.Err() == nil {
			r.Log.Warn("failed to reconcile journal with roster", "err", err)
			global.Wait(ctx, reconcileRetry)
			continue
		}
		select {
		case <-ctx.Done():
		case <-r.Wake:
			r.Syncer.StartOverSoon() // for the certificates that the old roster made the node ignore
		}
	}
}

// shelveWithoutQuorum shelves the certificates that fall short of their round's quorum.
func (r *Reconciler) shelveWithoutQuorum(ctx context.Context) error {
	if !r.Policy.Members().Dated() { // no certificate could fail, so skip the reads
		return nil
	}
	rounds, err := r.suspectRounds(ctx)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(rounds, shelveBatch) {
		failing, err := r.findWithoutQuorum(ctx, batch)
		if err != nil {
			return err
		}
		if err := r.shelve(ctx, failing); err != nil {
			return err
		}
	}
	return nil
}

// suspectRounds returns the rounds with certificates that were accepted under a different roster. It normally finds
// none, without listing the journal.
func (r *Reconciler) suspectRounds(ctx context.Context) (rounds []consensus.Round, err error) {
	isSuspect := func(e store.Entry) bool { return !store.RosterTerm(*e.Term).Equal(r.Policy.In(e.Round)) }
	until := consensus.Round(math.MaxInt64)
	for _, period := range slices.Backward(r.Policy.Members().Periods()) {
		from := consensus.Round(max(0, period.From.Unix()))
		entries, err := r.Journal.LastOfEachScope(ctx, from, until)
		if slices.ContainsFunc(entries, isSuspect) {
			entries, err = r.Journal.Index(ctx, from, until)
		}
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if isSuspect(entry) {
				rounds = append(rounds, entry.Round)
			}
		}
		until = max(1, from) - 1
	}
	return slices.Compact(rounds), nil
}

func (r *Reconciler) findWithoutQuorum(
	ctx context.Context, rounds []consensus.Round,
) (failing []*consensus.Certificate, err error) {
	// A round has at most one certificate per pair. store.MaxPerRound allows for pairs since removed from GP_PAIRS.
	limit := len(r.Policy.Pairs) + store.MaxPerRound
	for _, round := range rounds {
		list, err := r.Journal.Certificates(ctx, round, round, limit)
		if err != nil {
			return nil, err
		}
		for _, kept := range list {
			if !store.StillCounts(&r.Policy, kept.Certificate) {
				failing = append(failing, kept.Certificate)
			}
		}
	}
	return failing, nil
}

func (r *Reconciler) shelve(ctx context.Context, failing []*consensus.Certificate) error {
	if len(failing) == 0 {
		return nil
	}
	// Update memory first. Once the certificates leave the journal, the syncer may fetch replacements with the
	// same roots.
	r.Forget(failing)
	var roots []signing.Digest
	for _, c := range failing {
		r.Engine.Forget(c)
		roots = append(roots, c.Root)
	}
	if err := r.Journal.Shelve(ctx, r.CurrentRound(), roots); err != nil {
		return err
	}
	r.Syncer.StartOverSoon()
	log := logattr.WithCertificates(r.Log, failing)
	log.Info("certificates shelved after roster change", "certificates", len(roots))
	return nil
}

// restoreWithQuorum restores shelved certificates that have a quorum again, which happens when a wrong roster
// file is corrected.
func (r *Reconciler) restoreWithQuorum(ctx context.Context) error {
	var from int64
	for {
		page, err := r.Journal.Shelved(ctx, from)
		if err != nil || page.Next == 0 {
			return err
		}
		withQuorum := slices.DeleteFunc(page.Certificates, func(c *consensus.Certificate) bool {
			return !consensus.HasQuorum(c.Attestations, r.Policy.In(c.Round))
		})
		for _, c := range withQuorum {
			c.Pairs = slices.DeleteFunc(c.Pairs, r.isUnconfiguredPair)
		}
		if _, err := r.Keeper.KeepFetched(ctx, withQuorum); err != nil {
			return err
		}
		from = page.Next
	}
}

func (r *Reconciler) isUnconfiguredPair(pair price.Pair) bool {
	return !slices.Contains(r.Policy.Pairs, pair)
}
