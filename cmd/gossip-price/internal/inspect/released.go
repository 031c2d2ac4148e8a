package inspect

import (
	"regexp"
	"slices"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
)

// Nodes up to release fab73d3 describe a missing price only in words. These are their words, so they must not follow
// later changes to the errors.
var (
	releasedExcuse = regexp.MustCompile(`^(halted \(|\S+ is halted|pair not listed|does not have the pair|` +
		`not (asked|queried): too many pairs)`)
	releasedOverlongHalt = regexp.MustCompile(`, which exceeds max_halt \(`)
)

const releasedPairHalt = "halted"

// classifyReleasedSources fills in the fields that a node up to release fab73d3 doesn't send. It changes nothing in
// the response of a later node.
func classifyReleasedSources(sources []history.PairSources) {
	for i := range sources {
		p := &sources[i]
		for k := range p.Answers {
			a := &p.Answers[k]
			if a.Error == "" || a.Failed || a.Excused {
				continue
			}
			p.Halted = p.Error == releasedPairHalt
			a.Excused = releasedExcuse.MatchString(a.Error) && !releasedOverlongHalt.MatchString(a.Error)
			a.Failed = !a.Excused
		}
	}
}

// releasedSummary stands in for /v1/summary, which releases up to 4e40a08 don't serve. It has no headline if a check is
// not ok, because only the server can tell what that means for its prices.
func releasedSummary(s *status) summary {
	result := summary{Process: releasedProcess(s), Problems: health.GroupByCause(s.Checks)}
	switch {
	case len(result.Problems) > 0:
	case s.Network != nil && s.Network.Margin != nil && s.Network.Margin.Excluded > 0:
		result.State, result.Headline = health.Warning, "Degraded"
	default:
		result.State, result.Headline = health.OK, "Healthy"
	}
	return result
}

// releasedProcess recognizes a process that doesn't say what it is, as in releases up to 4e40a08.
func releasedProcess(s *status) process {
	hasCheck := func(name string) bool {
		return slices.ContainsFunc(s.Checks, func(c health.Check) bool { return c.Name == name })
	}
	switch {
	case s.Network != nil && s.Network.Self == signing.Address{} && len(s.Network.Members) == 0:
		return mirrorProcess
	case s.Network != nil:
		return nodeProcess
	case hasCheck("chain"):
		return relayProcess
	case hasCheck("start"):
		return startingProcess
	}
	return bootstrapProcess
}
