// Package margin combines the recent verdicts with who is online now. The results are the safety margin, which is
// how many more members can fail before prices stop being signed, and each member's record.
package margin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/agreement"
	"github.com/gossip-price/gossip-price/node/members"
)

// ForPair returns a copy of n whose verdicts, margin and participation cover only one pair.
func ForPair(n *members.Network, pair price.Pair) *members.Network {
	only := *n
	only.Members, only.Verdicts = slices.Clone(n.Members), nil
	for _, round := range n.Verdicts {
		if v := agreement.Find(round, pair); v != nil {
			only.Verdicts = append(only.Verdicts, []agreement.Verdict{*v})
		}
	}
	Summarize(&only)
	return &only
}

// Explain describes why a pair is getting no price, or returns "" if that isn't known.
func Explain(n *members.Network, pair price.Pair) string {
	if margin := ForPair(n, pair).Margin; margin.Failures < 0 {
		return margin.Text
	}
	return ""
}

// Summarize derives n.Margin and each member's participation from n.Verdicts.
func Summarize(n *members.Network) {
	current := Current(n)
	n.Margin = Weakest(n, current)
	addParticipation(n, current)
}

// Current returns each pair's latest conclusive verdict. If that one has no quorum, or there is none, a newer
// settled verdict is used instead, so that waiting for one member's observation doesn't look like an outage.
func Current(n *members.Network) (current []*agreement.Verdict) {
	if len(n.Verdicts) == 0 {
		return nil
	}
	for pair := range n.Verdicts[0] {
		var best *agreement.Verdict
		for _, round := range slices.Backward(n.Verdicts) {
			v := &round[pair]
			isConclusive := IsConclusive(n, v)
			if best == nil || isConclusive && v.Settled() || !best.Settled() && (isConclusive || v.Settled()) {
				best = v
			}
			if isConclusive {
				break
			}
		}
		current = append(current, best)
	}
	return current
}

// IsConclusive reports whether a verdict is final, or is settled and waits only for members that are offline.
func IsConclusive(n *members.Network, v *agreement.Verdict) bool {
	return v.Final || v.Settled() && !slices.ContainsFunc(n.Members, func(m members.Member) bool {
		return m.Online() && v.Of(m.Address).Stance == agreement.Pending
	})
}

// Weakest returns the lowest safety margin of the verdicts, or nil if there are none. Halted pairs count only if all
// pairs are halted.
func Weakest(n *members.Network, verdicts []*agreement.Verdict) (weakest *members.Margin) {
	if active := slices.DeleteFunc(slices.Clone(verdicts), func(v *agreement.Verdict) bool { return v.Halted }); len(active) > 0 {
		verdicts = active
	}
	if len(verdicts) == 0 {
		return nil
	}
	worst, count, lowest := verdicts[0], 0, 0
	others := 0 // further pairs with the same margin
	for i, v := range verdicts {
		if i == 0 || !isAlike(v, verdicts[i-1]) {
			count, _ = countMembers(n, v, ignore)
		}
		if i == 0 || count < lowest {
			worst, lowest, others = v, count, 0
		} else if count == lowest {
			others++
		}
	}
	weakest = new(assess(n, worst))
	if others > 0 && weakest.Excluded > 0 {
		weakest.Text += ", and the margin is the same for " + global.Plural(others, "other pair")
	}
	return weakest
}

// isAlike reports whether two pairs fared the same. Most do, so skipping them saves most of the work.
func isAlike(a, b *agreement.Verdict) bool {
	isUnanimous := a.IsUnanimous() && b.IsUnanimous()
	return a.Attempt == b.Attempt && a.Settled() && b.Settled() && (isUnanimous || !a.IsLoose() && a.HasSameStances(b))
}

// excluder is told about a member that doesn't count toward a quorum.
type excluder func(m *members.Member, fault string)

func ignore(*members.Member, string) {}

