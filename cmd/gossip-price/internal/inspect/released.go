package inspect

import (
	"regexp"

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
