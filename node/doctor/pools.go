package doctor

import (
	"errors"
	"fmt"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// reviewPools returns a line with the depth of each pool that has given a price, and warnings about their settings.
func (e *examination) reviewPools() (depths string, warnings []health.Check) {
	for _, name := range e.cfg.Feeds.Names(e.cfg.Sources) {
		custom := e.cfg.Feeds.Source(name)
		if custom == nil || custom.Pool == nil {
			continue
		}
		summary, risks := custom.Pool.Review()
		if summary != "" {
			depths += fmt.Sprintf("\n%s %s", name, summary)
		}
		for _, risk := range risks {
			warnings = append(warnings, withAdvice(warned("sources", "%s %s", name, risk.Problem),
				"The pool gives a price now, but that price could stop or be wrong.", risk.Remedy)...)
		}
	}
	return depths, warnings
}

// remediable is an error that knows what an operator should do.
type remediable interface {
	error
	Remedy() string
}

// warnOfSilentPools warns about the pools without a price whose pairs have one from other sources. For the other
// pools, the price check fails.
func (e *examination) warnOfSilentPools(quotes []price.Quote) (warnings []health.Check) {
	reported := map[string]bool{}
	for _, q := range sources.WithLegs(quotes) {
		for _, s := range q.Sources {
			custom := e.cfg.Feeds.Source(s.Source)
			isPool := custom != nil && custom.Pool != nil
			if err, ok := errors.AsType[remediable](s.Err); ok && isPool && !q.Price.IsZero() && !reported[s.Source] {
				reported[s.Source] = true
				warnings = append(warnings, withAdvice(warned("sources", "%s has no price for %s: %v", s.Source, q.Pair, err),
					"The pair is priced by fewer sources than configured.", err.Remedy())...)
			}
		}
	}
	return warnings
}