// countMembers returns how many members count toward a pair's quorum, and out of how many. While the members differ in
// GP_QUORUMTOLERANCE, a quorum can form at any of their values, so the best one decides. A node sees no agreement
// beyond its own value, and may then count too few.
func countMembers(n *members.Network, v *agreement.Verdict, exclude excluder) (count, total int) {
	if !v.IsLoose() {
		return countWithin(n, v, 0, exclude)
	}
	var tolerances []uint64
	for i := range n.Members {
		tolerances = append(tolerances, n.Members[i].QuorumTolerance)
	}
	slices.Sort(tolerances)
	best, most := uint64(0), 0
	for _, tolerance := range slices.Compact(tolerances) {
		if within, _ := countWithin(n, v, tolerance, ignore); within > most {
			best, most = tolerance, within
		}
	}
	return countWithin(n, v, best, exclude)
}

// countWithin counts the members that are online, that v has nothing against, and that both allow a quorum tolerance
// and need no wider one. exclude is called for each of the others.
func countWithin(n *members.Network, v *agreement.Verdict, tolerance uint64, exclude excluder) (count, total int) {
	mayBeUnasked := (v.Open || len(n.Members) > consensus.MaxSigners) && IsConclusive(n, v) && !v.Halted
	for i := range n.Members {
		m := &n.Members[i]
		vote := v.Of(m.Address)
		// In a small roster, a member that wasn't asked has joined since, and will observe from now on.
		if vote.Stance == agreement.NotAsked && mayBeUnasked {
			continue
		}
		total++
		hasSigned := func(s consensus.Signed) bool { return s.Signer == m.Address }
		fault := v.Fault(vote)
		switch {
		case !m.Online():
			fault = "is offline"
		case vote.Stance == agreement.Tolerated && !v.Median.Within(vote.Price, tolerance):
			fault = v.DescribeDeviation(vote) + " (beyond some members' GP_QUORUMTOLERANCE)"
		case fault == "" && m.QuorumTolerance < tolerance:
			fault = "has a narrower GP_QUORUMTOLERANCE"
		case fault == "" && missesSignatures(v) && !slices.ContainsFunc(v.Signers, hasSigned):
			fault = "sent no signature"
		}
		if fault == "" {
			count++
		} else {
			exclude(m, fault)
		}
	}
	if v.IsTie() {
		count = min(count, v.Agreeing)
	}
	return min(count, consensus.MaxSigners), min(total, consensus.MaxSigners)
}

// missesSignatures reports whether a quorum agreed on the price, but too few members signed it.
func missesSignatures(v *agreement.Verdict) bool {
	return v.Final && !v.Settled() && v.Agreeing >= v.Quorum && len(v.Signers) < v.Quorum
}

// assess returns one pair's safety margin, with a description.
func assess(n *members.Network, v *agreement.Verdict) members.Margin {
	quorum := n.Roster.Quorum
	isConclusive := IsConclusive(n, v) && !v.Halted
	verb, basis := "agree on "+string(v.Pair), "as of round "+input.FormatClock(v.Round.Start())
	switch {
	case v.Halted:
		verb, basis = "are available", string(v.Pair)+" is halted"
	case !isConclusive:
		verb, basis = "are available", "not all prices compared yet"
	case missesSignatures(v):
		verb = "signed " + string(v.Pair)
	}

	var causes, details []string
	count, total := countMembers(n, v, func(m *members.Member, fault string) {
		causes = append(causes, n.Names.Label(m.Address)+" "+fault)
	})
	if v.IsTie() {
		details = []string{v.DescribeTie(n.Names)}
	}
	text := fmt.Sprintf("only %d of the required %d members %s", count, quorum, verb)
	if count >= quorum {
		text = "the network can tolerate " + global.Plural(count-quorum, "more failure")
		details = append(details, fmt.Sprintf("%d %s, %d required, %s", count, verb, quorum, basis))
	}
	if len(causes) > 0 {
		details = append(details, health.Named(causes, ", "))
	}
	if count < quorum && isConclusive {
		details = append(details, basis)
	}
	if len(details) > 0 {
		text += " (" + strings.Join(details, "; ") + ")"
	}
	return members.Margin{Failures: count - quorum, Text: text, Pair: v.Pair, Excluded: total - count}
}
