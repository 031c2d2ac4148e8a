package store

import (
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

// Keep adds certificates that all belong to one term.
//
// Deprecated: Use [Journal.KeepByRound].
func (j *Journal) Keep(
	ctx context.Context, term Term, list []*consensus.Certificate,
) (kept []*consensus.Certificate, err error) {
	term.Roster = slices.Clone(term.Roster) // the job may outlive this call
	return j.KeepByRound(ctx, func(consensus.Round) Term { return term }, list)
}

// Due is like DuePrices but also loads each certificate's Rows. These can be megabytes.
//
// Deprecated: Use [Journal.DuePrices].
func (j *Journal) Due(
	ctx context.Context, before time.Time, below consensus.Round, limit int,
) (list []Kept, err error) {
	return j.selectDue(ctx, before, below, limit, everything)
}

// ReadBack calls from.Read with the rows of the Waiting prices of the due certificates. It confirms no
// certificate, so confirmed is always nil and found holds every matching entry.
//
// Deprecated: Use [Prices.Read].
func ReadBack(
	ctx context.Context, from Prices, network string, due []Kept, also []string,
) (confirmed map[int]*consensus.Row, found []Found, err error) {
	var own []consensus.Row
	for _, kept := range due {
		for _, pair := range kept.Waiting {
			own = append(own, kept.Row(network, pair))
		}
	}
	found, err = from.Read(ctx, own, also)
	return nil, found, err
}
