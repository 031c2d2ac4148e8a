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
	"github.com/gossip-price/gossip-price/node/internal/past"
)

// reviewer makes the journal agree with the roster, at the start and after each new file. A node that got the
// file late has certificates without the quorum of their rounds. It shelves them, and asks its peers
// (rule 9.5).
type reviewer struct {
	identity
	memory
	journal *store.Journal
	keeper  *keeper
	syncer  *syncer
}

const (
	// shelveBatch is about how many certificates one transaction shelves.
	shelveBatch = 64
	// reviewRetry is the pause after a review failed.
	reviewRetry = time.Minute
)

func newReviewer(self identity, m memory, journal *store.Journal, k *keeper, s *syncer) *reviewer {
	return &reviewer{identity: self, memory: m, journal: journal, keeper: k, syncer: s}
}

// Run reviews the journal at once, and whenever it is woken, until ctx ends.
func (r *reviewer) Run(ctx context.Context) {
	for ctx.Err() == nil {
		err := errors.Join(r.shelveWithoutQuorum(ctx), r.restoreWithQuorum(ctx))
		if err != nil && ctx.Err() == nil {
			r.log.Warn("compare the journal with the roster", "err", err)
			global.Wait(ctx, reviewRetry)
			continue
		}
		if r.policy.Members().Dated() {
			r.syncer.askSoon()
		}
		select {
		case <-ctx.Done():
		case <-r.mustReview:
		}
	}
}

// shelveWithoutQuorum shelves the certificates that lack the quorum of their rounds.
func (r *reviewer) shelveWithoutQuorum(ctx context.Context) error {
	if !r.policy.Members().Dated() { // nothing would fail, so spare the reads
		return nil
	}
	rounds, err := r.doubtfulRounds(ctx)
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

// doubtfulRounds returns the rounds with certificates that were kept by another roster, ascending. Normally
// there are none, and no certificate is read.
func (r *reviewer) doubtfulRounds(ctx context.Context) ([]consensus.Round, error) {
	entries, err := r.journal.Index(ctx, 0, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	var rounds []consensus.Round
	for _, entry := range entries {
		if !past.FromJournal(*entry.Term).Equal(r.policy.In(entry.Round)) {
			rounds = append(rounds, entry.Round)
		}
	}
	return slices.Compact(rounds), nil
}

func (r *reviewer) findWithoutQuorum(
	ctx context.Context, rounds []consensus.Round,
) (failing []*consensus.Certificate, err error) {
	// A round has at most one certificate for each pair. maxRivals is room for pairs of an earlier GP_PAIRS.
	limit := len(r.policy.Pairs) + maxRivals
	for _, round := range rounds {
		list, err := r.journal.Certificates(ctx, round, round, limit)
		if err != nil {
			return nil, err
		}
		for _, kept := range list {
			if !past.StillCounts(&r.policy, kept.Certificate) {
				failing = append(failing, kept.Certificate)
			}
		}
	}
	return failing, nil
}

func (r *reviewer) shelve(ctx context.Context, failing []*consensus.Certificate) error {
	if len(failing) == 0 {
		return nil
	}
	// Memory comes first: once the journal lacks them, the syncer may bring others with the same roots.
	r.history.Forget(failing)
	var roots []signing.Digest
	for _, c := range failing {
		r.engine.Forget(c)
		roots = append(roots, c.Root)
	}
	if err := r.journal.Shelve(ctx, r.runningRound(), roots); err != nil {
		return err
	}
	log := logOfRounds(r.log, failing, roundOfCertificate)
	log.Info("certificates shelved: by this roster they lack their quorum", "certificates", len(roots))
	return nil
}

// restoreWithQuorum restores shelved certificates that have their quorum again: a wrong file was corrected.
func (r *reviewer) restoreWithQuorum(ctx context.Context) error {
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
			c.Pairs = slices.DeleteFunc(c.Pairs, r.isForeignPair)
		}
		if _, err := r.keeper.keepFetched(ctx, withQuorum); err != nil {
			return err
		}
		from = page.Next
	}
}

func (r *reviewer) isForeignPair(pair price.Pair) bool { return !slices.Contains(r.policy.Pairs, pair) }
