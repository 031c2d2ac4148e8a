package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// WhyCommand returns the why command.
func WhyCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "why [ROUND|ID|latest]",
		Short: "Explain a round: who observed, proposed and signed each price",
		Long: `Explain how a round's prices were agreed, or why a price is missing, as seen by
a running node. The output shows each member's observation, the proposer, the
signatures, and the responses from this node's sources.

Select a round by its start time, or a price by a prefix of its ID. The default
is the latest round in which every pair has an outcome.`,
		Example: `  gossip-price why latest

  # A round, by date and time, Unix timestamp or time of day (18:34:00Z)
  gossip-price why 2026-11-27T18:34:00Z --pair ETH-USD

  # A price, by the ID that the prices command lists
  gossip-price why 0x1a2b3c4d`,
		Args: cli.OptionalArg,
	}
	var pair price.Pair
	cli.PairFlag(c.Flags(), &pair, "", "show only this `PAIR`, such as ETH-USD")
	asJSON := c.Flags().Bool("json", false, "print one JSON object per round, in the format of /v1/rounds")
	target := cli.URLFlag(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		query := url.Values{}
		if pair != "" {
			query.Set("pair", string(pair))
		}
		round := ""
		if len(args) > 0 {
			var err error
			if round, err = cli.ParseRound(args[0], query); err != nil {
				return err
			}
		}
		node, err := cli.Client(*target)
		if err != nil {
			return err
		}
		rounds, err := selectRounds(c.Context(), node, round, query)
		if err != nil {
			return err
		}
		var names roster.Names
		if !*asJSON {
			names = fetchNames(c.Context(), node)
		}
		for i := range rounds {
			if pair != "" && len(rounds[i].Prices) == 0 {
				return fmt.Errorf("pair %s is not in the node's GP_PAIRS", pair)
			}
			if *asJSON {
				err = json.NewEncoder(env.Stdout).Encode(&rounds[i])
			} else {
				_, err = io.WriteString(env.Stdout, explain(&rounds[i], names))
			}
			if err != nil {
				return fmt.Errorf("write round: %w", err)
			}
		}
		return nil
	}
	return c
}

// selectRounds fetches the requested rounds. With neither a round nor an ID, it returns the newest decided
// round.
func selectRounds(ctx context.Context, node *api.Client, round string, query url.Values) ([]history.Round, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if round != "" {
		var response history.Round
		err := node.Get(ctx, "/v1/rounds/"+round, query, &response)
		return []history.Round{response}, err
	}
	query.Set("limit", "2")
	rounds, err := fetchRounds(ctx, node, query)
	switch {
	case err != nil:
		return nil, err
	case len(rounds) == 0 && query.Has("id"):
		return nil, fmt.Errorf("no price with ID prefix %s in the node's recent rounds", query.Get("id"))
	case len(rounds) == 0:
		return nil, errors.New("the node has not seen any rounds yet")
	case query.Has("id"):
		return rounds, nil
	}
	return []history.Round{*newestDecided(rounds)}, nil
}

// fetchNames returns the members' names, or nil if the node doesn't provide them.
func fetchNames(ctx context.Context, node *api.Client) roster.Names {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var network members.Network
	_ = node.Get(ctx, "/v1/network", nil, &network) // a round can be explained with addresses alone
	return network.Names
}

// maxDetailedPairs is the largest number of pairs for which individual observations are shown.
const maxDetailedPairs = 3

// explain formats a round: its prices, its attempts, and the responses from this node's sources.
func explain(r *history.Round, names roster.Names) string {
	var b strings.Builder
	running := ""
	if r.Running {
		running = " (in progress)"
	}
	fmt.Fprintf(&b, "Round %d, %s%s\n", r.Round, input.FormatTime(r.RoundTime.Time), running)
	writePrices(&b, r.Prices, names)
	for i := range r.Attempts {
		explainAttempt(&b, r, &r.Attempts[i], names)
	}
	if len(r.Prices) <= maxDetailedPairs {
		for _, p := range r.Sources {
			fmt.Fprintf(&b, "\nThis node's sources for %s\n  %s\n", p.Pair, p.Join("\n  "))
		}
	}
	if len(r.Prices) > maxDetailedPairs {
		b.WriteString("\nUse --pair PAIR to see each member's observation.\n")
	}
	return b.String()
}

func explainAttempt(b *strings.Builder, r *history.Round, a *history.Attempt, names roster.Names) {
	fmt.Fprintf(b, "\nAttempt %d, started %s\n", a.Number, clockTime(a.Start))
	var lines [][]string
	for i := range a.Observations {
		o := &a.Observations[i]
		observed := []string{global.Plural(len(o.Prices), "price")}
		if len(r.Prices) <= maxDetailedPairs {
			observed = nil
			for _, p := range o.Prices {
				text := fmt.Sprintf("%s %s", p.Pair, p.Price)
				if p.Far {
					text += " (outlier)"
				}
				observed = append(observed, text)
			}
			if len(observed) == 0 {
				observed = []string{"no price"}
			}
		}
		at := "at " + clockTime(o.ObservedTime)
		lines = append(lines, []string{"  " + names.Label(o.Observer), "observed", strings.Join(observed, ", "), at})
	}
	for i := range a.Proposals {
		p := &a.Proposals[i]
		for n, s := range p.Signatures {
			action := "signed"
			if s.Signer == p.Proposer {
				action = "proposed"
			}
			after := "" // unknown for certificates received from a peer
			if s.After != nil {
				after = fmt.Sprintf("after %d ms", *s.After)
			}
			cells := []string{"  " + names.Label(s.Signer), action, after}
			if p.Certified && n == r.Quorum-1 {
				cells = append(cells, "quorum reached")
			}
			lines = append(lines, cells)
		}
	}
	b.WriteString(cli.Table(lines))
}

// clockTime formats a time within a round.
func clockTime(t consensus.Time) string { return t.UTC().Format("15:04:05.000Z") }
