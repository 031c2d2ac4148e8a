package dashboard

import (
	"context"
	"errors"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// errLogged is all that readers learn of a fault.
var errLogged = errors.New("the node's log has the cause")

// discreetNode logs the errors of a node and hides their text, so that no template can show it.
type discreetNode struct{ api.Node }

// StoredPrices implements api.Node.
func (n discreetNode) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	page, err := n.Node.StoredPrices(ctx, q)
	return page, hideCause(ctx, "the page lacks its chart", err)
}

// Rounds implements api.Node.
func (n discreetNode) Rounds(ctx context.Context, q history.Query) ([]history.Round, error) {
	rounds, err := n.Node.Rounds(ctx, q)
	return rounds, hideCause(ctx, "the page lacks its rounds", err)
}

func hideCause(ctx context.Context, kind string, err error) error {
	if err == nil {
		return nil
	}
	faultlog.Record(ctx, kind, err)
	return errLogged
}
