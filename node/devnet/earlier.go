package devnet

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gossip-price/gossip-price/consensus/store"
)

// setAsideEarlierRuns moves the journals and the database to a new directory if their prices are live and this run's
// are recorded, or the reverse. The keys stay.
func (d *devnet) setAsideEarlierRuns(ctx context.Context) error {
	earlier, err := d.earlierKind(ctx)
	if err != nil || earlier == "" || (earlier == store.Recorded) == (d.sourceURL != "") {
		return err
	}
	dir, err := os.MkdirTemp(d.Data, string(earlier)+"-")
	if err != nil {
		return fmt.Errorf("set aside %s prices: %w", earlier, err)
	}
	database, _ := fs.Glob(os.DirFS(d.Data), "prices.db*") // only fails for a bad pattern
	journals, _ := fs.Glob(os.DirFS(d.Data), "node*/"+network+".*")
	for _, name := range slices.Concat(database, journals) { // journals last, so that the next run can finish
		to := filepath.Join(dir, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(to), 0o700), os.Rename(filepath.Join(d.Data, name), to)); err != nil {
			return fmt.Errorf("set aside %s prices: %w", earlier, err)
		}
	}
	fmt.Fprintf(d.Out, "The %s prices of earlier runs are now in %s.\n", earlier, dir)
	return nil
}

// earlierKind returns the first mark in the journals. It fails if another devnet is using them.
func (d *devnet) earlierKind(ctx context.Context) (store.Kind, error) {
	for i := range d.Nodes {
		journal, err := store.OpenJournal(ctx, d.config(d.nodeDir(i)).JournalPath(), network, d.Log)
		if err != nil {
			return "", err
		}
		kind, err := journal.Kind(ctx)
		if err = cmp.Or(err, journal.Close()); err != nil || kind != "" {
			return kind, err
		}
	}
	return "", nil
}
