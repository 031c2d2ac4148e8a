package dashboard

import (
	"context"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// frame is what the head and the foot of every page need, besides its Title and Time.
type frame struct {
	Version string
	Links   map[string]string // by the extension of the asset
}

// bootstrapPage is the data of the template bootstrap.html.
type bootstrapPage struct {
	frame
	Title  string
	Time   time.Time
	Health checks
	Text   []string // paragraphs
}

func newBootstrapPage(n api.Checker, text []string, f frame) *bootstrapPage {
	now := time.Now().UTC()
	return &bootstrapPage{
		frame:  f,
		Title:  "gossip-price bootstrap node",
		Time:   now,
		Health: newChecks(n.Checks(), false, now),
		Text:   text,
	}
}

// nodePage is the data of the template node.html.
type nodePage struct {
	frame
	Title    string
	Time     time.Time
	Network  members.Network
	Online   int // members that are online
	Recorded bool
	Health   checks
	Price    priceView
	Pairs    []history.Latest // none if there is only one
	Periods  []period
	Period   string // the Key of the one that is shown
	Chart    *chart // nil: there is nothing to draw
	Away     bool   // the price store can't be read; shown if there is no chart
	Rounds   []round
	Fault    error // why there are no rounds
	Matrix   matrix
	Ring     ring
}

// roundsTimeout bounds the call of Node.Rounds, which should answer from memory.
const roundsTimeout = 5 * time.Second

// newNodePage gathers a page from the node's memory. stored is the chart of the view's period, if it has one.
func newNodePage(ctx context.Context, n api.Node, v view, stored storedChart, f frame) *nodePage {
	network := n.Network()
	policy := n.Policy()
	recorded := n.Recorded()
	now := network.Time.Time
	latest := latestOf(n, v.pair)
	status := newChecks(n.Checks(), recorded, now).withPrice(&latest)

	// The page is for all readers, so it is finished even if this one goes away.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), roundsTimeout)
	defer cancel()
	rounds, roundsErr := n.Rounds(ctx, history.Query{Pair: v.pair, Limit: chartRounds})

	chart := stored.chart
	if v.period == "" {
		points := pointsOf(rounds, v.pair, latest.Price)
		chart = newChart(points, policy.Interval*3/2, now.Add(-2*policy.Interval))
	}
	return &nodePage{
		frame:    f,
		Title:    title(&latest, network.Name, recorded, status.State),
		Time:     now,
		Network:  network,
		Online:   countOnline(&network),
		Recorded: recorded,
		Health:   status,
		Price:    newPriceView(latest, &policy, now),
		Pairs:    pairMenu(n, policy.Pairs),
		Periods:  periods(),
		Period:   v.period,
		Chart:    chart,
		Away:     stored.away,
		Rounds:   newRounds(rounds, v.pair, network.Self),
		Fault:    roundsErr,
		Matrix:   newMatrix(&network),
		Ring:     newRing(&network),
	}
}

// title puts warnings first, because a browser's tab shows only the beginning.
func title(latest *history.Latest, network string, recorded bool, state health.State) string {
	text := fmt.Sprintf("%s %s · %s", latest.Pair, formatPrice(latest.Price), network)
	if recorded {
		text = "Recorded: " + text
	}
	if state != health.OK {
		text = "(!) " + text
	}
	return text
}

func countOnline(n *members.Network) int {
	online := 0
	for i := range n.Members {
		if n.Members[i].Alive {
			online++
		}
	}
	return online
}

// Node returns a member for the template that names it.
func (p *nodePage) Node(a signing.Address) node { return node{a, a == p.Network.Self} }

// node names a node by the first four bytes of its address, as logs and commands do.
type node struct {
	Address signing.Address
	Self    bool
}
