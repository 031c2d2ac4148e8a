package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// frame is the data for the header and footer that all pages share.
type frame struct {
	Options
	Title               string
	Time                time.Time // when the data was collected; zero for a page that doesn't update
	Style, Script, Icon string    // asset URLs
}

// bootstrapPage is the data for the "bootstrap.html" template in frame.html.
type bootstrapPage struct {
	frame
	Health checks
	Text   []string // paragraphs
}

func newBootstrapPage(n api.Checker, text []string, f frame) *bootstrapPage {
	f.Title = "gossip-price bootstrap node"
	f.Time = time.Now().UTC()
	status := checks{health.Summarize(n.Checks()), f.Time}
	if status.State != health.OK {
		f.Title = "(!) " + f.Title
	}
	return &bootstrapPage{frame: f, Health: status, Text: text}
}

// unknownPairPage is the data for the "unknown.html" template in frame.html.
type unknownPairPage struct {
	frame
	Pairs []price.Pair // the first few
	More  int          // how many others there are
}

func renderUnknownPair(f *files, requested string, pairs []price.Pair) (content, error) {
	const maxPairs = 30
	data := unknownPairPage{frame: f.frame, Pairs: pairs[:min(len(pairs), maxPairs)]}
	data.More = len(pairs) - len(data.Pairs)
	if pair, err := input.Pair(requested); err == nil {
		requested = string(pair)
	}
	data.Title = truncate(requested) + " is not signed here"
	data.Time = time.Now().UTC() // the node may restart with the pair
	page, err := f.render("unknown.html", &data)
	page.status = http.StatusNotFound
	return page, err
}

// nodePage is the data for node.html.
type nodePage struct {
	frame
	Network       health.Network
	Online        int // number of online members
	Recorded      bool
	Health        checks
	Price         priceView
	Members       *memberTable
	Pairs         *pairList // nil if the node has only one pair
	Periods       []period
	Period        string      // Key of the selected period
	Stats         *rangeStats // nil if the period has no prices
	Chart         *chart      // nil if there is too little data to draw
	DBUnavailable bool        // the chart's database query failed
	Rounds        []round
	RoundsFailed  bool // Node.Rounds returned an error
	Matrix        matrix
	Ring          ring
}

// storedData holds the database results for a page. A field is nil if the page does not need it or the
// database is unavailable.
type storedData struct {
	prices *priceRange
	pairs  *storedPairs
}

// newNodePage builds the page data from stored and the node's in-memory state.
func newNodePage(ctx context.Context, n api.Node, v view, stored storedData, f frame) *nodePage {
	report, policy, recorded := n.Report(), n.Policy(), n.Recorded()
	network := report.Network
	now := network.Time.Time
	prices := latestPrices(n)
	latest := prices[slices.Index(n.Pairs(), v.pair)]
	status := checks{report.Summary(v.pair), now}

	limit := chartRounds
	if stored.prices != nil {
		limit = stored.prices.roundsToAdd(policy.Interval, now)
	}
	rounds, hasRounds := readRounds(ctx, n, v.pair, limit)
	listed := rounds[:min(len(rounds), shownRounds)]
	shown := shownRange(v, stored.prices, rounds)
	format := formatOfPage(&latest, listed, shown)
	current := newPriceView(latest, n.MadeUp(v.pair), format, &policy, now)
	tables := roundTables{v.pair, format, &network, policy.Limits[v.pair].Cap}
	table := tables.memberTable(rounds)
	if table.Margin != nil && table.Margin.Failures < 0 && slices.ContainsFunc(report.Checks, reportsLostQuorum) {
		table.Margin = nil
	}

	f.Title = title(&current, network.Name, recorded, &status.Summary)
	f.Time = now
	return &nodePage{
		frame:         f,
		Network:       network,
		Online:        countOnline(&network),
		Recorded:      recorded,
		Health:        status,
		Price:         current,
		Members:       table,
		Pairs:         newPairList(n, prices, stored.pairs, v.pair, format, now),
		Periods:       periods,
		Period:        v.period,
		Stats:         newRangeStats(shown, v.pair, &policy, format),
		Chart:         newChart(shown, &policy, now, format),
		DBUnavailable: v.period != "" && stored.prices == nil,
		Rounds:        tables.list(tables.withMissed(listed, &policy)),
		RoundsFailed:  !hasRounds,
		Matrix:        newMatrix(&network),
		Ring:          newRing(&network),
	}
}

