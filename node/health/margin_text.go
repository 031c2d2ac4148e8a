package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

// describeMargin says what a pair's margin is, what it rests on, and which members don't count.
func (n *Network) describeMargin(c *headcount) string {
	v, working, quorum := c.verdict, c.support(c.working), n.Roster.Quorum
	verb, basis := n.describeEvidence(v)
	var details []string
	if v.IsTie() {
		details = append(details, v.DescribeTie(n.Names))
	}
	if c.failures < 0 {
		details = append(details, n.describeExclusions(c.faulty), basis)
		return withDetails(fmt.Sprintf("only %d of the required %d members %s", working, quorum, verb), details)
	}

	details = append(details,
		fmt.Sprintf("%d %s, %d required, %s", working, verb, quorum, basis), n.describeExclusions(c.faulty))
	if len(c.doubtful) > 0 {
		details = append(details,
			fmt.Sprintf("but %d may miss the next round: %s", len(c.doubtful), n.describeExclusions(c.doubtful)))
	}
	if n.Outlook.changeCost > 0 {
		details = append(details, fmt.Sprintf("the roster change at %s takes away %s",
			input.FormatClock(n.Roster.Next.Round.Time), global.Plural(n.Outlook.changeCost, "spare member")))
	}
	text := "the network can tolerate " + global.Plural(c.failures, "more failure")
	if hubs := n.hubNames(); c.failures > 0 && len(hubs) > 0 {
		text += ", unless " + strings.Join(hubs, " or ") + " fails"
	}
	return withDetails(text, details)
}

// describeEvidence says what the working members have done, and when.
func (n *Network) describeEvidence(v *agreement.Verdict) (verb, basis string) {
	asOf := "as of round " + input.FormatClock(v.Round.Start())
	switch {
	case v.Halted:
		return "are available", string(v.Pair) + " is halted"
	case !n.IsConclusive(v):
		return "are available", "not all prices compared yet"
	case missesSignatures(v):
		return "signed " + string(v.Pair), asOf
	}
	return "agree on " + string(v.Pair), asOf
}

// withDetails appends the details that aren't empty.
func withDetails(text string, details []string) string {
	details = slices.DeleteFunc(details, func(detail string) bool { return detail == "" })
	return text + " (" + strings.Join(details, "; ") + ")"
}

func (n *Network) describeExclusions(excluded []exclusion) string {
	var texts []string
	for _, e := range excluded {
		texts = append(texts, n.Names.Label(e.member.Address)+" "+e.reason)
	}
	return Named(texts, ", ")
}

func (n *Network) hubNames() (names []string) {
	for _, p := range n.Problems {
		if p.Kind == Hub {
			names = append(names, n.Names.Label(p.Members[0]))
		}
	}
	return names
}

// explain describes why a pair is getting no price, or returns "" if that isn't known.
func (n *Network) explain(pair price.Pair) string {
	if margin := n.ForPair(pair).Margin; margin != nil && margin.Failures < 0 {
		return margin.Text
	}
	return ""
}
