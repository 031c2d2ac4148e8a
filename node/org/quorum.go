package org

import (
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
)

// safeQuorum returns the smallest quorum that is safe for a period.
func safeQuorum(period roster.Period) int {
	return min(max(roster.SafeQuorum(len(period.Members)), MinNodes), consensus.MaxSigners)
}

// IsUnsafe reports whether too few keys can sign a price in a period.
func IsUnsafe(period roster.Period) bool { return period.Quorum < safeQuorum(period) }

// periods returns the periods that the change can affect. The first starts at the change's date.
func (c *change) periods() []roster.Period {
	periods := slices.Clone(c.after.PeriodsFrom(c.date))
	periods[0].From = c.date
	return periods
}

func describeQuorum(period roster.Period) string {
	text := fmt.Sprintf("the quorum is %d of %d", period.Quorum, len(period.Members))
	if period.From.IsZero() {
		return text
	}
	return "from " + global.RFC3339(period.From) + " " + text
}

// checkQuorums rejects an unsafe quorum that nobody chose. The quorums of later periods were chosen without this
// change in mind.
func (c *change) checkQuorums(now time.Time) error {
	for i, period := range c.periods() {
		isSame := func(old roster.Period) bool {
			return old.Quorum == period.Quorum && len(old.Members) == len(period.Members)
		}
		isChosen := i == 0 && c.Quorum != 0 || slices.ContainsFunc(c.before.PeriodsFrom(now), isSame)
		if isChosen || !IsUnsafe(period) {
			continue
		}
		advice := "first cancel the later change with --cancel " + global.RFC3339(period.From) + ", and then schedule it again"
		if i == 0 {
			advice = fmt.Sprintf("keep at least %d members, or confirm it with --quorum %d", MinNodes, period.Quorum)
		}
		return global.Usagef("after this change, %s, which is unsafe; %s", describeQuorum(period), advice)
	}
	return nil
}

// QuorumWarnings warns about unsafe or fragile quorums. The result is never nil.
func QuorumWarnings(periods []roster.Period) []string {
	warnings := []string{}
	for _, period := range periods {
		if period.Quorum == len(period.Members) {
			warnings = append(warnings, describeQuorum(period)+", so one offline or slow node stops all prices")
		}
		if IsUnsafe(period) {
			warnings = append(warnings, fmt.Sprintf("%s, which is unsafe: too few keys are needed to sign a price; "+
				"use at least %d", describeQuorum(period), safeQuorum(period)))
		}
	}
	return warnings
}
