package devnet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/history"
)

const (
	pollInterval = 200 * time.Millisecond
	// lateness is how long after a round's prices are signed its line waits for the remaining nodes.
	lateness = 2 * time.Second
	// maxPerLine limits how many prices, and how many culprits, are listed on one line.
	maxPerLine = 3
)

// printRounds prints a line for each round until ctx is canceled. It uses only what the node n received, not the
// list of injected faults, so the line shows what any member would find out.
func (d *devnet) printRounds(ctx context.Context, n *node.Node) {
	policy := n.Policy()
	started := time.Now()
	for round := policy.RoundAt(started); ; {
		end := round.Start().Add(policy.Interval)
		o := d.awaitRound(ctx, n, round, end)
		if ctx.Err() != nil {
			return
		}
		// Nodes that are still connecting to each other are not at fault.
		isStarting := round.Start().Before(started.Add(time.Second)) && !o.isComplete
		if !isStarting || len(o.prices) > 0 {
			fmt.Fprintln(d.Out, input.FormatClock(round.Start())+"  "+o.line(n.Recorded(), isStarting))
		}
		global.Wait(ctx, time.Until(end))
		round = max(policy.RoundAt(end), policy.RoundAt(time.Now())) // the machine may have been asleep
	}
}

// awaitRound returns a round's outcome as soon as it is known, and at the latest when the round ends.
func (d *devnet) awaitRound(ctx context.Context, n *node.Node, round consensus.Round, end time.Time) (o outcome) {
	policy := n.Policy()
	for !o.isComplete && time.Now().Before(end) && global.Wait(ctx, min(pollInterval, time.Until(end))) {
		var r history.Round
		if rounds, _ := n.Rounds(ctx, history.Query{Round: &round}); len(rounds) > 0 { // an error means no data
			r = rounds[0]
		}
		o = d.outcomeOf(&r, &policy)
		if soon := time.Now().Add(lateness); len(o.prices) == len(d.pairs) && soon.Before(end) {
			end = soon
		}
	}
	return o
}

// outcome summarizes a round.
type outcome struct {
	prices     []string          // the signed prices, such as "ETH-USD 3172.9"
	nodes      int               // nodes that should have observed
	agreeing   int               // nodes that agree with the median, for the pair with the fewest
	quorum     int               // nodes that must agree
	culprits   map[string]string // what is wrong, by the name of the node or exchange
	isComplete bool              // every pair is signed, and every node has observed every pair
}

func (d *devnet) outcomeOf(r *history.Round, policy *consensus.Policy) outcome {
	observers := policy.Observers(consensus.Attempt{Round: r.Round})
	o := outcome{
		nodes: len(observers), agreeing: len(observers), quorum: policy.Quorum, culprits: map[string]string{},
		isComplete: true,
	}
	signed := map[price.Pair]*price.Price{}
	for _, p := range r.Prices {
		signed[p.Pair] = p.Price
	}
	observed := observedPrices(r)
	for _, pair := range d.pairs {
		if p := signed[pair]; p != nil {
			o.prices = append(o.prices, fmt.Sprintf("%s %s", pair, p))
		}
		byName := map[string]price.Price{}
		for _, observer := range observers {
			byName[d.names[observer]] = observed[pair][observer]
		}
		o.agreeing = min(o.agreeing, o.compare(byName, policy.MaxDeviation))
		o.isComplete = o.isComplete && signed[pair] != nil && len(observed[pair]) >= len(observers)
	}
	for _, sources := range r.Sources {
		byName := map[string]price.Price{}
		for _, a := range sources.Answers {
			if a.Price != nil {
				byName[a.Label()] = *a.Price
			} else if a.Error != price.ErrNotAsked.Error() && a.Error != price.ErrNoSuchPair.Error() {
				byName[a.Label()] = price.Price{}
			}
		}
		o.compare(byName, policy.MaxDeviation)
	}
	return o
}

// observedPrices returns each node's last observation of each pair in a round.
func observedPrices(r *history.Round) map[price.Pair]map[signing.Address]price.Price {
	observed := map[price.Pair]map[signing.Address]price.Price{}
	for _, attempt := range r.Attempts {
		for _, o := range attempt.Observations {
			for _, p := range o.Prices {
				if observed[p.Pair] == nil {
					observed[p.Pair] = map[signing.Address]price.Price{}
				}
				observed[p.Pair][o.Observer] = p.Price
			}
		}
	}
	return observed
}

// compare returns how many of the named prices are within limit of their median, and records the others as
// culprits. A zero price is a missing one.
func (o *outcome) compare(prices map[string]price.Price, limit uint64) (agreeing int) {
	median := price.LowerMedian(slices.DeleteFunc(slices.Collect(maps.Values(prices)), price.Price.IsZero))
	for name, p := range prices {
		switch {
		case median.IsZero(): // nobody has a price, so nobody stands out
		case p.IsZero():
			o.culprits[name] = "sent no price"
		case median.Within(p, limit):
			agreeing++
		default:
			o.culprits[name] = "is " + describeSkew(median.Parts(median, p)-median.Parts(p, median))
		}
	}
	return agreeing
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
