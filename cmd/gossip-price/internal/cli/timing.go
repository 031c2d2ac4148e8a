package cli

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
)

// TimingFlags says how often the network signs a price, which a node knows but a database doesn't record.
type TimingFlags struct {
	timing store.Pace
	given  *pflag.FlagSet // nil unless Register was called
}

// Register adds --interval and --heartbeat.
func (t *TimingFlags) Register(f *pflag.FlagSet) {
	t.given = f
	DurationFlag(f, &t.timing.Interval, "interval", 0,
		"`DURATION` of a round (default: GP_FETCHPRICEINTERVAL, or inferred from recent rows)")
	DurationFlag(f, &t.timing.Heartbeat, "heartbeat", 0,
		"maximum `DURATION` between updates (default: GP_HEARTBEAT if GP_DEVIATIONTHRESHOLD is set)")
}

// Resolve returns the timing from the flags, falling back to the settings. Interval is zero if neither
// sets it.
func (t *TimingFlags) Resolve() (store.Pace, error) {
	const day = 24 * time.Hour
	timing, given := t.timing, t.given
	if given == nil {
		return timing, nil
	}
	if given.Changed("interval") && (timing.Interval < time.Second || timing.Interval > day) {
		return timing, global.Usagef("--interval must be between 1s and 1d, got %s", timing.Interval)
	}
	if timing.Heartbeat < 0 || timing.Heartbeat > 366*day {
		return timing, global.Usagef("--heartbeat must be between 0 and 366d, got %s", timing.Heartbeat)
	}
	intervalIsSetting := !given.Changed("interval") && IsSet("GP_FETCHPRICEINTERVAL")
	heartbeatIsSetting := !given.Changed("heartbeat") && IsSet("GP_DEVIATIONTHRESHOLD")
	if !intervalIsSetting && !heartbeatIsSetting {
		return timing, nil
	}
	cfg, err := config.LoadWithoutRoster()
	if intervalIsSetting {
		timing.Interval = cfg.FetchPriceInterval
	}
	if heartbeatIsSetting && cfg.DeviationThreshold > 0 {
		timing.Heartbeat = cfg.Heartbeat
	}
	return timing, err
}
