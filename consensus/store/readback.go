package store

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// What confirming costs more than reading, for each statement and for each certificate. The unit is what
// confirming saves on one price.
const (
	statementCost   = 200
	certificateCost = 20
)

// ReadBack is Prices.Read for the Waiting prices of some certificates, but it may confirm a certificate in
// place of returning its rows. For each of those prices the store then has one entry: the row that this node
// would write, but for lastsigned_time, created_time and the signatures, which are the same in all of them.
// So these rows hold if any one of them holds.
//
// confirmed has the newest row of each such certificate, by its index in due, or nil if that row can't be
// read. Only a Postgres store from Open confirms. A certificate that is not confirmed may be stored too.
func ReadBack(
	ctx context.Context, from Prices, network string, due []Kept, also []string,
) (confirmed map[int]*consensus.Row, found []Found, err error) {
	pays := countWaiting(due) > statementCost+certificateCost*len(due)
	if p, ok := from.(*prices); ok && pays {
		if db, ok := p.database.(*postgres); ok {
			return p.readOrConfirm(ctx, db, network, due, also)
		}
	}
	found, err = from.Read(ctx, waitingRows(network, due), also)
	return nil, found, err
}

// readOrConfirm confirms only if one statement takes all. A slow database gets the small batches of Read.
// One that refuses the statement gets that of Read, which needs fewer casts and functions.
func (p *prices) readOrConfirm(
	ctx context.Context, db *postgres, network string, due []Kept, also []string,
) (confirmed map[int]*consensus.Row, found []Found, err error) {
	count := countWaiting(due) + len(also)
	own := sync.OnceValue(func() []consensus.Row { return waitingRows(network, due) })
	err = p.reads.split(count, func(from, to int) (err error) {
		if to-from == count {
			confirmed, found, err = p.confirm(ctx, db, network, due, also)
			if !refusesStatement(err) {
				return err
			}
		}
		batch, err := p.readBatch(ctx, own(), also, from, to)
		found = append(found, batch...)
		return err
	})
	if err != nil {
		return nil, nil, fmt.Errorf("read back prices: %w", err)
	}
	slices.SortFunc(found, compareFound)
	return confirmed, found, nil
}

// refusesStatement reports whether an error is of the class of wrong syntax and missing rights.
func refusesStatement(err error) bool { return sqlState(err)[:2] == "42" }

// confirm runs one SELECT.
func (p *prices) confirm(
	ctx context.Context, db *postgres, network string, due []Kept, also []string,
) (confirmed map[int]*consensus.Row, found []Found, err error) {
	confirmed = map[int]*consensus.Row{}
	selected := columns.All()
	err = p.run(ctx, db.confirmStatement(network, due, also, selected), func(values [][]byte) error {
		entry := decodeEntry(selected, values)
		index := values[len(selected.Columns)]
		if index == nil {
			found = append(found, entry)
			return nil
		}
		i, err := strconv.Atoi(string(index))
		confirmed[i] = entry.Row
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return confirmed, found, nil
}

func countWaiting(due []Kept) (count int) {
	for i := range due {
		count += len(due[i].Waiting)
	}
	return count
}

func waitingRows(network string, due []Kept) []consensus.Row {
	rows := make([]consensus.Row, 0, countWaiting(due))
	for i := range due {
		for _, pair := range due[i].Waiting {
			rows = append(rows, due[i].Row(network, pair))
		}
	}
	return rows
}
