package examine

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/health"
)

// checkFiles checks the data folder, its disk and the journal.
func (e *examination) checkFiles(ctx context.Context) []health.Check {
	checks := checkFolder(e.cfg.DataDir)
	if e.cfg.Bootstrap {
		return checks
	}
	if err := store.CheckJournal(ctx, e.cfg.JournalPath()); err != nil {
		return append(checks, unusableFile("journal", err)...)
	}
	return append(checks, passed("journal", "the journal can be used")...)
}

func checkFolder(dataDir string) []health.Check {
	folder, err := nearestWritable(dataDir)
	if err != nil {
		disk := health.Judge("disk", health.Snapshot{Machine: health.Machine{FreeErr: err}})
		return append(failed("data_folder", err), disk)
	}
	free, err := health.FreeSpace(folder)
	disk := health.Judge("disk", health.Snapshot{Machine: health.Machine{Free: free, FreeErr: err}})
	return append(passed("data_folder", "the node may write to %s", folder), disk)
}

// checkStore connects to the price store, and reads the rights of its user.
func (e *examination) checkStore(ctx context.Context) []health.Check {
	url := e.cfg.StoreURL()
	if file, embedded := config.EmbeddedStore(url); embedded {
		return checkEmbeddedStore(ctx, file)
	}
	prices, err := store.Open(ctx, url)
	if err != nil {
		return failed("store", err)
	}
	defer func() { _ = prices.Close() }()
	checks := passed("store", "%s answers, and has the tables of this version", config.RedactURL(url))
	if _, err := prices.Check(ctx); err != nil {
		checks = failed("store", err)
	}
	excess, missing, err := prices.Rights(ctx)
	if err != nil { // the check of the store says why
		return checks
	}
	return append(checks, health.Judge("database_role", health.Snapshot{
		Machine: health.Machine{Excess: excess, Missing: missing},
	}))
}

// checkEmbeddedStore avoids store.Open, which would create the file.
func checkEmbeddedStore(ctx context.Context, file string) []health.Check {
	if err := store.CheckPriceFile(ctx, file); err != nil {
		return unusableFile("store", err)
	}
	if _, err := nearestWritable(filepath.Dir(file)); err != nil {
		return failed("store", err)
	}
	return passed("store", "the prices are in a file of this node, %s", file)
}

// nearestWritable returns a folder or, if that does not exist yet, its nearest parent that does. It returns
// an error if this process can't write there.
func nearestWritable(folder string) (found string, err error) {
	for {
		err := health.CheckWritable(folder)
		above := filepath.Dir(folder)
		if !errors.Is(err, fs.ErrNotExist) || above == folder {
			return folder, err
		}
		folder = above
	}
}

// unusableFile returns the check of a file that a later version, or another program, has written.
func unusableFile(name string, err error) []health.Check {
	return []health.Check{{
		Name:    name,
		State:   health.Failing,
		Detail:  err.Error(),
		Meaning: "A node does not start with a file that it can't use.",
		Remedy:  "Install the version of gossip-price that wrote the file. Move the file of another program away.",
	}}
}
