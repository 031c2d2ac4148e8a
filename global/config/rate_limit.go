package config

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/source"
)

// WarnOfShortRounds warns about each exchange of whose rate limit a node would use more than its quarter. A fetch paces
// its own requests, so that happens only if a round is shorter than the gap between two requests.
func (c *Config) WarnOfShortRounds(log *slog.Logger) {
	if c.Bootstrap || c.PriceURL != "" { // the limits of a mock or proxy are unknown
		return
	}
	for _, e := range source.Exchanges() {
		gap := e.Limit.Gap()
		if c.FetchPriceInterval >= gap || !c.Feeds.Queries(e.Name, strings.Fields(e.Quotes), c.Pairs, c.Sources) {
			continue
		}
		perMinute := func(every time.Duration) float64 { return float64(time.Minute) / float64(every) }
		detail := fmt.Sprintf("with %s rounds, this node sends %s up to %.3g requests a minute, which is more than a "+
			"quarter of its limit of %.0f", c.FetchPriceInterval, e.Name, perMinute(c.FetchPriceInterval),
			float64(e.Limit.Requests)*perMinute(e.Limit.Per))
		remedy := fmt.Sprintf("Set GP_FETCHPRICEINTERVAL to at least %s on all nodes, or remove %s from GP_SOURCES and "+
			"GP_FEEDS.", gap, e.Name)
		log.Warn("rounds too short for a rate limit", "source", e.Name, "detail", detail, "remedy", remedy)
	}
}
