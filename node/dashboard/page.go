package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
	"github.com/gossip-price/gossip-price/node/members"
)

// frame is what the head and the foot of every page need.
type frame struct {
	Title               string
	Time                time.Time // of what the page shows; zero: the page never changes, and has no script
	Version             string
	Style, Script, Icon string // links to the assets
}

// bootstrapPage is the data of the template bootstrap.html.
type bootstrapPage struct {
	frame
	Health checks
	Text   []string // paragraphs
}

func newBootstrapPage(n api.Checker, text []string, f frame) *bootstrapPage {
	f.Title = "gossip-price bootstrap node"
	f.Time = time.Now().UTC()
	return &bootstrapPage{frame: f, Health: newChecks(n.Checks(), false, f.Time), Text: text}
}

// unknownPairPage is the data of the template unknown.html.
type unknownPairPage struct {
	frame
	Asked string
	Pairs []price.Pair // the first ones
}

func renderUnknownPair(f *files, asked string, pairs []price.Pair) (content, error) {
	const mostPairs = 30
	data := unknownPairPage{frame: f.frame, Asked: asked, Pairs: pairs[:min(len(pairs), mostPairs)]}
	data.Title = "Unknown pair"
	page, err := f.render("unknown.html", &data)
	page.status = http.StatusNotFound
	return page, err
}

// nodePage is the data of the template node.html.
type nodePage struct {
	frame
	Network  members.Network
	Online   int // members that are online
	Recorded bool
	Health   checks
	Price    priceView
	Pairs    *pairList // nil if there is only one
	Periods  []period
	Period   string   // the Key of the one that is shown
	Figures  *figures // nil: the period has no price
	Chart    *chart   // nil: there is nothing to draw
	Away     bool     // the price store can't be read; shown if there is no chart
	Rounds   []round
	NoRounds bool // they can't be read
	Matrix   matrix
	Ring     ring
}

// storedParts is what the price store gave for a page. A part is nil if the page has no use for it, or if the
// store is away.
type storedParts struct {
	prices *priceRange
	pairs  *storedPairs
}

// newNodePage gathers a page from the node's memory.
func newNodePage(ctx context.Context, n api.SeriesNode, v view, stored storedParts, f frame) *nodePage {
	network := n.Network()
	policy := n.Policy()
	recorded := n.Recorded()
	now := network.Time.Time
	online := countOnline(&network)
	latest := latestOf(n, v.pair)
	status := newChecks(n.Checks(), recorded, now).withPrice(&latest, online, policy.At(now).Quorum)

	limit := chartRounds
	if stored.prices != nil {
		limit = stored.prices.roundsToAdd(policy.Interval, now)
	}
	rounds, hasRounds := readRounds(ctx, n, v.pair, limit)
	listed := rounds[:min(len(rounds), shownRounds)]
	shown := shownRange(v, stored.prices, rounds)
	format := formatOfPage(&latest, listed, shown)
	present := newPriceView(latest, n.MadeUp(v.pair), format, &policy, now)

	f.Title = title(&present, network.Name, recorded, status.State)
	f.Time = now
	return &nodePage{
		frame:    f,
		Network:  network,
		Online:   online,
		Recorded: recorded,
		Health:   status,
		Price:    present,
		Pairs:    newPairList(n, stored.pairs, v.pair, format, now),
		Periods:  periods,
		Period:   v.period,
		Figures:  newFigures(shown, v.pair, &policy, format),
		Chart:    newChart(shown, &policy, now, format),
		Away:     v.period != "" && stored.prices == nil,
		Rounds:   roundTables{v.pair, format, &network}.list(listed),
		NoRounds: !hasRounds,
		Matrix:   newMatrix(&network),
		Ring:     newRing(&network),
	}
}

// roundsTimeout bounds the call of Node.Rounds, which should answer from memory.
const roundsTimeout = 5 * time.Second

