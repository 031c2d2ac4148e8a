package dashboard

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
)

// checks is what is wrong, and what to do about it.
type checks struct {
	Time     time.Time
	State    health.State // the worst
	Headline string
	Wrong    []health.Check // the failing ones, then the warnings
	Well     []health.Check
}

// newChecks groups the checks by their state.
func newChecks(list []health.Check, recorded bool, now time.Time) checks {
	var failing, warnings, well []health.Check
	for _, c := range list {
		switch {
		case recorded && c.Name == "live_prices": // the page has a banner for that
		case c.State == health.Failing:
			failing = append(failing, c)
		case c.State == health.Warning:
			warnings = append(warnings, c)
		default:
			well = append(well, c)
		}
	}
	state := health.OK
	headline := "All is well"
	switch {
	case len(failing) > 0:
		state = health.Failing
		headline = "Something is wrong"
	case len(warnings) > 0:
		state = health.Warning
		headline = "Something needs a look"
	}
	return checks{
		Time:     now,
		State:    state,
		Headline: headline,
		Wrong:    slices.Concat(failing, warnings),
		Well:     well,
	}
}

// withPrice returns the checks with a headline that answers a reader's first question: do prices come?
// The checks wait a while before they fail, so it also compares the nodes that are online with the quorum.
func (c checks) withPrice(latest *history.Latest, online, quorum int) checks {
	storeFails := slices.ContainsFunc(c.Wrong, func(w health.Check) bool {
		return w.Name == "store" && w.State == health.Failing
	})
	if c.State == health.OK && (latest.Stale || latest.Price.IsZero() || online < quorum) {
		c.State = health.Warning
	}
	switch {
	case latest.Price.IsZero():
		c.Headline = "There is no price yet"
	case latest.Stale:
		c.Headline = "No new price for " + span(time.Duration(latest.Age)*time.Millisecond)
	case online < quorum:
		c.Headline = fmt.Sprintf("Too few nodes for a new price: %d must sign", quorum)
	case storeFails:
		c.Headline = "Prices are signed, but not saved"
	case c.State != health.OK:
		c.Headline = "Prices are signed, but " + strings.ToLower(c.Headline)
	}
	return c
}
