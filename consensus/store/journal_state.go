package store

import (
	"context"
	"encoding/json"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
)

// The journal's state table is a small key-value store. It holds the history of terms and cadences, the known peers,
// the newest row that the node has seen, and the start that hasn't been followed by a quorum yet.

// Era is a Term with the last round that it applied to.
type Era struct {
	Term
	Until consensus.Round // 0 for the current term
}

// Newest identifies the row with the latest created_time that the node has seen in the database.
type Newest struct {
	ID      signing.Digest // zero if there is none
	Created time.Time
}

// maxEras limits the number of past terms that the journal keeps.
const maxEras = 100

// Begin records that the term now applies from round onward, and returns up to 100 earlier terms, oldest
// first. If the journal is readable but not writable, as on a full disk, it returns the terms along with the
// error.
func (j *Journal) Begin(ctx context.Context, now Term, round consensus.Round) (earlier []Era, err error) {
	eras, err := loadState[[]Era](ctx, j, bulkLimit, "eras")
	if err != nil {
		return nil, err
	}
	if len(eras) > 0 {
		last := &eras[len(eras)-1]
		if last.equal(now) {
			return eras[:len(eras)-1], nil
		}
		last.Until = round
	}
	earlier = eras[max(0, len(eras)-maxEras):]
	return earlier, j.saveState(ctx, bulkLimit, "eras", append(earlier, Era{Term: now}))
}

// Cadences returns the last value passed to SetCadences, or nil.
func (j *Journal) Cadences(ctx context.Context) ([]consensus.Cadence, error) {
	return loadState[[]consensus.Cadence](ctx, j, callLimit, "cadences")
}

// SetCadences saves the last 100 of the node's cadences.
func (j *Journal) SetCadences(ctx context.Context, list []consensus.Cadence) error {
	return j.saveState(ctx, callLimit, "cadences", list[max(0, len(list)-maxEras):])
}

// SavePeers saves the node's known peers. The JSON is opaque to the journal.
func (j *Journal) SavePeers(ctx context.Context, peers json.RawMessage) error {
	return j.saveState(ctx, callLimit, "peers", peers)
}

// Peers returns the last value passed to SavePeers, or nil.
func (j *Journal) Peers(ctx context.Context) (peers json.RawMessage, err error) {
	return loadState[json.RawMessage](ctx, j, callLimit, "peers")
}

// SetNewest saves the newest row that the node has seen.
func (j *Journal) SetNewest(ctx context.Context, newest Newest) error {
	return j.saveState(ctx, callLimit, "newest", newest)
}

// Newest returns the last value passed to SetNewest, or the zero value. DueAgain clears it.
func (j *Journal) Newest(ctx context.Context) (newest Newest, err error) {
	return loadState[Newest](ctx, j, callLimit, "newest")
}

// SetUnconfirmedStart saves the round in which the node started, or 0 once it has seen a quorum since.
func (j *Journal) SetUnconfirmedStart(ctx context.Context, round consensus.Round) error {
	return j.saveState(ctx, callLimit, "unconfirmed start", round)
}

// UnconfirmedStart returns the last value passed to SetUnconfirmedStart, or 0.
func (j *Journal) UnconfirmedStart(ctx context.Context) (consensus.Round, error) {
	return loadState[consensus.Round](ctx, j, callLimit, "unconfirmed start")
}

const (
	loadStateSQL = "SELECT value FROM state WHERE name = ?"
	saveStateSQL = "INSERT OR REPLACE INTO state (name, value) VALUES (?, ?)"
)

// loadState returns the value saved under name, or the zero value if there is none.
func loadState[T any](ctx context.Context, j *Journal, limit disk.Limit, name string) (T, error) {
	return queryJournal(ctx, j, limit, "read "+name+" from", func(t *transaction) (value T) {
		var text []byte
		if t.scan([]any{&text}, loadStateSQL, name) {
			t.fail(unmarshalStored(text, &value))
		}
		return value
	})
}

func (j *Journal) saveState(ctx context.Context, limit disk.Limit, name string, value any) error {
	text := jsonText(value)
	return j.call(ctx, limit, "write "+name+" to", func(t *transaction) { t.exec(saveStateSQL, name, text) })
}
