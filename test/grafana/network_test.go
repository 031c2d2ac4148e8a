//go:build slow

package grafana_test

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Times are in Unix seconds, which promtool starts at 0.
const (
	scrapeInterval = 15
	minute         = 60
	launch         = 7*minute + 3 // when the nodes first start, which is in the middle of a round
	downtime       = 20           // how long a restart takes
)

// network describes two scraped nodes, a and b, that sign two pairs with the default settle period and flush
// interval. A fault whose time is 0 doesn't happen.
type network struct {
	round        int
	signingStops int
	storingStops int
	restart      int      // of node a
	relabel      int      // when node a gets another label, without its old series being marked as stale
	labels       string   // of both nodes, if not job="gossip-price"
	others       []string // constant series of other targets, as "SERIES VALUE"
}

// series is an input series in a promtool test file.
type series struct {
	Series string `json:"series"`
	Values string `json:"values"`
}

// scrapes returns what Prometheus has collected by a given time.
func (n network) scrapes(end int) []series {
	var all []series
	for instance, restart := range map[string]int{"a": n.restart, "b": 0} {
		values := map[string][]string{}
		for now := 0; now <= end; now += scrapeInterval {
			start := launch
			if restart != 0 && now >= restart {
				start = restart + downtime
			}
			for name, value := range n.metrics(start, now) {
				text := strconv.Itoa(value)
				if now < start && name != "up{}" {
					text = "stale"
				}
				values[name] = append(values[name], text)
			}
		}
		for name, list := range values {
			labels := fmt.Sprintf(`{%s,instance=%q,`, cmp.Or(n.labels, `job="gossip-price"`), instance)
			if n.relabel != 0 && instance == "a" {
				at := n.relabel / scrapeInterval
				later := strings.Repeat("_ ", at) + strings.Join(list[at:], " ")
				all = append(all, series{strings.Replace(name, "{", labels+`revision="2",`, 1), later})
				list = list[:at]
			}
			all = append(all, series{strings.Replace(name, "{", labels, 1), strings.Join(list, " ")})
		}
	}
	for _, other := range n.others {
		name, value, _ := strings.Cut(other, " ")
		all = append(all, series{name, fmt.Sprintf("%s+0x%d", value, end/scrapeInterval)})
	}
	return all
}

// progress counts the rounds in which a node has seen a step that takes delay seconds. It also returns the latest
// such round, which is initially the node's start time.
func (n network) progress(start, now, delay int, stops ...int) (count, latest int) {
	for _, stop := range stops {
		if stop != 0 {
			now = min(now, stop)
		}
	}
	latest = start
	for round := launch - launch%n.round; round <= now; round += n.round {
		at := max(round, launch) + delay
		if n.round >= minute && round/n.round%2 == 1 {
			at += scrapeInterval // real rounds don't all end before the same scrape
		}
		if start <= at && at <= now {
			count++
			latest = max(latest, round)
		}
	}
	return count, latest
}

// metrics returns one scrape of a node.
func (n network) metrics(start, now int) map[string]int {
	fetched, _ := n.progress(start, now, 1)
	signed, lastSigned := n.progress(start, now, 2, n.signingStops)
	observed, _ := n.progress(start, now, min(n.round, 30)+5, n.signingStops)
	stored, lastStored := n.progress(start, now, 37, n.signingStops, n.storingStops)
	all := map[string]int{"up{}": 0}
	if now >= start {
		all["up{}"] = 1
	}
	for name, value := range map[string]int{
		`round_seconds{}`:                         n.round,
		`settle_seconds{}`:                        30,
		`flush_seconds{}`:                         30,
		`ready{}`:                                 1,
		`safety_margin{}`:                         1,
		`start_timestamp_seconds{member="m"}`:     start,
		`check{name="development_key"}`:           1,
		`check{name="backlog"}`:                   min(n.storingStops, 1),
		`steps_total{step="price_quorum"}`:        2 * signed,
		`steps_total{step="price_stored"}`:        2 * stored,
		`member_observations_total{member="m"}`:   observed,
		`member_observations_total{member="all"}`: 0,
		`member_signatures_total{member="m"}`:     signed,
		`member_signatures_total{member="all"}`:   0,
		`fetch_seconds_bucket{le="0.5"}`:          0,
		`fetch_seconds_bucket{le="1"}`:            fetched,
		`fetch_seconds_bucket{le="+Inf"}`:         fetched,
		`quorum_seconds_bucket{le="1.5"}`:         0,
		`quorum_seconds_bucket{le="2.5"}`:         signed,
		`quorum_seconds_bucket{le="+Inf"}`:        signed,
		`store_seconds_bucket{le="30"}`:           0,
		`store_seconds_bucket{le="45"}`:           stored,
		`store_seconds_bucket{le="+Inf"}`:         stored,

		`last_round_timestamp_seconds{pair="ETH-USD",step="verified"}`: lastSigned,
		`last_round_timestamp_seconds{pair="BTC-USD",step="verified"}`: lastSigned,
		`last_round_timestamp_seconds{pair="ETH-USD",step="stored"}`:   lastStored,
		`last_round_timestamp_seconds{pair="BTC-USD",step="stored"}`:   lastStored,
	} {
		all["gossip_price_"+name] = value
	}
	return all
}
