package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
)

// WhyCommand returns the command why.
func WhyCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "why [ROUND|ID|latest]",
		Short: "Show how a price came about: who saw what, who proposed, who signed, who stored it",
		Long:  "Show how the prices of a round came about, or why there are none, as a running node has seen it.",
		Example: `  gossip-price why latest     # the newest round whose prices are decided, as without an argument
  gossip-price why 2026-11-27T18:34:00Z --pair ETH-USD     # also as unix seconds, or 18:34:00Z
  gossip-price why 0x1a2b3c4d     # the price whose id begins so, as in the log`,
		Args: cobra.MaximumNArgs(1),
	}
	var pair price.Pair
	cli.PairFlag(c.Flags(), &pair, "", "only this `PAIR`, such as ETH-USD")
	asJSON := c.Flags().Bool("json", false, "one JSON object a round, as /v1/rounds has it")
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
		rounds, err := askWhy(c.Context(), node, round, query)
		if err != nil {
			return err
		}
		for i := range rounds {
			if pair != "" && len(rounds[i].Prices) == 0 {
				return fmt.Errorf("the pair %s is not in GP_PAIRS of the node", pair)
			}
			if *asJSON {
				err = json.NewEncoder(env.Stdout).Encode(&rounds[i])
			} else {
				_, err = io.WriteString(env.Stdout, explain(&rounds[i]))
			}
			if err != nil {
				return fmt.Errorf("write round: %w", err)
			}
		}
		return nil
	}
	return c
}

// askWhy returns the rounds that are asked for. Without a round and an id that is the newest decided one.
func askWhy(ctx context.Context, node *api.Client, round string, query url.Values) ([]history.Round, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if round != "" {
		var answer history.Round
		err := node.Get(ctx, "/v1/rounds/"+round, query, &answer)
		return []history.Round{answer}, err
	}
	query.Set("limit", "2")
	rounds, err := askRounds(ctx, node, query)
	switch {
	case err != nil:
		return nil, err
	case len(rounds) == 0 && query.Has("id"):
		return nil, fmt.Errorf("the node knows no price whose id begins with %s", query.Get("id"))
	case len(rounds) == 0:
		return nil, errors.New("the node has seen no round yet")
	case query.Has("id"):
		return rounds, nil
	}
	return []history.Round{*newestDecided(rounds)}, nil
}

// maxSeen bounds the pairs whose observations are shown.
const maxSeen = 3

// explain says how the prices of a round came about.
func explain(r *history.Round) string {
	var b strings.Builder
	running := ""
	if r.Running {
		running = ", still running"
	}
	fmt.Fprintf(&b, "Round %d, %s%s\n", r.Round, input.FormatTime(r.RoundTime.Time), running)
	writePrices(&b, r.Prices)
	for i := range r.Attempts {
		explainAttempt(&b, r, &r.Attempts[i])
	}
	if len(r.Prices) <= maxSeen {
		for _, p := range r.Sources {
			fmt.Fprintf(&b, "\nSources of this node for %s\n  %s\n", p.Pair, p.Join("\n  "))
		}
	}
	if len(r.Prices) > maxSeen {
		b.WriteString("\n--pair NAME shows what each node saw of a pair\n")
	}
	return b.String()
}

func explainAttempt(b *strings.Builder, r *history.Round, a *history.Attempt) {
	fmt.Fprintf(b, "\nAttempt %d, began %s\n", a.Number, clockTime(a.Start))
	var lines [][]string
	for i := range a.Observations {
		o := &a.Observations[i]
		seen := []string{strconv.Itoa(len(o.Prices)) + " prices"}
		if len(r.Prices) <= maxSeen {
			seen = nil
			for _, p := range o.Prices {
				text := fmt.Sprintf("%s %s", p.Pair, p.Price)
				if p.Far {
					text += " (too far from the answer)"
				}
				seen = append(seen, text)
			}
		}
		at := "at " + clockTime(o.ObservedTime)
		lines = append(lines, []string{"  " + o.Observer.Short(), "saw", strings.Join(seen, ", "), at})
	}
	for i := range a.Proposals {
		p := &a.Proposals[i]
		for n, s := range p.Signatures {
			did := "signed"
			if s.Signer == p.Proposer {
				did = "proposed"
			}
			note := ""
			if p.Certified && n == r.Quorum-1 {
				note = "a quorum"
			}
			after := "" // not known of certificates that came from a peer
			if s.After != nil {
				after = fmt.Sprintf("after %d ms", *s.After)
			}
			lines = append(lines, []string{"  " + s.Signer.Short(), did, after, note})
		}
	}
	b.WriteString(cli.Table(lines))
}

// clockTime is how instants within a round are shown.
func clockTime(t consensus.Time) string { return t.UTC().Format("15:04:05.000Z") }
