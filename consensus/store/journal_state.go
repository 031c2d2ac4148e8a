package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
)

// The journal also keeps some single values, each under its name: the terms before the present one, the peers
// that the node knows, and the newest row that it saw.

// Era is a Term that counted for rounds up to one.
type Era struct {
	Term
	Until consensus.Round // 0: it counts at present
}

// Newest is the row with the highest created_time that the node saw in the price store.
type Newest struct {
	ID      signing.Digest // zero: none
	Created time.Time
}

// maxEras bounds the earlier terms that the journal remembers.
const maxEras = 100

// Begin remembers which term counts from a round on, and returns the terms before it, the oldest first, at
// most 100. It returns them with the error if it can read but not write, as on a full disk.
func (j *Journal) Begin(ctx context.Context, now Term, round consensus.Round) (earlier []Era, err error) {
	eras, err := loadState[[]Era](ctx, j, bulkLimit, "eras")
	if err != nil {
		return nil, err
	}
	if len(eras) > 0 {
		last := &eras[len(eras)-1]
		if last.Quorum == now.Quorum && slices.Equal(last.Roster, now.Roster) {
			return eras[:len(eras)-1], nil
		}
		last.Until = round
	}
	earlier = eras[max(0, len(eras)-maxEras):]
	return earlier, j.saveState(ctx, bulkLimit, "eras", append(earlier, Era{Term: now}))
}

// SavePeers remembers the peers that the node knows. The journal does not interpret the JSON.
func (j *Journal) SavePeers(ctx context.Context, peers json.RawMessage) error {
	return j.saveState(ctx, callLimit, "peers", peers)
}

// Peers returns what SavePeers was last given, or nil.
func (j *Journal) Peers(ctx context.Context) (peers json.RawMessage, err error) {
	return loadState[json.RawMessage](ctx, j, callLimit, "peers")
}

// SetNewest remembers the newest row that the node saw.
func (j *Journal) SetNewest(ctx context.Context, newest Newest) error {
	return j.saveState(ctx, callLimit, "newest", newest)
}

// Newest returns what SetNewest was last given, or the zero value. DueAgain clears it.
func (j *Journal) Newest(ctx context.Context) (newest Newest, err error) {
	return loadState[Newest](ctx, j, callLimit, "newest")
}

const (
	loadStateSQL = "SELECT value FROM state WHERE name = ?"
	saveStateSQL = "INSERT OR REPLACE INTO state (name, value) VALUES (?, ?)"
)

// loadState returns the value of a name, or the zero value if there is none.
func loadState[T any](ctx context.Context, j *Journal, limit disk.Limit, name string) (T, error) {
	var value, nothing T
	err := j.callWithin(ctx, limit, "read "+name+" of", func(ctx context.Context, tx *sql.Tx) error {
		value = nothing // an earlier run may have read half of a damaged value
		var text []byte
		err := j.queryRow(ctx, tx, loadStateSQL, name).Scan(&text)
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		return unmarshalStored(text, &value)
	})
	if err != nil {
		return nothing, err // the transaction may still be writing value
	}
	return value, nil
}

func (j *Journal) saveState(ctx context.Context, limit disk.Limit, name string, value any) error {
	text := jsonText(value)
	return j.callWithin(ctx, limit, "write "+name+" to", func(ctx context.Context, tx *sql.Tx) error {
		_, err := j.exec(ctx, tx, saveStateSQL, name, text)
		return err
	})
}