// readRounds returns the last rounds, the newest first. It logs an error, so that no page can show its text.
func readRounds(ctx context.Context, n api.Node, pair price.Pair, limit int) ([]history.Round, bool) {
	// The page is for all readers, so it is finished even if this one goes away.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), roundsTimeout)
	defer cancel()
	rounds, err := n.Rounds(ctx, history.Query{Pair: pair, Limit: limit})
	if err != nil {
		faultlog.Record(ctx, "status page: load rounds", err)
	}
	return rounds, err == nil
}

// title puts warnings first, because a browser's tab shows only the beginning.
func title(p *priceView, network string, recorded bool, state health.State) string {
	text := fmt.Sprintf("%s %s · %s", p.Pair, p.Format.Price(p.Price), network)
	switch {
	case p.MadeUp:
		text = "Synthetic: " + text
	case recorded:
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
func (p *nodePage) Node(a signing.Address) node { return nodeOf(&p.Network, a) }

// node names a node by the first four bytes of its address, as logs and commands do.
type node struct {
	Address signing.Address
	Self    bool
	Absence string // of a member that is not online: "gone", or "absent" if it was never heard
}

// nodeOf names a node. It need not be a member any more.
func nodeOf(n *members.Network, a signing.Address) node {
	named := node{Address: a, Self: a == n.Self}
	i := slices.IndexFunc(n.Members, func(m members.Member) bool { return m.Address == a })
	switch {
	case i < 0 || n.Members[i].Alive:
	case n.Members[i].LastHeard.IsZero():
		named.Absence = "never seen"
	default:
		named.Absence = "offline"
	}
	return named
}

// checks is what is wrong, and what to do about it.
type checks struct {
	Time     time.Time
	State    health.State // the worst
	Headline string
	Wrong    []health.Check // the failing ones, then the warnings
	Well     []health.Check
}

// newChecks groups the checks by their state.
func newChecks(list []health.Check, recorded bool, now time.Time) checks {
	var failing, warnings, well []health.Check
	for _, c := range list {
		switch {
		case recorded && c.Name == "live_prices": // the page has a banner for that
		case c.State == health.Failing:
			failing = append(failing, c)
		case c.State == health.Warning:
			warnings = append(warnings, c)
		default:
			well = append(well, c)
		}
	}
	state := health.OK
	headline := "Healthy"
	switch {
	case len(failing) > 0:
		state = health.Failing
		headline = "Unhealthy"
	case len(warnings) > 0:
		state = health.Warning
		headline = "Degraded"
	}
	return checks{
		Time:     now,
		State:    state,
		Headline: headline,
		Wrong:    slices.Concat(failing, warnings),
		Well:     well,
	}
}

// withPrice returns the checks with a headline that answers a reader's first question: do prices come?
// The checks wait a while before they fail, so it also compares the nodes that are online with the quorum.
func (c checks) withPrice(latest *history.Latest, online, quorum int) checks {
	storeFails := slices.ContainsFunc(c.Wrong, func(w health.Check) bool {
		return w.Name == "store" && w.State == health.Failing
	})
	if c.State == health.OK && (latest.Stale || latest.Price.IsZero() || online < quorum) {
		c.State = health.Warning
	}
	switch {
	case latest.Price.IsZero():
		c.Headline = "No price yet"
	case latest.Stale:
		c.Headline = "No new price for " + span(time.Duration(latest.Age)*time.Millisecond)
	case online < quorum:
		c.Headline = fmt.Sprintf("No quorum: %d nodes required", quorum)
	case storeFails:
		c.Headline = "Prices are being signed but not stored"
	case c.State != health.OK:
		c.Headline += ", but prices are still being signed"
	}
	return c
}

// manualPage is the data of the template api.html.
type manualPage struct {
	frame
	Routes []api.RouteDoc
}

// newManualPage describes the API. Its examples ask for a pair.
func newManualPage(pair price.Pair, f frame) *manualPage {
	routes := api.Manual()
	for i := range routes {
		routes[i].Example = strings.ReplaceAll(routes[i].Example, "{pair}", string(pair))
	}
	f.Title = "HTTP API · gossip-price"
	return &manualPage{frame: f, Routes: routes}
}
