package store

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// listPending ends a page after the round in which it reaches one of these limits.
const (
	// maxPendingRounds limits the rounds that it visits, which may have no price that the query selects.
	maxPendingRounds = 1000
	// maxPendingWork limits the pairs that it examines. Loading a certificate decodes all of its prices, which count
	// once for each signer, because there are about that many observations.
	maxPendingWork = 200_000
)

// pendingPage is a page of pending prices, in the order of a listing.
type pendingPage struct {
	rows []consensus.Row
	stop *slot // the last slot that the page covers; nil if it covers all of the range
}

// listPending returns the pending prices that a query selects. It reads each round in its own transaction, so that
// writes can run in between.
func (j *Journal) listPending(ctx context.Context, q Query, hasQuorum func(*consensus.Row) bool) (pendingPage, error) {
	selected, err := q.pendingRange()
	if err != nil {
		return pendingPage{}, err
	}
	if err := j.Stalled(); err != nil {
		return pendingPage{}, err
	}
	var page pendingPage
	for rounds, work := 0, 0; rounds < maxPendingRounds && work < maxPendingWork; rounds++ {
		found, err := j.newestPendingRound(ctx, selected)
		if err != nil {
			return pendingPage{}, err
		}
		if found == nil {
			return pendingPage{rows: page.rows}, nil
		}
		for _, p := range found.prices {
			if row := p.certificate.Row(q.Network, p.pair); hasQuorum(&row) {
				page.rows = append(page.rows, row)
			}
			if len(page.rows) == q.Limit {
				page.stop = &slot{round: found.round, pair: p.pair}
				return page, nil
			}
		}
		page.stop = &slot{round: found.round, pair: afterAllPairs}
		selected.newest = found.round - 1
		work += found.work
	}
	return page, nil
}

// pendingRound holds the selected pending prices of a round.
type pendingRound struct {
	round  consensus.Round
	prices []certifiedPair // sorted by pair
	work   int             // see maxPendingWork
}

type certifiedPair struct {
	pair        price.Pair
	certificate *consensus.Certificate
}

const selectNewestPendingSQL = recordsWhere + `waiting > 0 AND round = (
	SELECT round FROM certificates JOIN terms ON terms.number = certificates.term
	WHERE waiting > 0 AND round BETWEEN ? AND ? ORDER BY round DESC LIMIT 1)`

// newestPendingRound returns the newest round in the range that has a pending price of any pair, or nil.
func (j *Journal) newestPendingRound(ctx context.Context, selected pendingRange) (*pendingRound, error) {
	return queryJournal(ctx, j, callLimit, "read", func(t *transaction) *pendingRound {
		records := t.selectRecords(selectNewestPendingSQL, selected.oldest, selected.newest)
		if len(records) == 0 {
			return nil
		}
		found := &pendingRound{round: records[0].round}
		for _, r := range records {
			t.addPending(found, r, &selected)
		}
		slices.SortFunc(found.prices, func(a, b certifiedPair) int { return cmp.Compare(a.pair, b.pair) })
		return found
	})
}

// addPending adds a record's selected pending prices to found. It loads the certificate only if there are any.
func (t *transaction) addPending(found *pendingRound, r record, selected *pendingRange) {
	waiting := t.loadPending(r)
	found.work += len(waiting)
	var pairs []price.Pair
	for _, p := range waiting {
		if selected.selects(slot{round: r.round, pair: p.pair}) {
			pairs = append(pairs, p.pair)
		}
	}
	if len(pairs) == 0 {
		return
	}
	loaded := t.loadCertificates([]record{r}, time.Now(), pricesOnly)
	if len(loaded) == 0 {
		return
	}
	certificate := loaded[0].Certificate
	found.work += len(certificate.Answers) * len(certificate.Attestations)
	for _, pair := range pairs {
		found.prices = append(found.prices, certifiedPair{pair: pair, certificate: certificate})
	}
}
