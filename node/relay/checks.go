package relay

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/gossip-price/gossip-price/node/health"
)

// Checks implements api.Checker.
func (r *Relay) Checks() []health.Check {
	return append([]health.Check{r.checkNodes(), r.checkChain()}, r.rosterChecks()...)
}

// Ready implements api.Checker. It returns no check while a node sends prices, and the contract has a price
// of each pair that is as new and as near as the settings promise.
func (r *Relay) Ready() []health.Check {
	checks := []health.Check{r.checkNodes(), r.checkChain()}
	return slices.DeleteFunc(checks, func(c health.Check) bool { return c.State != health.Failing })
}

// Page implements api.Checker.
func (r *Relay) Page() http.Handler { return http.RedirectHandler("/v1/checks", http.StatusFound) }

func (r *Relay) checkNodes() health.Check {
	streams := r.streams.Load()
	check := health.Check{Name: "nodes", State: health.OK, Detail: fmt.Sprintf("%d nodes send prices", streams)}
	if streams == 0 {
		check.State = health.Failing
		check.Remedy = "The log has the reason. Look at the nodes of GP_RELAYNODES."
	}
	return check
}

func (r *Relay) checkChain() health.Check {
	v := r.assessContract()
	switch {
	case v.missing != "":
		return health.Check{
			Name:    "chain",
			State:   health.Failing,
			Detail:  v.missing,
			Meaning: "Readers of the contract may get no price, or one that is too old or too far off.",
		}
	case v.fault != nil:
		return health.Check{
			Name:    "chain",
			State:   health.Warning,
			Detail:  "the contract's prices are as promised, but the relay's last try failed: " + v.fault.Error(),
			Meaning: "If that lasts, the contract depends on other relays.",
		}
	}
	return health.Check{Name: "chain", State: health.OK, Detail: "prices reach the contract"}
}
