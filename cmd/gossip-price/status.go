package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// status is what a node says of itself and its network.
type status struct {
	URL     string           `json:"url"`
	Version string           `json:"version"`
	Ready   bool             `json:"ready"`
	Checks  []health.Check   `json:"checks"`
	Network *members.Network `json:"network,omitempty"` // a bootstrap node has none, and no round
	Round   *history.Round   `json:"round,omitempty"`   // the newest one whose prices are decided
}

func (p *program) statusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show a running node and its network: is it ready, what to do, prices, members",
		Long: `Show a running node and its network on one screen. The exit code is 0 only if the node is ready:
its prices reach their quorum and are stored. Warnings don't count.`,
		Example: `  gossip-price status
  gossip-price status --watch --url http://10.0.0.7:9000
  gossip-price status --json | jq -r '.checks[] | select(.state != "ok") | .remedy'`,
		Args: cobra.NoArgs,
	}
	target := urlFlag(c)
	asJSON := c.Flags().Bool("json", false, "one JSON object")
	watch := c.Flags().Bool("watch", false, "show it again every 2 s, until ctrl-C")
	c.MarkFlagsMutuallyExclusive("json", "watch")
	c.RunE = func(c *cobra.Command, _ []string) error {
		node, err := client(*target)
		if err != nil {
			return err
		}
		if *watch {
			return p.watch(c.Context(), node)
		}
		s, err := askStatus(c.Context(), node)
		switch {
		case err != nil:
			return err
		case *asJSON:
			err = json.NewEncoder(p.stdout).Encode(s)
		default:
			_, err = io.WriteString(p.stdout, s.String())
		}
		if err == nil && !s.Ready {
			return errors.New("the node is not ready")
		}
		return err
	}
	return c
}

// watch shows the status again and again until ctx ends.
func (p *program) watch(ctx context.Context, node *api.Client) error {
	const (
		period = 2 * time.Second
		erase  = "\x1b[H\x1b[2J" // ECMA-48: to the first line, and erase all
	)
	for wait := time.Duration(0); global.Wait(ctx, wait); wait = period {
		text := ""
		if s, err := askStatus(ctx, node); err == nil {
			text = s.String()
		} else if ctx.Err() == nil {
			text = err.Error() + "\n"
		}
		if p.terminal {
			_, _ = io.WriteString(p.screen, erase) // the next write reports errors
		}
		if _, err := io.WriteString(p.stdout, text); err != nil {
			return fmt.Errorf("write status: %w", err)
		}
	}
	return nil
}

// askStatus asks a node for all that the status shows.
func askStatus(ctx context.Context, node *api.Client) (*status, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	s := &status{URL: node.URL(), Ready: true}
	var checks api.Checks
	err := node.Get(ctx, "/healthz", nil, s)
	if err == nil {
		err = node.Get(ctx, "/v1/checks", nil, &checks)
	}
	if err != nil {
		return nil, err
	}
	s.Checks = checks.Checks
	for i := range s.Checks {
		s.Ready = s.Ready && s.Checks[i].State != health.Failing
	}
	network := new(members.Network)
	if err := node.Get(ctx, "/v1/network", nil, network); err != nil {
		if errors.Is(err, api.ErrNotFound) {
			return s, nil
		}
		return nil, err
	}
	s.Network = network
	rounds, err := askRounds(ctx, node, url.Values{"limit": {"2"}})
	if err != nil {
		return nil, err
	}
	if len(rounds) > 0 {
		s.Round = newestDecided(rounds)
	}
	return s, nil
}
