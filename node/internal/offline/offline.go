// Package offline suggests recorded prices to someone who tries a node without internet access. It may use the
// settings and the sources' errors, but does no I/O.
package offline

import (
	"errors"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Hint explains how to run on recorded prices. Show it only if the node has never had a price, because a production
// node must not sign them during an outage.
const Hint = "To try gossip-price offline, set GP_PRICEURL to a 'gossip-price replay-prices' server. That network can " +
	"then never sign live prices. With the repository's Compose file, add COMPOSE_PROFILES=offline, GP_NETWORK=demo and " +
	"GP_PRICEURL=http://replay:8080 to .env and run 'docker compose up -d'."

// WouldHelp reports whether a fetch queried only the real exchanges, and reached none of them.
func WouldHelp(cfg *config.Config, quotes []price.Quote) bool {
	if cfg.PriceURL != "" || cfg.Network == "devnet" { // a devnet ignores GP_PRICEURL
		return false
	}
	hasFailed := false
	for i := range quotes {
		for _, s := range quotes[i].Sources {
			switch cause := source.CauseOf(s.Err); {
			case cfg.Feeds.Source(s.Source) != nil: // so does a custom source
				return false
			case cause == source.CauseUnreachable, cause == source.CauseTimeout:
				hasFailed = true
			case !errors.Is(s.Err, price.ErrNotAsked):
				return false
			}
		}
	}
	return hasFailed
}

// Error wraps the error of a fetch, so that the price check adds Hint to its remedy.
type Error struct{ Err error }

func (e Error) Error() string { return e.Err.Error() }

func (e Error) Unwrap() error { return e.Err }

// Remedy returns Hint. The health checks look for this method.
func (Error) Remedy() string { return Hint }
