//go:build slow

package faults_test

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// falseQuote identifies a price that differed from the honest one.
type falseQuote struct {
	node  int
	round consensus.Round
	pair  price.Pair
}

// pageView is what the status page says about a pair.
type pageView struct {
	round    string // its time of day
	outliers []string
	online   []string
	margin   int // any negative margin is read as -1
	isTie    bool
}

var (
	pageRound  = regexp.MustCompile(`<small>round <time[^>]*>([^<]*)`)
	pageMember = regexp.MustCompile(`>(0x\w{8})</code>(?: <span class="flag">([^<]*))?`)
	pageMargin = regexp.MustCompile(`Safety margin: (\d+)`)
	// namedOutlier matches how the safety margin and the checks name an outlier.
	namedOutlier = regexp.MustCompile(`(0x\w{8}) is (?:an outlier|[\d.]+% (?:above|below))`)
)

func (w *watcher) readPage(member *simulation.Node, pair price.Pair) pageView {
	response := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(w.T.Context(), http.MethodGet, "/?pair="+string(pair), nil)
	member.Page().ServeHTTP(response, request)
	_, table, _ := strings.Cut(response.Body.String(), `id="members">`)
	table, _, _ = strings.Cut(table, "</section>")
	rows := pageMember.FindAllStringSubmatch(table, len(w.Nodes))
	if len(rows) != len(w.Nodes) || !pageRound.MatchString(table) {
		w.T.Fatalf("got no member table in %s", response.Body)
	}
	view := pageView{round: pageRound.FindStringSubmatch(table)[1], margin: -1, isTie: strings.Contains(table, ">disputed<")}
	for _, row := range rows {
		if row[2] == "outlier" {
			view.outliers = append(view.outliers, row[1])
		}
		if row[2] != "offline" && row[2] != "never seen" {
			view.online = append(view.online, row[1])
		}
	}
	if match := pageMargin.FindStringSubmatch(table); match != nil {
		view.margin, _ = strconv.Atoi(match[1])
	}
	slices.Sort(view.outliers)
	return view
}

// wantConsistentViews compares the page, /v1/network (status), /v1/rounds (why) and the metrics of a node.
func (w *watcher) wantConsistentViews(member *simulation.Node) {
	synctest.Wait() // so that all views describe the same moment
	network := member.Network()
	want := func(view string, got, want any) {
		if fmt.Sprint(got) != fmt.Sprint(want) {
			w.T.Fatalf("%v: node %d: %s: got %v, want %v; margin %+v", time.Now(), member.Number, view, got, want, network.Margin)
		}
	}
	lowest, outliers := math.MaxInt, []string{}
	for _, pair := range w.Settings.Pairs {
		page := w.readPage(member, pair)
		want("outliers in the rounds of "+string(pair), w.outliersInRound(member, pair, &page), page.outliers)
		if pair == network.Margin.Pair {
			want("margin of the weakest pair's page", page.margin, max(-1, network.Margin.Failures))
			if !strings.Contains(network.Margin.Text, " more)") { // the list may be truncated
				want("outliers in the margin's text", namedOutliers(network.Margin.Text), page.outliers)
			}
		}
		if page.isTie {
			w.total.ties++
			want("outliers in a tie", page.outliers, []string{})
		}
		lowest, outliers = min(lowest, page.margin), append(outliers, page.outliers...)
	}
	want("lowest margin on any page", lowest, max(-1, network.Margin.Failures))
	want("safety_margin metric", gauge(w.Network, member, "safety_margin", ""), network.Margin.Failures)
	for _, m := range network.Members {
		if name := m.Address.Short(); !m.IsOffline() && m.Participation != nil {
			d, isOutlier := m.Participation.Deviation, slices.Contains(outliers, name)
			want("participation shows "+name+" as an outlier", d != nil && max(*d, -*d) > 10_000, isOutlier)
			want("metric shows "+name+" as an outlier", math.Abs(gauge(w.Network, member, "member_deviation_ratio", name)) > 0.01, isOutlier)
		}
	}
	w.total.outliers += len(outliers)
	w.wantChecksBlameOnlyFaulty(member)
}

// outliersInRound returns the online members that /v1/rounds marks as outliers in the page's round. It checks that
// no outlier in any recent round is honest.
func (w *watcher) outliersInRound(member *simulation.Node, pair price.Pair, page *pageView) (outliers []string) {
	rounds, _ := member.Rounds(w.T.Context(), history.Query{Pair: pair, Limit: 4})
	for _, r := range rounds {
		for _, a := range r.Attempts {
			for _, o := range a.Observations {
				if len(o.Prices) == 0 || !o.Prices[0].Far {
					continue
				}
				name := o.Observer.Short()
				if !w.mayBeOutlier(name, r.Round, pair) {
					w.T.Fatalf("%v: node %d names honest %s as an outlier in %+v", time.Now(), member.Number, name, r)
				}
				if input.FormatClock(r.RoundTime.Time) == page.round && slices.Contains(page.online, name) {
					outliers = append(outliers, name)
				}
			}
		}
	}
	slices.Sort(outliers)
	return outliers
}

func (w *watcher) wantChecksBlameOnlyFaulty(member *simulation.Node) {
	policy := w.Policy()
	for _, c := range member.Checks() {
		names := namedOutliers(c.Detail)
		if c.Name == "own_prices" && strings.Contains(c.Detail, "outliers") {
			names = append(names, member.Signer().Short())
		}
		for _, name := range names {
			isJustified := false
			for age := range 18 {
				for _, pair := range w.Settings.Pairs {
					isJustified = isJustified || strings.Contains(c.Detail, string(pair)) &&
						w.mayBeOutlier(name, policy.RoundAt(member.Now().Add(-time.Duration(age)*healthRound)), pair)
				}
			}
			if !isJustified {
				w.T.Fatalf("%v: node %d names honest %s as an outlier in %+v", time.Now(), member.Number, name, c)
			}
		}
	}
}

// mayBeOutlier reports whether a member lied about a pair in a round, or a majority was faulty in that round.
func (w *watcher) mayBeOutlier(name string, round consensus.Round, pair price.Pair) bool {
	faulty := 0
	for i, member := range w.Nodes {
		_, lied := w.falseQuotes.Load(falseQuote{i, round, pair})
		if lied && member.Signer().Short() == name {
			return true
		}
		if lied || w.unheard[i][round] {
			faulty++
		}
	}
	return 2*faulty > len(w.Nodes)
}

func namedOutliers(text string) (names []string) {
	for _, match := range namedOutlier.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1])
	}
	slices.Sort(names)
	return names
}
