package devnet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/fetch"
)

// checkFaults rejects faults that are invalid, would have no effect, or would take the status page down.
func (d *devnet) checkFaults() error {
	var valid []string
	for i := range d.Nodes {
		valid = append(valid, nodeName(i))
	}
	used := slices.DeleteFunc(d.settings.Feeds.Names(d.settings.Sources), func(s string) bool { return !isExchange(s) })
	valid = append(valid, used...)
	for _, name := range slices.Sorted(maps.Keys(d.Faults)) {
		if !slices.Contains(valid, name) {
			return global.Usagef("this devnet has no node or exchange named %.40q; choose from: %s",
				name, strings.Join(valid, ", "))
		}
	}
	switch {
	case d.FaultsAfter < 0:
		return global.Usagef("--faults-after must not be negative, got %s", d.FaultsAfter)
	case d.Faults[nodeName(0)].Silent:
		return global.Usagef("node1 serves the status page; take another node offline")
	case d.Prices == "live" && d.hasFaultyExchange():
		return global.Usagef("a faulty exchange needs recorded prices; remove --prices live")
	}
	return nil
}

func isExchange(name string) bool { return slices.Contains(source.Names(), name) }

func (d *devnet) hasFaultyExchange() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(d.Faults)), isExchange)
}

// announceFaults prints what is going to happen.
func (d *devnet) announceFaults() {
	var faults []string
	for _, name := range slices.Sorted(maps.Keys(d.Faults)) {
		if fault := d.Faults[name]; fault.Silent || fault.Status != 0 {
			faults = append(faults, name+" goes offline")
		} else {
			faults = append(faults, fmt.Sprintf("%s reports prices that are %s", name, describeSkew(fault.Lie)))
		}
	}
	if len(faults) > 0 {
		fmt.Fprintf(d.Out, "Simulated faults, starting after %s: %s.\n", d.FaultsAfter, strings.Join(faults, ", "))
	}
	primary, _, _ := strings.Cut(d.settings.Sources[0], ":")
	if _, isFaulty := d.Faults[primary]; isFaulty && d.settings.PriceRule == source.First {
		fmt.Fprintf(d.Out, "Nodes sign the price of their primary source, %s, even if it is skewed. They sign nothing "+
			"while it is offline or the other sources contradict it. To use the median of all sources instead, set "+
			"GP_PRICERULE=median.\n", primary)
	}
}

// activeFault returns the fault of a node or exchange, once the faults have begun.
func (d *devnet) activeFault(name string) source.Fault {
	if time.Now().Before(d.faultsAt) {
		return source.Fault{}
	}
	return d.Faults[name]
}

// startNode creates a node with the given fault, and runs it in g.
func (d *devnet) startNode(
	ctx context.Context, g *errgroup.Group, cfg config.Config, parts node.Parts, fault source.Fault,
) (*node.Node, error) {
	if fault.Lie != 0 {
		market := fetch.Market(cfg, parts.Now, nil)
		context.AfterFunc(ctx, market.Close)
		parts.Source = skewedSource{market, fault.Lie, d.faultsAt}
	}
	n, err := node.New(ctx, cfg, parts)
	if err != nil {
		return nil, err
	}
	g.Go(func() error {
		running, stop := context.WithCancel(ctx)
		defer stop()
		if fault.Silent {
			defer time.AfterFunc(time.Until(d.faultsAt), stop).Stop()
		}
		return n.Run(running)
	})
	return n, nil
}

// skewedSource makes a node sign and gossip wrong prices. The other nodes aren't told: they have to notice.
type skewedSource struct {
	honest node.Source
	ppm    int64
	from   time.Time
}

func (s skewedSource) Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error {
	const million = 1_000_000
	return s.honest.Fetch(ctx, pairs, func(q price.Quote) {
		if !time.Now().Before(s.from) {
			q.Price = q.Price.Times(uint64(million+s.ppm), million)
		}
		found(q)
	})
}
