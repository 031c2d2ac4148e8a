package node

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
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
)

// A scheduled roster change needs no action when it takes effect, because every component calls Policy.In.
// The functions below handle edits to the roster file.

// watchRoster calls changed whenever the roster file's content changes, until ctx is canceled.
func (e *environment) watchRoster(ctx context.Context, changed func()) {
	if e.rosterFile != nil {
		e.rosterFile.Watch(ctx, e.now, e.log, changed)
	}
}

// rosterErr returns why the roster file could not be applied, or nil.
func (e *environment) rosterErr() error {
	if e.rosterFile == nil {
		return nil
	}
	return e.rosterFile.Err()
}

// applyRoster notifies the node's components that the roster file has changed.
func (n *Node) applyRoster() {
	n.link.network.Search() // look for newly admitted members
	n.metrics.LabelMembers(n.policy.Admitted(n.now()))
	global.Notify(n.heartbeater.wake)
	global.Notify(n.rosterChanged)
}

// rosterReconciler checks the journal against the roster, at startup and whenever the roster file changes. A node
// that received a roster change late may have certificates that fall short of their round's quorum. The
// reconciler shelves those, and has the syncer fetch replacements (rule 9.5).
type rosterReconciler struct {
	environment
	memory
	journal *store.Journal
	keeper  *keeper
	syncer  *catchup.Syncer
}

const (
	// shelveBatch is the number of rounds whose certificates are shelved in one transaction.
	shelveBatch = 64
	// reconcileRetry is the delay before retrying after a failure.
	reconcileRetry = time.Minute
)

func newRosterReconciler(env environment, m memory, journal *store.Journal, k *keeper, s *catchup.Syncer) *rosterReconciler {
	return &rosterReconciler{environment: env, memory: m, journal: journal, keeper: k, syncer: s}
}

// Run reconciles the journal at startup and whenever it is woken, until ctx is canceled.
func (r *rosterReconciler) Run(ctx context.Context) {
	for ctx.Err() == nil {
		err := errors.Join(r.shelveWithoutQuorum(ctx), r.restoreWithQuorum(ctx))
		if err != nil && ctx.Err() == nil {
			r.log.Warn("failed to reconcile journal with roster", "err", err)
			global.Wait(ctx, reconcileRetry)
			continue
		}
		select {
		case <-ctx.Done():
		case <-r.rosterChanged:
			r.syncer.StartOverSoon() // for the certificates that the old roster made the node ignore
		}
	}
}

// shelveWithoutQuorum shelves the certificates that fall short of their round's quorum.
func (r *rosterReconciler) shelveWithoutQuorum(ctx context.Context) error {
	if !r.policy.Members().Dated() { // no certificate could fail, so skip the reads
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
func (r *rosterReconciler) suspectRounds(ctx context.Context) (rounds []consensus.Round, err error) {
	isSuspect := func(e store.Entry) bool { return !store.RosterTerm(*e.Term).Equal(r.policy.In(e.Round)) }
	until := consensus.Round(math.MaxInt64)
	for _, period := range slices.Backward(r.policy.Members().Periods()) {
		from := consensus.Round(max(0, period.From.Unix()))
		entries, err := r.journal.LastOfEachScope(ctx, from, until)
		if slices.ContainsFunc(entries, isSuspect) {
			entries, err = r.journal.Index(ctx, from, until)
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

func (r *rosterReconciler) findWithoutQuorum(
	ctx context.Context, rounds []consensus.Round,
) (failing []*consensus.Certificate, err error) {
	// A round has at most one certificate per pair. maxPerRound allows for pairs since removed from GP_PAIRS.
	limit := len(r.policy.Pairs) + maxPerRound
	for _, round := range rounds {
		list, err := r.journal.Certificates(ctx, round, round, limit)
		if err != nil {
			return nil, err
		}
		for _, kept := range list {
			if !store.StillCounts(&r.policy, kept.Certificate) {
				failing = append(failing, kept.Certificate)
			}
		}
	}
	return failing, nil
}

func (r *rosterReconciler) shelve(ctx context.Context, failing []*consensus.Certificate) error {
	if len(failing) == 0 {
		return nil
	}
	// Update memory first. Once the certificates leave the journal, the syncer may fetch replacements with the
	// same roots.
	r.history.Forget(failing)
	var roots []signing.Digest
	for _, c := range failing {
		r.engine.Forget(c)
		roots = append(roots, c.Root)
	}
	if err := r.journal.Shelve(ctx, r.currentRound(), roots); err != nil {
		return err
	}
	r.syncer.StartOverSoon()
	log := logattr.WithCertificates(r.log, failing)
	log.Info("certificates shelved after roster change", "certificates", len(roots))
	return nil
}

// restoreWithQuorum restores shelved certificates that have a quorum again, which happens when a wrong roster
// file is corrected.
func (r *rosterReconciler) restoreWithQuorum(ctx context.Context) error {
	var from int64
	for {
		page, err := r.journal.Shelved(ctx, from)
		if err != nil || page.Next == 0 {
			return err
		}
		withQuorum := slices.DeleteFunc(page.Certificates, func(c *consensus.Certificate) bool {
			return !consensus.HasQuorum(c.Attestations, r.policy.In(c.Round))
		})
		for _, c := range withQuorum {
			c.Pairs = slices.DeleteFunc(c.Pairs, r.isUnconfiguredPair)
		}
		if _, err := r.keeper.KeepFetched(ctx, withQuorum); err != nil {
			return err
		}
		from = page.Next
	}
}

func (r *rosterReconciler) isUnconfiguredPair(pair price.Pair) bool {
	return !slices.Contains(r.policy.Pairs, pair)
}
