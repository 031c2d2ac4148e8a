package admin

import (
	"fmt"
	"time"
)

// maxAgeAction is what contract check does about a contract's maxAge.
type maxAgeAction int

const (
	useMaxAge      maxAgeAction = iota // the user has chosen one, or there is nothing to compare or to change
	keepMaxAge                         // it is close to the default
	raiseMaxAge                        // prices would expire before the next one is due
	raiseAfterward                     // the same, but the roster is more urgent
	lowerMaxAge                        // it is far too long, but a slow chain may need that, so the user must confirm
	lowerAfterward                     // the same, but the roster is more urgent
)

// decideMaxAge compares a contract's maxAge with the network's. If they differ, the owner may have chosen the
// contract's, or it may be left over from another interval, and the chain doesn't reveal which. So a roster change
// never changes it unasked.
func (n Network) decideMaxAge(actual time.Duration, rosterDiffers bool) maxAgeAction {
	isTooLong, isTooShort := actual > n.MaxAge+maxAgeTolerance, actual <= n.MaxAge-maxAgeMargin
	switch {
	case n.IsMaxAgeChosen || n.MaxAge == 0 || n.MaxAge == actual:
		return useMaxAge
	case isTooLong && rosterDiffers:
		return lowerAfterward
	case isTooLong:
		return lowerMaxAge
	case isTooShort && rosterDiffers:
		return raiseAfterward
	case isTooShort:
		return raiseMaxAge
	}
	return keepMaxAge
}

// appliesGoal reports whether the calls give the contract the network's maxAge, instead of keeping its own.
func (a maxAgeAction) appliesGoal() bool {
	return a == useMaxAge || a == raiseMaxAge || a == lowerMaxAge
}

// explainMaxAge tells the user about an action, and how to choose otherwise. standard is the network's default.
func (c *Comparison) explainMaxAge(action maxAgeAction, standard time.Duration) {
	const tooLong = "anyone can push or read a signed price that is up to %d s old; " +
		"pass --max-age %ds to lower maxAge to this network's default, or --max-age %[1]ds if the owner chose it"
	seconds := int64(standard / time.Second)
	switch action {
	case keepMaxAge, raiseAfterward:
		c.addWarning("keeping the contract's maxAge of %d s; if the owner didn't choose it, "+
			"pass --max-age %ds, the default for this network; --max-age %[1]ds silences this warning", c.MaxAge, seconds)
	case raiseMaxAge:
		c.addWarning("the call raises maxAge; if the owner chose %d s, don't send it, and pass --max-age %[1]ds", c.MaxAge)
	case lowerAfterward:
		c.addWarning(tooLong, c.MaxAge, seconds)
		c.addDifference("maxAge is %d s instead of %d s, and the calls that change the roster keep it", c.MaxAge, seconds)
	case lowerMaxAge:
		c.addWarning(tooLong, c.MaxAge, seconds)
		warning := fmt.Sprintf("this call lowers maxAge, so --data prints it only with --max-age %ds", seconds)
		if len(c.Calls) > 1 {
			warning += "; the other calls only restore the scheduled changes that it cancels"
		}
		c.withholdCalls(warning)
	}
}
