package main

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
)

// paceFlags say how often a network signs a price. A node knows that, but its rows don't say it.
type paceFlags store.Pace

// register adds the flags to a command that has storeFlags.
func (p *paceFlags) register(c *cobra.Command) {
	f := c.Flags()
	durationFlag(f, &p.Interval, "interval", 0, "`TIME` of the network's rounds; default GP_FETCHPRICEINTERVAL")
	durationFlag(f, &p.Heartbeat, "heartbeat", 0,
		"`TIME` of GP_HEARTBEAT, for a network with GP_DEVIATIONTHRESHOLD; default: by these two settings")
	c.MarkFlagsMutuallyExclusive("url", "interval")
	c.MarkFlagsMutuallyExclusive("url", "heartbeat")
}

// withSettings takes from the settings what the flags don't say.
func (p *paceFlags) withSettings() (store.Pace, error) {
	if p.Interval < 0 || p.Heartbeat < 0 {
		return store.Pace{}, fmt.Errorf("%w: --interval and --heartbeat can't be negative", global.ErrUsage)
	}
	cfg, err := config.LoadWithoutRoster()
	pace := store.Pace{Interval: cmp.Or(p.Interval, cfg.FetchPriceInterval), Heartbeat: p.Heartbeat}
	if cfg.DeviationThreshold > 0 {
		pace.Heartbeat = cmp.Or(p.Heartbeat, cfg.Heartbeat)
	}
	return pace, err
}
