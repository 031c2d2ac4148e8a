//go:build record

package released_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// candles records the candles that the release reads from each recorded database, which must have the index.
func (r *recorder) candles() {
	for kind, file := range databaseFiles {
		if !bytes.Contains(r.release.read(r.T, file), []byte("CREATE INDEX prices_candles")) {
			r.Fatalf("%s has no index prices_candles", file)
		}
		r.write("candles/"+kind+".jsonl", candlesOf(r.T, r.program, r.release.openCopy(r.T, file)))
	}
}

// bookmarks records the database and bookmark of a mirror on SQLite and of one on Postgres. Each has skipped a row,
// and begun its rescan. The source's newest row is withheld, as if it was stored after the mirrors stopped.
func (r *recorder) bookmarks() {
	dir, newest := r.TempDir(), time.Date(2025, time.February, 1, 12, 0, 0, 0, time.UTC)
	rows := make([]consensus.Row, 7)
	for i := range rows {
		rows[i] = r.certify(newest.Add(-time.Duration(i)*recordedInterval), 3000+i).Row(cluster.Network, recordedPair)
	}
	r.createJSON(dir, "source.json", rows)
	rows[skippedRow].ID[0]++
	source := serveRows(r.T, rows[1:], func(time.Time, []int) {})
	owner, login := r.database()
	file := filepath.Join(r.TempDir(), "prices.db")
	for kind, database := range map[string]string{"sqlite": "sqlite:" + file, "postgres": login} {
		dataDir := r.TempDir()
		var bookmark []byte
		r.release.follow(r.T, r.program, source, database, dataDir, func() bool {
			var err error
			bookmark, err = os.ReadFile(bookmarkPath(r.T, source, database, dataDir))
			r.must(err)
			return !rescanOf(bookmark).IsZero()
		})
		r.create(dir, kind+".json", string(bookmark))
	}
	r.copy("bookmarks/prices.db", file)
	r.write("bookmarks/postgres.sql", r.dump(owner))
	r.copyTree("bookmarks", dir)
}

// gaps records the gap file and database of a node that has missed two periods, and the row that fills the first.
func (r *recorder) gaps() {
	// Catch-up reaches back 24 hours, and the search for gaps 48.
	var signed []*consensus.Certificate
	for _, hours := range []int{44, 40, 35, 30} {
		signed = append(signed, r.certify(time.Now().Truncate(time.Hour).Add(-time.Duration(hours)*time.Hour), 3000+hours))
	}
	c := newNetwork(r.T, r.program)
	c.Settings = append(c.Settings, "GP_SETTLEPERIOD=1s", "GP_FLUSHINTERVAL=1s")
	returned, peer := c.Nodes[1], c.Nodes[2]
	termOf := func(consensus.Round) store.Term { return store.Term{Roster: c.Roster, Quorum: 3} }
	c.Nodes[0].Start()
	for p, list := range map[*cluster.Process][]*consensus.Certificate{returned: {signed[0], signed[2]}, peer: signed} {
		r.must(os.MkdirAll(p.Folder, 0o700))
		path := filepath.Join(p.Folder, cluster.Network+".db")
		journal, err := store.OpenJournal(r.Context(), path, cluster.Network, slog.New(slog.DiscardHandler))
		r.must(err)
		_, err = journal.KeepByRound(r.Context(), termOf, list)
		r.must(errors.Join(err, journal.Close()))
		p.Set("GP_DATABASEURL=sqlite:" + filepath.Join(p.Folder, "prices.db"))
		p.Start()
	}
	cluster.Eventually(r, 2*time.Minute, "the node saves two gaps", func() bool {
		file, _ := os.ReadFile(filepath.Join(returned.Folder, gapFile))
		return len(gapsOf(file)) == 4
	})
	r.stop(c)
	for _, name := range []string{gapFile, "prices.db"} {
		r.copy("gaps/"+name, filepath.Join(returned.Folder, name))
	}
	row, err := json.Marshal(signed[1].Row(cluster.Network, recordedPair))
	r.must(err)
	r.write("gaps/missing.jsonl", append(row, '\n'))
}
