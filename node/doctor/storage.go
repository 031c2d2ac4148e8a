package doctor

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/node/health"
)

// checkFiles checks the data directory, its disk and the journal.
func (e *examination) checkFiles(ctx context.Context) []health.Check {
	checks := checkDataDir(e.cfg.DataDir)
	if e.cfg.Bootstrap {
		return checks
	}
	if err := store.CheckJournal(ctx, e.cfg.JournalPath()); err != nil {
		return append(checks, unusableFile("journal", err)...)
	}
	return append(checks, passed("journal", "the journal is usable")...)
}

func checkDataDir(dataDir string) []health.Check {
	dir, err := nearestWritable(dataDir)
	if err != nil {
		disk := health.JudgeOne("disk", health.Snapshot{Machine: health.Machine{FreeErr: err}})
		return append(failed("data_folder", err), disk)
	}
	free, err := global.FreeSpace(dir)
	disk := health.JudgeOne("disk", health.Snapshot{Machine: health.Machine{Free: free, FreeErr: err}})
	return append(passed("data_folder", "%s is writable", dir), disk)
}

// checkStore connects to the database and checks the privileges of its roles.
func (e *examination) checkStore(ctx context.Context) []health.Check {
	url := e.cfg.StoreURL()
	if file, embedded := config.EmbeddedStore(url); embedded {
		return checkEmbeddedStore(ctx, file)
	}
	prices, err := store.Open(ctx, url)
	if err != nil {
		return storeFailed(err)
	}
	defer func() { _ = prices.Close() }()
	checks := passed("store", "%s is reachable and has a compatible schema", config.RedactURL(url))
	if _, err := prices.Check(ctx); err != nil {
		checks = storeFailed(err)
	}
	excess, missing, err := prices.Rights(ctx)
	if err != nil { // the store check already reports the cause
		return checks
	}
	checks = append(checks, health.JudgeOne("database_role", health.Snapshot{
		Machine: health.Machine{Excess: excess, Missing: missing},
	}))
	switch findings, err := grants.Audit(ctx, url); {
	case err != nil:
		return checks
	case len(findings) > 0:
		return append(checks, health.New("database_access", health.Warning, strings.Join(findings, ";\n")))
	}
	return append(checks, passed("database_access", "no other role can alter prices, and no policy hides them")...)
}

// storeFailed describes a database error the way a running node would.
func storeFailed(err error) []health.Check {
	return []health.Check{health.JudgeOne("store", health.Snapshot{Store: err})}
}

// checkEmbeddedStore avoids store.Open, which would create the file.
func checkEmbeddedStore(ctx context.Context, file string) []health.Check {
	if err := store.CheckPriceFile(ctx, file); err != nil {
		return unusableFile("store", err)
	}
	if _, err := nearestWritable(filepath.Dir(file)); err != nil {
		return withAdvice(failed("store", err), "The node can't create or update its SQLite database.",
			"Make "+filepath.Dir(file)+" writable by the node's user.")
	}
	return passed("store", "prices are stored in the SQLite file %s", file)
}

// nearestWritable returns dir or, if dir doesn't exist yet, its nearest existing ancestor. It returns an
// error if this process can't write there.
func nearestWritable(dir string) (found string, err error) {
	for {
		err := global.CheckWritable(dir)
		parent := filepath.Dir(dir)
		if !errors.Is(err, fs.ErrNotExist) || parent == dir {
			return dir, err
		}
		dir = parent
	}
}

// unusableFile returns the failing check for a journal or SQLite database that the node can't open.
func unusableFile(name string, err error) []health.Check {
	remedy := "Check the file's permissions and its disk."
	if errors.Is(err, global.ErrSchema) {
		remedy = "Run the gossip-price version that wrote the file. If another program wrote it, move it away."
	}
	return withAdvice(failed(name, err), "The node can't start with this file.", remedy)
}
