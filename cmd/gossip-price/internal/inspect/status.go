package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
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

// StatusCommand returns the command status.
func StatusCommand(env *cli.Env) *cobra.Command {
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
	target := cli.URLFlag(c)
	asJSON := c.Flags().Bool("json", false, "one JSON object")
	watch := c.Flags().Bool("watch", false, "show it again every 2 s, until ctrl-C")
	c.MarkFlagsMutuallyExclusive("json", "watch")
	c.RunE = func(c *cobra.Command, _ []string) error {
		node, err := cli.Client(*target)
		if err != nil {
			return err
		}
		if *watch {
			return watchStatus(c.Context(), env, node)
		}
		s, err := askStatus(c.Context(), node)
		switch {
		case err != nil:
			return err
		case *asJSON:
			err = json.NewEncoder(env.Stdout).Encode(s)
		default:
			_, err = io.WriteString(env.Stdout, s.String())
		}
		if err == nil && !s.Ready {
			return errors.New("the node is not ready")
		}
		return err
	}
	return c
}

// watchStatus shows the status again and again until ctx ends.
func watchStatus(ctx context.Context, env *cli.Env, node *api.Client) error {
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
		if env.Terminal {
			_, _ = io.WriteString(env.Screen, erase) // the next write reports errors
		}
		if _, err := io.WriteString(env.Stdout, text); err != nil {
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

// Bounds of a screen.
const (
	maxPairs   = 10
	maxMembers = 32
)

// String formats the status: health and remedies first, then prices and members.
func (s *status) String() string {
	var b strings.Builder
	state := "READY"
	if !s.Ready {
		state = "NOT READY"
	}
	fmt.Fprintf(&b, "%s  %s  %s\n", state, s.URL, s.Version)
	if s.Network != nil {
		now := input.FormatTime(s.Network.Time.Time)
		fmt.Fprintf(&b, "node %s of network %s, %s\n", s.Network.Self, s.Network.Name, now)
		for _, sentence := range s.Network.Roster.Sentences() {
			fmt.Fprintln(&b, sentence)
		}
	} else if !s.isStarting() {
		b.WriteString("a bootstrap node: it has no prices\n")
	}
	for i := range s.Checks {
		if c := &s.Checks[i]; c.State != health.OK {
			fmt.Fprintf(&b, "\n%s %s: %s\n", strings.ToUpper(string(c.State)), c.Name, c.Detail)
			for _, text := range []string{c.Meaning, c.Remedy} {
				if text != "" {
					fmt.Fprintf(&b, "  %s\n", text)
				}
			}
		}
	}
	if s.Round != nil {
		fmt.Fprintf(&b, "\nround of %s\n", input.FormatTime(s.Round.RoundTime.Time))
		writePrices(&b, s.Round.Prices)
	}
	if s.Network != nil {
		b.WriteByte('\n')
		s.writeMembers(&b)
	}
	return b.String()
}

func (s *status) isStarting() bool {
	return slices.ContainsFunc(s.Checks, func(c health.Check) bool { return c.Name == "start" })
}

// writePrices writes a line for each pair of a round.
func writePrices(b *strings.Builder, prices []history.Price) {
	var lines [][]string
	for i := range prices[:min(len(prices), maxPairs)] {
		p := &prices[i]
		pair := "  " + string(p.Pair)
		if p.Price == nil {
			lines = append(lines, []string{pair, string(p.State), p.Reason})
			continue
		}
		detail := fmt.Sprintf("seen by %d, from %s to %s; signed by %d; %s",
			p.Observers, p.Lowest, p.Highest, p.Signers, storage(p))
		lines = append(lines, []string{pair, p.Price.String(), detail})
	}
	b.WriteString(cli.Table(lines))
	if more := len(prices) - maxPairs; more > 0 {
		fmt.Fprintf(b, "  and %d more\n", more)
	}
}

// storage says whether a certified price is stored, and who says so.
func storage(p *history.Price) string {
	switch {
	case p.State != history.Stored:
		return "not stored yet"
	case p.StoredBy != nil:
		return "stored, says " + p.StoredBy.Short()
	default:
		return "stored"
	}
}

func (s *status) writeMembers(b *strings.Builder) {
	n := s.Network
	lines := [][]string{{"member", "heard", "clock", "version", "unsaved", "connected to"}}
	for i := range n.Members[:min(len(n.Members), maxMembers)] {
		m := &n.Members[i]
		heard := "never"
		switch {
		case m.Address == n.Self:
			heard = "this node"
		case !m.LastHeard.IsZero():
			heard = n.Time.Sub(m.LastHeard.Time).Round(time.Second).String() + " ago"
		}
		clock := ""
		if m.ClockOffset != nil {
			clock = fmt.Sprintf("%+d ms", *m.ClockOffset)
		}
		version := m.Version
		if protocol := n.OtherProtocol(m.Address); protocol > 0 {
			version = fmt.Sprint("protocol ", protocol)
		}
		connections := fmt.Sprint(len(m.ConnectedTo))
		if len(m.ConnectedTo)+len(m.Received) == 0 { // no heartbeat of it lists this node's members
			connections = "-"
		}
		lines = append(lines, []string{m.Address.Short(), heard, clock, version, fmt.Sprint(m.Waiting), connections})
	}
	b.WriteString(cli.Table(lines))
	if more := len(n.Members) - maxMembers; more > 0 {
		fmt.Fprintf(b, "and %d more\n", more)
	}
}
