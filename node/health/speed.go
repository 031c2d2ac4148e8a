package health

import (
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

// Speed is how the node's machine coped with the last attempt.
type Speed struct {
	Load   consensus.Load
	Worked time.Duration // how long the node's own work took, with the waits for a CPU
}

// speedRules check that the machine keeps up with the rounds.
func speedRules() []Rule {
	return []Rule{{
		Name:     "speed",
		Worst:    Warning,
		evaluate: checkSpeed,
		Meaning: "Rounds end before their work is done. With more than 64 pairs the node observes only a part of " +
			"them in each round, each pair in its turn.",
		Remedy: "Give the node more CPU, or use fewer GP_PAIRS or a longer GP_FETCHPRICEINTERVAL on all nodes.",
	}}
}

func checkSpeed(s *Snapshot) verdict {
	if s.Speed.Load.Skipped == 0 {
		return ok("the machine keeps up with rounds of %s", s.Policy.Interval)
	}
	detail := fmt.Sprintf("the machine is too slow for rounds of %s: the node's own work took %s",
		s.Policy.Interval, s.Speed.Worked.Round(time.Millisecond))
	pairs := len(s.Policy.Pairs)
	if part := s.Speed.Load.Observed(pairs); part < pairs {
		return warning("%s, and it observes about %d of %d pairs at a time", detail, part, pairs)
	}
	return warning("%s", detail)
}
