package store

import (
	"cmp"
	"context"
)

// Kind says where a network's prices come from. It is empty until a node has marked the journal or the database.
type Kind string

// The kinds of prices.
const (
	Live     Kind = "live"
	Recorded Kind = "recorded" // from replay-prices, including its synthetic prices
)

// SetKind marks the journal.
func (j *Journal) SetKind(ctx context.Context, kind Kind) error {
	return j.saveState(ctx, callLimit, "kind", kind)
}

// Kind returns the last value passed to SetKind.
func (j *Journal) Kind(ctx context.Context) (Kind, error) {
	return loadState[Kind](ctx, j, callLimit, "kind")
}

func (p *prices) Mark(ctx context.Context, network string, kind Kind) (stored Kind, err error) {
	if kind != "" {
		const insert = "INSERT INTO price_kinds (network, kind) VALUES ($1, $2) ON CONFLICT DO NOTHING"
		err = p.run(ctx, statement{text: insert, arguments: []any{network, string(kind)}, writes: true}, nil)
	}
	row, readErr := p.queryRow(ctx, "SELECT kind FROM price_kinds WHERE network = $1", network)
	if row == nil {
		return "", cmp.Or(err, readErr)
	}
	return Kind(row[0]), nil
}
