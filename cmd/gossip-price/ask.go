package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
)

// This file has what the commands share that ask a running node.

// askTimeout bounds all questions of a command to a node together.
const askTimeout = 5 * time.Second

func urlFlag(c *cobra.Command) *string {
	var target string
	textFlag(c.Flags(), &target, "url",
		"`URL` of the node, such as http://10.0.0.7:9000; default: the node of GP_APIADDR")
	return &target
}

// client returns a client of the node that a flag names, or of that of the settings.
func client(flagged string) (*api.Client, error) {
	if flagged == "" {
		cfg, err := config.LoadWithoutRoster()
		return api.NewClient(cfg.APIAddr), err
	}
	withScheme := flagged
	if !strings.Contains(flagged, "://") {
		withScheme = "http://" + flagged
	}
	if _, err := input.HTTPURL(withScheme); err != nil {
		return nil, fmt.Errorf("read --url: %w", err)
	}
	return api.NewClient(flagged), nil
}

// askRounds asks a node for rounds, the newest first.
func askRounds(ctx context.Context, node *api.Client, query url.Values) ([]history.Round, error) {
	var answer struct{ Rounds []history.Round }
	err := node.Get(ctx, "/v1/rounds", query, &answer)
	return answer.Rounds, err
}

// newestDecided returns the newest round in which no price is still to come, or the oldest of the rounds.
func newestDecided(rounds []history.Round) *history.Round {
	for i := range rounds {
		if !slices.ContainsFunc(rounds[i].Prices, func(p history.Price) bool { return p.State == history.Open }) {
			return &rounds[i]
		}
	}
	return &rounds[len(rounds)-1]
}
