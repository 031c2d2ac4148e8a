package compose

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
)

// readJournals returns the members that the nodes had before they had a roster file, and the start of the last round that
// they signed. Both are zero for a new cluster. The quorum is the lowest one that was used, because nodes change theirs
// at different times.
func (v Volumes) readJournals(ctx context.Context, network string) (past lines, last time.Time, err error) {
	eras, err := v.endEras(ctx, network)
	if err != nil {
		return lines{}, time.Time{}, err
	}
	quorum := roster.MaxQuorum
	lastOf := map[signing.Address]time.Time{}
	for _, era := range eras {
		for _, member := range era.Roster { // the era of a roster file has none
			quorum = min(quorum, era.Quorum)
			lastOf[member] = later(lastOf[member], era.Until.Start())
			last = later(last, era.Until.Start())
		}
	}
	for member, round := range lastOf {
		line := roster.MemberLine{Address: member}
		if round.Before(last) {
			line.Until = round.Add(time.Second)
		}
		past = lines{quorums: []roster.QuorumLine{{Count: quorum}}, members: append(past.members, line)}
	}
	return past, last, nil
}

// endEras ends each journal's current era with the last round that any of them has a certificate for, and returns all
// eras. The round in progress therefore goes to the new keys, unless the old ones have signed it.
func (v Volumes) endEras(ctx context.Context, network string) (eras []store.Era, err error) {
	journals, err := v.openJournals(ctx, network)
	defer func() {
		for _, journal := range journals {
			err = errors.Join(err, journal.Close())
		}
	}()
	if err != nil {
		return nil, err
	}
	last, err := lastRound(ctx, journals)
	if err != nil {
		return nil, err
	}
	for _, journal := range journals {
		ended, err := journal.Begin(ctx, store.Term{}, last)
		if err != nil {
			return nil, err
		}
		eras = append(eras, ended...)
	}
	return eras, nil
}

// openJournals opens and locks the journals that exist. The caller must close them, even after an error.
func (v Volumes) openJournals(ctx context.Context, network string) (journals []*store.Journal, err error) {
	for _, service := range nodes {
		path := v.path("nodes", service, network+".db")
		if !exists(path) {
			continue
		}
		journal, err := store.OpenJournal(ctx, path, network, slog.New(slog.DiscardHandler))
		if errors.Is(err, global.ErrInUse) {
			err = fmt.Errorf("%s must stop before the keys change: run 'docker compose up -d' for all services: %w", service, err)
		}
		if err != nil {
			return journals, err
		}
		journals = append(journals, journal)
	}
	return journals, nil
}

// lastRound returns the newest round with a certificate. If all have expired, it returns the present.
func lastRound(ctx context.Context, journals []*store.Journal) (last consensus.Round, err error) {
	for _, journal := range journals {
		entries, err := journal.LastOfEachScope(ctx, 0, math.MaxInt64)
		if err != nil {
			return 0, err
		}
		for _, entry := range entries {
			last = max(last, entry.Round)
		}
	}
	if last == 0 {
		return consensus.Round(time.Now().Unix()), nil
	}
	return last, nil
}
