package mirror

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

// bookmark records how far a following mirror has read one source into one database. If its file is lost or
// damaged, the mirror reads rows again. If the database loses rows, only long gaps overrule the bookmark, and the rest
// is left to the rescans. It is safe for concurrent use.
type bookmark struct {
	path string // empty if the bookmark isn't saved

	mu    sync.Mutex // guards state
	state bookmarkState

	saving sync.Mutex // guards saved; separate, so that a slow disk doesn't delay the polls
	saved  []byte
}

// bookmarkState is the content of a bookmark's file.
type bookmarkState struct {
	// Unread holds the rounds that haven't been read from the source, or had a skipped row.
	Unread periods
	// Rescan is where the rescan of the whole history continues. It is zero before the first page.
	Rescan time.Time
}

// locateBookmarks chooses the directory for the database's bookmarks. With SQLite, they share the database's volume.
func (m *mirror) locateBookmarks(dataDir string) {
	if file, ok := config.EmbeddedStore(m.Database); ok {
		m.bookmarkDir = file + "-mirror"
		return
	}
	m.bookmarkDir = filepath.Join(dataDir, "mirror")
	m.databaseID += " " + config.RedactURL(m.Database) // a copy has the same ID, and may share the directory
}

// openBookmark loads a source's bookmark. Without a usable file, the whole history is unread.
func (m *mirror) openBookmark(src *source) *bookmark {
	b := new(bookmark)
	if m.bookmarkDir != "" {
		key := sha256.Sum256(fmt.Appendln(nil, m.databaseID, m.policy.Network, src.name))
		b.path = filepath.Join(m.bookmarkDir, fmt.Sprintf("%x.json", key[:16]))
		b.saved, _ = os.ReadFile(b.path)
	}
	if json.Unmarshal(b.saved, &b.state) != nil || len(b.state.Unread) == 0 { // the future is always unread
		b.state = bookmarkState{Unread: periods{{0, endOfTime}}}
	}
	return b
}

// get returns the current state, which later updates don't modify.
func (b *bookmark) get() bookmarkState {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state
}

func (b *bookmark) markUnread(p period) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Unread = b.state.Unread.with(p).bounded()
}

// markRead records that a scan has covered a period. The rounds in which it skipped a row stay unread, so that they
// are read again once the operator has corrected the roster or the database.
func (b *bookmark) markRead(p period, t tally) {
	b.mu.Lock()
	defer b.mu.Unlock()
	unread := b.state.Unread.without(p)
	for _, skipped := range t.unsettled {
		// A source chooses an invalid row's round, and must not be able to mark other periods as unread.
		unread = unread.with(period{max(skipped.From, p.From), min(skipped.To, p.To)})
	}
	b.state.Unread = unread.bounded()
}

func (b *bookmark) setRescan(until time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state.Rescan = until
}

// save replaces the file if the state has changed.
func (b *bookmark) save() error {
	b.saving.Lock()
	defer b.saving.Unlock()
	data, err := json.Marshal(b.get())
	if err != nil || b.path == "" || bytes.Equal(data, b.saved) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(b.path), 0o700); err != nil {
		return err
	}
	if err := atomicfile.Write(b.path, data, 0o600); err != nil {
		return err
	}
	b.saved = data
	return nil
}
