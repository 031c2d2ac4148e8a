package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/history"
)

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
	b.WriteString(table(lines))
}

// clockTime is how instants within a round are shown.
func clockTime(t consensus.Time) string { return t.UTC().Format("15:04:05.000Z") }
