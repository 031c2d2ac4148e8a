package examine

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
)

const (
	// sourceTimeout limits the fetch, which would otherwise keep retrying.
	sourceTimeout = 6 * time.Second
	// spreadTimeout applies instead when there are several pairs, because rate limits may spread out the
	// requests.
	spreadTimeout = 11 * time.Second
)

// checkSources fetches all pairs once.
func (e *examination) checkSources(ctx context.Context) []health.Check {
	market := node.Market(e.cfg, e.now, nil)
	defer market.Close()
	timeout := sourceTimeout
	if len(e.cfg.Pairs) > 1 {
		timeout = spreadTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var quotes []price.Quote
	var found []string
	err := market.Fetch(ctx, e.cfg.Pairs, func(q price.Quote) {
		quotes = append(quotes, q)
		responses := history.SourcesOf(q, e.cfg.MaxDeviation).Join(", ")
		found = append(found, fmt.Sprintf("%s is %s (%s)", q.Pair, q.Price, responses))
	})
	policy := node.Policy(e.cfg)
	snapshot := health.Snapshot{Source: health.SourceOf(&policy, e.now(), e.cfg.Pairs, quotes, err)}
	check := health.Judge("price", snapshot)
	if check.State == health.OK {
		check.Detail = health.Named(found, "; ")
	}
	return []health.Check{check, health.Judge("live_prices", snapshot)}
}

// checkClock compares the local clock with the Date header of a response from the price source, whatever its
// status code. That is coarse, but it catches a clock that is too far off for a node to work.
func (e *examination) checkClock(ctx context.Context) []health.Check {
	const coarse = 2 * time.Second // Date has one-second resolution, and the response takes time
	address := node.Market(e.cfg, e.now, nil).Address()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return notTried("clock", "GP_PRICEURL is not a URL")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request) // RoundTrip doesn't follow redirects
	if err != nil {
		return notTried("clock", "the price source is unreachable")
	}
	_ = response.Body.Close()
	date, err := http.ParseTime(response.Header.Get("Date"))
	if err != nil {
		return notTried("clock", "the price source sent no Date header")
	}
	off := e.now().Sub(date).Round(time.Second)
	side := "behind"
	if off > 0 {
		side = "ahead of"
	}
	if off.Abs() > e.cfg.ClockSkew+coarse {
		return failed("clock", fmt.Errorf("this machine's clock is %s %s the price source (limit %s)",
			off.Abs(), side, e.cfg.ClockSkew))
	}
	return passed("clock", "within a few seconds of the price source's clock")
}
