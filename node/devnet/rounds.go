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
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

const (
	pollInterval = 200 * time.Millisecond
	// startTime is how long the nodes need to start and connect to each other.
	startTime = 4 * time.Second
	// maxLag is how long a line may be overdue before its round is skipped.
	maxLag = 10 * time.Second
)

// printRounds prints a line for each round until ctx is canceled. It uses only what the node n received, not the
// list of injected faults, so the line shows what any member would find out. A long round with several attempts is
// reported as it stands after the first.
func (d *devnet) printRounds(ctx context.Context, n *node.Node) {
	policy := n.Policy()
	started := time.Now()
	for round := policy.RoundAt(started); global.Wait(ctx, pollInterval); {
		if age := time.Since(round.Start()); age < -policy.Interval || age > policy.Interval+policy.ClockSkew+maxLag {
			round = policy.RoundAt(time.Now()) // the machine was suspended, or its clock has changed
		} else if age < 0 {
			continue
		}
		rounds, _ := n.Rounds(ctx, history.Query{Round: &round}) // an error means no data
		o := outcome{Network: n.Report().Network, pairs: d.pairs}
		isKnown := o.read(round, rounds)
		// A node can't judge the members that start along with it, so don't wait for that.
		isStarting := round.Start().Before(started.Add(startTime)) && !isKnown
		isOver := time.Now().After(round.Start().Add(policy.Interval))
		if isKnown || isStarting && len(o.prices) > 0 && time.Since(started) > startTime {
			isRecorded := d.sourceURL != "" || n.Recorded() // after a restart, n may have a price before its first fetch
			fmt.Fprintln(d.Out, input.FormatClock(round.Start())+"  "+o.line(isRecorded, isStarting))
		} else if !isOver || len(o.verdicts) > 0 && (!isStarting || len(o.prices) > 0) {
			continue
		}
		round = policy.RoundAt(round.Start().Add(policy.Interval))
	}
}

// outcome summarizes a round.
type outcome struct {
	health.Network
	pairs    []price.Pair         // in the order of --pairs
	verdicts []*agreement.Verdict // sorted by pair
	prices   []string             // the signed prices, such as "ETH-USD 3172.9"
	halted   []string
	sources  []sources.PairSources
}

// read collects a round's verdicts, and reports whether all of them are conclusive.
func (o *outcome) read(round consensus.Round, rounds []history.Round) bool {
	i := slices.IndexFunc(o.Verdicts, func(list []agreement.Verdict) bool { return list[0].Round == round })
	if i < 0 {
		return false
	}
	for k := range o.Verdicts[i] {
		o.verdicts = append(o.verdicts, &o.Verdicts[i][k])
	}
	if len(rounds) > 0 {
		o.sources = rounds[0].Sources
	}
	for _, pair := range o.pairs {
		if v := agreement.Find(o.Verdicts[i], pair); v.Signed {
			o.prices = append(o.prices, fmt.Sprintf("%s %s", pair, v.Median))
		} else if v.Halted {
			o.halted = append(o.halted, o.describeHalt(pair))
		}
	}
	return !slices.ContainsFunc(o.verdicts, func(v *agreement.Verdict) bool { return !o.IsConclusive(v) })
}

// describeHalt names a halted pair. For an average, it adds whether the window is filling.
func (o *outcome) describeHalt(pair price.Pair) string {
	for _, s := range o.sources {
		if s.Pair == pair && strings.HasPrefix(s.Error, price.ErrFilling.Error()) {
			return fmt.Sprintf("%s %v", pair, price.ErrFilling)
		}
	}
	return string(pair) + " halted"
}

// line formats the outcome, as in "ETH-USD 3172.9  3 of 4 nodes agree, safety margin 0  node4 is 5.00% too high".
// Everything after the prices is about the weakest pair, which is named if others did better.
func (o *outcome) line(recorded, isStarting bool) string {
	text := "no price"
	if len(o.prices) > 0 {
		text = health.Named(o.prices, "  ")
		if recorded {
			text += " (not live)"
		}
	}
	if halted := health.Named(o.halted, "  "); len(o.halted) == len(o.verdicts) {
		return halted
	} else if halted != "" {
		text += "  " + halted
	}
	if isStarting {
		return text + "  nodes are starting"
	}
	weakest := o.TallyOf(o.verdicts)
	v := weakest.Verdict
	text += fmt.Sprintf("  %d of %d nodes agree", weakest.Agreeing, weakest.Asked)
	if slices.ContainsFunc(o.verdicts, func(other *agreement.Verdict) bool { return other.Agreeing != v.Agreeing && !other.Halted }) {
		text += " on " + string(v.Pair)
	}
	if v.IsLoose() {
		text += " within " + global.Percent(v.Limit, -1)
	}
	if weakest.Failures < 0 {
		text += fmt.Sprintf(", %d required", o.Roster.Quorum)
	} else {
		text += fmt.Sprintf(", safety margin %d", weakest.Failures)
	}
	culprits := slices.Concat(o.faultyNodes(v), o.faultySources())
	slices.Sort(culprits)
	if v.IsContested() {
		culprits = slices.Insert(culprits, 0, "no majority is close to the median")
	}
	return strings.TrimSpace(text + "  " + health.Named(culprits, ", "))
}

func (o *outcome) faultyNodes(v *agreement.Verdict) (faults []string) {
	for _, vote := range v.Votes() {
		if name := o.Names.Label(vote.Member); vote.Price.IsZero() && v.Priced > 0 {
			faults = append(faults, name+" sent no price")
		} else if vote.IsOutlier() {
			faults = append(faults, name+" is "+describeSkew(*v.Deviation(vote)))
		}
	}
	if v.IsTie() {
		faults = append(faults, v.DescribeTie(o.Names))
	}
	return faults
}

// faultySources describes each source that failed, or that the node found to be an outlier, once.
func (o *outcome) faultySources() []string {
	faults := map[string]string{}
	for _, pair := range o.sources {
		for _, a := range pair.Answers {
			switch {
			case a.Failed && (a.Conversion == nil || a.Conversion.Price == nil): // otherwise the leg failed
				faults[a.Source] = a.Source + " sent no price"
			case a.Deviation != 0:
				faults[a.Source] = a.Label() + " is " + describeSkew(a.Deviation)
			case a.Far:
				faults[a.Source] = a.Label() + " disagrees"
			}
		}
	}
	return slices.Collect(maps.Values(faults))
}

// describeSkew formats an offset in ppm, as in "5.00% too high".
func describeSkew(ppm int64) string {
	if ppm < 0 {
		return global.Percent(-ppm, 2) + " too low"
	}
	return global.Percent(ppm, 2) + " too high"
}
