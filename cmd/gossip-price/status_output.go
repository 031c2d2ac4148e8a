package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
)

// Bounds of a screen.
const (
	maxPairs   = 10
	maxMembers = 32
)

// String returns the screen: first whether all is well and what to do, then prices and members.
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
	b.WriteString(table(lines))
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
	b.WriteString(table(lines))
	if more := len(n.Members) - maxMembers; more > 0 {
		fmt.Fprintf(b, "and %d more\n", more)
	}
}
