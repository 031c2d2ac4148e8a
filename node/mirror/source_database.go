package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/health"
)

// namesDatabase matches a --from that is meant as a database, even a malformed one. It may have a password, so it must
// not be reported as a missing file.
var namesDatabase = regexp.MustCompile(`(?i)^\s*(sqlite:|postgres(ql)?:)|(^|\s)(host|dbname|password)\s*=`)

// isSQLiteFile reports whether a path is a regular file with SQLite's header. It never reads from a pipe.
func isSQLiteFile(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	const want = "SQLite format 3\x00"
	header := make([]byte, len(want))
	_, err = io.ReadFull(file, header)
	return err == nil && string(header) == want
}

// openSources opens the sources that are databases. Call closeSources even after an error.
func (m *mirror) openSources(ctx context.Context) (err error) {
	for _, src := range m.sources {
		if src.databaseURL == "" {
			continue
		}
		if isSameFile(src.databaseURL, m.Database) { // the reader would release the writer's locks
			return global.Usagef("--from %s is the database to copy into; pass another as --database", src.name)
		}
		if src.database, err = store.OpenReader(ctx, src.databaseURL); err != nil {
			return fmt.Errorf("--from: %w", err)
		}
	}
	return nil
}

func (m *mirror) closeSources() {
	for _, src := range m.sources {
		if src.database != nil {
			_ = src.database.Close() // nothing was written
		}
	}
}

// isSameFile reports whether two database URLs name one SQLite file.
func isSameFile(a, b string) bool {
	stat := func(url string) (info os.FileInfo) {
		if file, ok := config.EmbeddedStore(url); ok {
			info, _ = os.Stat(file)
		}
		return info
	}
	return os.SameFile(stat(a), stat(b)) // false if either is nil
}

// checkCopy reports why the copy of a database may be incomplete, before the operator deletes the original.
func (m *mirror) checkCopy(ctx context.Context, src *source, notes *printer) error {
	others, err := otherNetworks(ctx, src.database, m.policy.Network)
	var restriction string
	if db, ok := src.database.(store.Restricted); ok && err == nil {
		restriction, err = db.Restriction(ctx)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", src.name, err)
	}
	if len(others) > 0 {
		notes.printf("warning: %s also has prices of other networks, which were not copied; use --network to copy each of: %.300s",
			src.name, health.Named(others, ", "))
	}
	if restriction != "" {
		notes.printf("warning: %s: %s", src.name, restriction)
	}
	return nil
}

// otherNetworks returns the database's other networks. It fails if the database has no rows for this one.
func otherNetworks(ctx context.Context, database store.Prices, network string) ([]string, error) {
	networks, err := store.NewSeries(database, network, store.Pace{}, time.Now).Networks(ctx)
	switch {
	case err != nil || slices.Contains(networks, network):
		return slices.DeleteFunc(networks, func(name string) bool { return name == network }), err
	case len(networks) == 0:
		return nil, errors.New("the database has no prices; check that --from names the right one")
	}
	return nil, fmt.Errorf("the database has no prices for network %s; use --network to select one of: %.300s",
		network, health.Named(networks, ", "))
}

var errMalformedRows = errors.New("a column has a malformed value; repair the rows, or copy them from another source")
