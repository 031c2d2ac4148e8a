package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/gossip-price/gossip-price/global/input"
)

// relayLog writes what the relay logs in the style of the devnet's lines.
type relayLog struct {
	slog.Handler
	out io.Writer
}

func newRelayLog(out io.Writer) *slog.Logger {
	return slog.New(relayLog{slog.NewTextHandler(out, nil), out})
}

// Handle implements slog.Handler.
func (l relayLog) Handle(_ context.Context, r slog.Record) error {
	line := input.FormatClock(r.Time) + "  relay: " + r.Message
	for attribute := range r.Attrs {
		line += "  " + attribute.String()
	}
	_, err := fmt.Fprintln(l.out, line)
	return err
}
