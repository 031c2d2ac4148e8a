package node

import (
	"context"
	"log/slog"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// namingHandler adds roster names to log records: node_name for this node, and KEY_name for each attribute
// that is a peer ID. It looks them up for every record, so that they follow a roster reload.
type namingHandler struct {
	slog.Handler
	self   signing.Address
	roster func() *roster.Roster
}

func (h namingHandler) Handle(ctx context.Context, r slog.Record) error {
	names := h.roster().Names()
	if len(names) == 0 {
		return h.Handler.Handle(ctx, r)
	}
	named := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	addName := func(key string, a signing.Address) {
		if name := names[a]; name != "" {
			named.AddAttrs(slog.String(key+"_name", name))
		}
	}
	addName("node", h.self)
	for attr := range r.Attrs {
		named.AddAttrs(attr)
		if id, isPeer := attr.Value.Any().(peer.ID); isPeer {
			address, _ := nodekey.PeerAddress(id) // zero if the peer has none
			addName(attr.Key, address)
		}
	}
	return h.Handler.Handle(ctx, named)
}

func (h namingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h namingHandler) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}
