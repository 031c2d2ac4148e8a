package devnet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/internal/agreement"
)

const (
	pollInterval = 200 * time.Millisecond
	// lateness is how long after a round's prices are signed its line waits for the remaining nodes.
	lateness = 2 * time.Second
	// maxPerLine limits how many prices, and how many culprits, are listed on one line.
	maxPerLine = 3
)

// printRounds prints a line for each round until ctx is canceled. It uses only what the node n received, not the
// list of injected faults, so the line shows what any member would find out. A long round with several attempts is
// reported as it stands after the first.
func (d *devnet) printRounds(ctx context.Context, n *node.Node) {
	policy := n.Policy()
	started := time.Now()
	for ctx.Err() == nil {
		attempt := policy.AttemptAt(time.Now())
		start, end, _ := policy.Times(attempt)
		o := d.awaitRound(ctx, n, attempt.Round, end)
		// Nodes that are still connecting to each other are not at fault.
		isStarting := start.Before(started.Add(time.Second)) && !o.isComplete
		if ctx.Err() != nil || isStarting && len(o.prices) == 0 {
			continue
		}
		isRecorded := d.sourceURL != "" || n.Recorded() // after a restart, n may have a price before its first fetch
		fmt.Fprintln(d.Out, input.FormatClock(attempt.Round.Start())+"  "+o.line(isRecorded, isStarting))
		for ctx.Err() == nil && policy.RoundAt(time.Now()) == attempt.Round {
			global.Wait(ctx, pollInterval)
		}
	}
}

// awaitRound returns a round's outcome as soon as it is known, and at the latest at the deadline.
func (d *devnet) awaitRound(ctx context.Context, n *node.Node, round consensus.Round, deadline time.Time) outcome {
	policy := n.Policy()
	for {
		global.Wait(ctx, min(pollInterval, time.Until(deadline)))
		r := history.Round{Round: round}
		if rounds, _ := n.Rounds(ctx, history.Query{Round: &round}); len(rounds) > 0 { // an error means no data
			r = rounds[0]
		}
		o := d.outcomeOf(&r, &policy)
		if o.isComplete || ctx.Err() != nil || !time.Now().Before(deadline) {
			return o
		}
		if soon := time.Now().Add(lateness); len(o.prices) == len(d.pairs) && soon.Before(deadline) {
			deadline = soon
		}
	}
}

// outcome summarizes a round.
type outcome struct {
	prices     []string          // the signed prices, such as "ETH-USD 3172.9"
	nodes      int               // nodes that should have observed
	agreeing   int               // nodes that agree with the median, for the observed pair with the fewest
	quorum     int               // nodes that must agree
	culprits   map[string]string // what is wrong, by the name of the node or exchange
	isComplete bool              // every pair is signed, and every node has observed every pair
}

func (d *devnet) outcomeOf(r *history.Round, policy *consensus.Policy) outcome {
	pairs := agreement.InRound(r, policy, time.Now())
	o := outcome{nodes: min(d.Nodes, consensus.MaxSigners), quorum: policy.Quorum, culprits: map[string]string{}}
	var agreeing []int
	complete := 0
	for _, pair := range d.pairs {
		p, isObserved := pairs[pair]
		if !isObserved {
			continue
		}
		agreeing = append(agreeing, p.Agreeing)
		if !p.Signed.IsZero() {
			o.prices = append(o.prices, fmt.Sprintf("%s %s", pair, p.Signed))
			if len(p.Prices) == o.nodes {
				complete++
			}
		}
		for _, member := range policy.Observers(p.Attempt) {
			if observed, has := p.Prices[member]; !has {
				o.culprits[d.names[member]] = "sent no price"
			} else if agreement.IsOutlier(observed, p.Median, policy.MaxDeviation) {
				o.culprits[d.names[member]] = describeOutlier(observed, p.Median)
			}
		}
	}
	if len(agreeing) > 0 {
		o.agreeing = slices.Min(agreeing)
	}
	o.isComplete = complete == len(d.pairs)
	for i := range r.Sources {
		o.addSources(&r.Sources[i], policy.MaxDeviation)
	}
	return o
}

// addSources records the sources that failed, or that the node found to be outliers.
func (o *outcome) addSources(sources *history.PairSources, limit uint64) {
	median := agreement.OfSources(sources, limit)
	for _, a := range sources.Answers {
		switch {
		case a.Price == nil && a.Error != price.ErrNotAsked.Error() && a.Error != price.ErrNoSuchPair.Error():
			o.culprits[a.Label()] = "sent no price"
		case a.Far && agreement.IsOutlier(*a.Price, median, limit):
			o.culprits[a.Label()] = describeOutlier(*a.Price, median)
		case a.Far:
			o.culprits[a.Label()] = "disagrees"
		}
	}
}

func describeOutlier(p, median price.Price) string {
	return "is " + describeSkew(median.Parts(median, p)-median.Parts(p, median))
}

// line formats the outcome, as in "ETH-USD 3172.9  3 of 4 nodes agree, safety margin 0  node4 is 5.00% too high".
func (o *outcome) line(recorded, isStarting bool) string {
	text := "no price"
	if len(o.prices) > 0 {
		text = joinFirst(o.prices, "  ")
		if recorded {
			text += " (not live)"
		}
	}
	if isStarting {
		return text + "  nodes are starting"
	}
	text += fmt.Sprintf("  %d of %d nodes agree, ", o.agreeing, o.nodes)
	if o.agreeing < o.quorum {
		text += fmt.Sprintf("%d required", o.quorum)
	} else {
		text += fmt.Sprintf("safety margin %d", o.agreeing-o.quorum)
	}
	var culprits []string
	for _, name := range slices.Sorted(maps.Keys(o.culprits)) {
		culprits = append(culprits, name+" "+o.culprits[name])
	}
	return strings.TrimSpace(text + "  " + joinFirst(culprits, ", "))
}

// joinFirst joins the first maxPerLine items, and counts the rest.
func joinFirst(items []string, separator string) string {
	if len(items) > maxPerLine {
		items = append(items[:maxPerLine:maxPerLine], fmt.Sprintf("and %d more", len(items)-maxPerLine))
	}
	return strings.Join(items, separator)
}

// describeSkew formats an offset in ppm, as in "5.00% too high".
func describeSkew(ppm int64) string {
	if ppm < 0 {
		return global.Percent(-ppm, 2) + " too low"
	}
	return global.Percent(ppm, 2) + " too high"
}