// latestPrices returns the current price of each of Node.Pairs. The price is zero if there is none yet.
func latestPrices(n api.Node) []history.Latest {
	prices := make([]history.Latest, len(n.Pairs()))
	for i, pair := range n.Pairs() {
		prices[i], _ = n.Latest(pair)
		prices[i].Pair = pair
	}
	return prices
}

// roundsTimeout is a safety limit on Node.Rounds, which should be served from memory.
const roundsTimeout = 5 * time.Second

// readRounds returns the most recent rounds, newest first. It logs an error instead of returning it, so the
// error text can't end up on a public page.
func readRounds(ctx context.Context, n api.Node, pair price.Pair, limit int) ([]history.Round, bool) {
	// The page is shared through the cache, so finish it even if this client disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), roundsTimeout)
	defer cancel()
	rounds, err := n.Rounds(ctx, history.Query{Pair: pair, Limit: limit})
	if err != nil {
		faultlog.Record(ctx, "status page: load rounds", err)
	}
	return rounds, err == nil
}

// title returns the page title. Warnings come first, because browser tabs truncate long titles.
func title(p *priceView, network string, recorded bool, status *health.Summary) string {
	text := fmt.Sprintf("%s %s · %s", p.Pair, p.Format.Price(p.Price), network)
	switch {
	case p.MadeUp:
		text = "Synthetic: " + text
	case recorded:
		text = "Recorded: " + text
	}
	switch {
	case status.IsStarting:
		text = "Starting: " + text
	case status.State != health.OK:
		text = "(!) " + text
	}
	return text
}

func countOnline(n *health.Network) int {
	online := 0
	for i := range n.Members {
		if offlineStatus(&n.Members[i]) == "" {
			online++
		}
	}
	return online
}

// Node returns the data for the "name" template.
func (p *nodePage) Node(a signing.Address) node { return nodeOf(&p.Network, a) }

// HasNetworkFault reports whether the connection diagrams have something to show.
func (p *nodePage) HasNetworkFault() bool {
	return p.Online < len(p.Network.Members) || p.Ring.Missing != "" || p.Matrix.HasLoss
}

// node identifies a node on the page.
type node struct {
	Address       signing.Address
	Label         string
	Self          bool
	OfflineStatus string // such as "offline"; empty for online members and non-members
}

// nodeOf returns the label for an address, which may belong to a former member.
func nodeOf(n *health.Network, a signing.Address) node {
	label := node{Address: a, Label: n.Names.Label(a), Self: a == n.Self}
	i := slices.IndexFunc(n.Members, func(m members.Member) bool { return m.Address == a })
	if i >= 0 {
		label.OfflineStatus = offlineStatus(&n.Members[i])
	}
	return label
}

const disconnected = "disconnected"

// offlineStatus returns why the page doesn't count a member as online, or "".
func offlineStatus(m *members.Member) string {
	switch {
	case m.State() == members.JustDisconnected:
		return disconnected
	case !m.IsOffline():
		return ""
	case m.LastHeard.IsZero():
		return "never seen"
	}
	return "offline"
}

// apiPage is the data for api.html.
type apiPage struct {
	frame
	Routes []api.RouteDoc
}

// newAPIPage builds the API reference, using pair in the example requests.
func newAPIPage(pair price.Pair, f frame) *apiPage {
	routes := api.Manual()
	for i := range routes {
		routes[i].Example = strings.ReplaceAll(routes[i].Example, "{pair}", string(pair))
	}
	f.Title = "HTTP API · gossip-price"
	return &apiPage{frame: f, Routes: routes}
}
