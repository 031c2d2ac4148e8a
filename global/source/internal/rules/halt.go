package rules

import (
	"errors"
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// ErrStale is wrapped by the error of a result that is older than max_age.
var ErrStale = errors.New("stale")

var errFalseHalt error = &discardedError{
	reason: "reports a closed market, but most sources report an open one",
	remedy: "Compare halt_if in GP_FEEDS with the source's response. If the source is stuck, replace it.",
}

// IsHalted reports whether a source says that its market is closed.
func IsHalted(s Result) bool { return errors.Is(s.Err, price.ErrHalted) }

// isClosed reports whether a halt explains why a feed has no price: a source reports one, and the rule would yield
// no price even if the sources that are down or disagree were fixed. A stale source counts as halted here, because
// that is how a closed market looks in an API without a flag for it.
func (pr *Pricer) isClosed(results []Result, ppm uint64) bool {
	if !slices.ContainsFunc(results, IsHalted) {
		return false
	}
	fixed := slices.Clone(results)
	for i, r := range results {
		looksClosed := IsHalted(r) || errors.Is(r.Err, ErrStale)
		if !looksClosed && !isAbsent(r) {
			fixed[i] = withPrice(one)
		}
	}
	_, err := combine(pr.Rule, fixed, pr.Minimum, ppm)
	return err != nil
}

// rejectFalseHalts turns the sources' halts into failures if at least two live sources report an open market, and
// fewer report a closed one. A source without halt_if reports neither, because it may repeat the closing price.
func rejectFalseHalts(inputs []Input, results []Result) {
	var open, closed int
	for i := range inputs {
		own := inputs[i].Result // before conversion, so that a halted leg doesn't count
		if !inputs[i].HasHaltIf || own.Reused {
			continue
		}
		if IsHalted(own) {
			closed++
		} else if HasPriceOrBook(own) {
			open++
		}
	}
	isOpen := open >= 2 && open > closed
	if !isOpen {
		return
	}
	for i := range inputs {
		switch {
		case !IsHalted(inputs[i].Result):
		case results[i].Reused:
			results[i].Err = errOutdated
		default:
			results[i].Err = errFalseHalt
		}
	}
}
