package margin

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// standing is what a member contributes to one pair's safety margin.
type standing int

const (
	faulty     standing = iota // it isn't helping the pair to its quorum
	doubtful                   // it is helping, but may not take part in each coming round
	dependable                 // it counts toward the margin
)

// scope is the period that a margin describes.
type scope int

const (
	comingRounds scope = iota
	thisRound
)

// standingOf decides whether a member counts toward a pair's safety margin, and gives the reason if it doesn't. The
// verdict is the evidence about one round, and Member.Doubt is the evidence about the coming ones.
func standingOf(m *members.Member, v *agreement.Verdict, s scope) (_ standing, reason string) {
	priceFault := v.Fault(v.Of(m.Address))
	switch {
	case !m.Online():
		return faulty, "is offline"
	case priceFault != "":
		return faulty, priceFault
	case missesSignatures(v) && !hasSigned(m, v):
		return faulty, "sent no signature"
	case s == comingRounds && m.Doubt != "":
		return doubtful, m.Doubt
	}
	return dependable, ""
}

// missesSignatures reports whether a quorum agreed on the price, but too few members signed it.
func missesSignatures(v *agreement.Verdict) bool {
	return v.Final && !v.Settled() && v.Agreeing >= v.Quorum && len(v.Signers) < v.Quorum
}

func hasSigned(m *members.Member, v *agreement.Verdict) bool {
	return slices.ContainsFunc(v.Signers, func(s consensus.Signed) bool { return s.Signer == m.Address })
}

// doubtIntermittent doubts each member that keeps failing and recovering, because its latest round then says little
// about the next. After an occasional outage or a restart, one good round is enough.
//
// All other doubts come from package members. This one is added afterward, because it needs every pair's verdicts.
func doubtIntermittent(n *members.Network, suspects [][]*agreement.Verdict) {
	for i := range n.Members {
		m := &n.Members[i]
		for _, verdicts := range suspects {
			recent := verdicts[:min(len(verdicts), intermittentRounds)]
			if m.Doubt == "" && countOutages(m, recent) >= persistentRounds {
				m.Doubt = "keeps dropping out of " + string(verdicts[0].Pair)
			}
		}
	}
}

// countOutages counts the runs of consecutive rounds in which a member didn't agree, since it last started.
func countOutages(m *members.Member, verdicts []*agreement.Verdict) (outages int) {
	inOutage := false
	for _, v := range verdicts {
		vote := v.Of(m.Address)
		failed := vote.IsMissing() || vote.Stance == agreement.Outlier
		if failed && !inOutage && v.Round.Start().After(m.Started.Time) {
			outages++
		}
		inOutage = failed
	}
	return outages
}
