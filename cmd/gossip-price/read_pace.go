package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
)

// paceFlags say how often a network signs a price. A node knows that, but a database does not.
type paceFlags struct {
	store.Pace
	given *pflag.FlagSet
}

// register adds the flags to a command that has storeFlags.
func (p *paceFlags) register(c *cobra.Command) {
	p.given = c.Flags()
	durationFlag(p.given, &p.Interval, "interval", 0,
		"`TIME` of the network's rounds; default GP_FETCHPRICEINTERVAL, else as the newest rows show it")
	durationFlag(p.given, &p.Heartbeat, "heartbeat", 0,
		"`TIME` of GP_HEARTBEAT, for a network with GP_DEVIATIONTHRESHOLD; default: by these two settings")
	c.MarkFlagsMutuallyExclusive("url", "interval")
	c.MarkFlagsMutuallyExclusive("url", "heartbeat")
}

// withSettings takes from the settings what the flags don't say. Interval is zero if neither names it.
func (p *paceFlags) withSettings() (store.Pace, error) {
	const day = 24 * time.Hour
	pace := p.Pace
	if p.given.Changed("interval") && (pace.Interval < time.Second || pace.Interval > day) {
		return pace, fmt.Errorf("%w: --interval %s, want 1s to 1d", global.ErrUsage, pace.Interval)
	}
	if pace.Heartbeat < 0 || pace.Heartbeat > 366*day {
		return pace, fmt.Errorf("%w: --heartbeat %s, want 0 to a year", global.ErrUsage, pace.Heartbeat)
	}
	intervalIsSetting := !p.given.Changed("interval") && isSet("GP_FETCHPRICEINTERVAL")
	heartbeatIsSetting := !p.given.Changed("heartbeat") && isSet("GP_DEVIATIONTHRESHOLD")
	if !intervalIsSetting && !heartbeatIsSetting {
		return pace, nil
	}
	cfg, err := config.LoadWithoutRoster()
	if intervalIsSetting {
		pace.Interval = cfg.FetchPriceInterval
	}
	if heartbeatIsSetting && cfg.DeviationThreshold > 0 {
		pace.Heartbeat = cfg.Heartbeat
	}
	return pace, err
}

// completePace fills in a missing interval: the shortest time between the newest rounds of a pair, or of any
// pair if it is empty. With fewer than two rounds it is the default of the nodes.
func (s *networkStore) completePace(
	ctx context.Context, pace store.Pace, pair price.Pair,
) (store.Pace, error) {
	if pace.Interval > 0 {
		return pace, nil
	}
	const sample = 100
	page, err := s.prices.List(ctx, store.Query{Network: s.network, Pair: pair, Limit: sample})
	var distances []time.Duration
	for i := 1; i < len(page.Rows); i++ {
		if distance := page.Rows[i-1].RoundTime.Sub(page.Rows[i].RoundTime.Time); distance > 0 {
			distances = append(distances, distance)
		}
	}
	pace.Interval = config.Default().FetchPriceInterval
	if len(distances) > 0 {
		pace.Interval = slices.Min(distances)
	}
	return pace, err
}
