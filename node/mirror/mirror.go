// Package mirror owns the copying of prices from untrusted sources into a database, and the serving of that copy. It
// may use the store, the API and its client, but no key, no gossip and nothing of package node itself.
//
// Each scan reads a time range from a source (source.go), verifies the rows (scan.go), and inserts those whose pair
// and round have no valid row yet (table.go). Scans can therefore overlap, repeat or be killed at any point. With
// Follow, they repeat on a schedule (follow.go), a file records what they have read (bookmark.go), and the copy is
// served over HTTP (api.go, status.go).
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package mirror

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Options says what a mirror copies, and where to. Sources, Database, Network and Roster are required.
type Options struct {
	Sources   []string // URLs of nodes or databases, paths of files, or "-" for Stdin
	Stdin     io.Reader
	Database  string // the URL of the database to copy into
	Network   string
	Roster    roster.Source // Follow reloads it if it is a *roster.File
	ClockSkew time.Duration
	Since     string // the earliest round to copy, which may be relative to the current time

	// Only Follow uses these.
	Pace     store.Pace   // a missing interval is inferred from the rows
	Expected []price.Pair // the pairs that must have a price
	Listed   []price.Pair // the network's pairs, if they are known; any other may be retired
}

// mirror copies prices from its sources into one database. It is safe for concurrent use.
type mirror struct {
	Options
	policy   consensus.Policy // only the network, the roster and the clock skew are set
	sources  []*source
	prices   store.Prices
	observer observer
	writing  sync.Mutex // keeps two scans from inserting different rows for one pair and round

	// These locate the bookmarks of a following mirror.
	bookmarkDir, databaseID string
}

// lastStarted returns the start of the latest round that can have begun. As on a node, later ones are in the future.
func (m *mirror) lastStarted() time.Time { return time.Now().Add(m.policy.ClockSkew) }

// run opens the sources and the database, calls work, and closes them.
func run(ctx context.Context, o Options, work func(*mirror) error) (err error) {
	m := &mirror{Options: o, policy: consensus.Policy{Network: o.Network, Dated: o.Roster, ClockSkew: o.ClockSkew}}
	for _, name := range o.Sources {
		src, err := newSource(name, o.Stdin)
		if err != nil {
			return global.Usagef("--from: %w", err)
		}
		m.sources = append(m.sources, src)
	}
	defer m.closeSources()
	if err := m.openSources(ctx); err != nil {
		return err
	}
	if m.prices, err = store.Open(ctx, o.Database); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.prices.Close()) }()
	if m.databaseID, err = m.prices.Check(ctx); err != nil {
		return err
	}
	return work(m)
}
