package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// A price in the last round shows what a member did. This file looks for reasons why it may not take part in the coming
// rounds, and so doesn't count toward the safety margin.

// signingSettings decide which messages a node sends and accepts. The tolerances aren't listed, because whether they
// matter depends on the prices: see doubtAboutPrice.
var signingSettings = []string{"GP_SIGNERS", "GP_MINIMUMSIGNERCOUNT", "GP_PAIRS", "GP_FETCHPRICEINTERVAL", "GP_CLOCKSKEW"}

// Outlook is what the status heartbeats say about the coming rounds. The zero Outlook has no reason for doubt.
type Outlook struct {
	// Doubts says why a member may not take part in each coming round, as in "is running twice". A member has no entry
	// if there is evidence that it will.
	Doubts map[signing.Address]string
	// Mismatched is the number of members that are in doubt because of their roster or settings.
	Mismatched int

	narrowest  uint64 // the lowest agreement limit of a member that is beyond doubt, in ppm; 0 if none is known
	changeCost int    // how many spare members an imminent roster change takes away
}

func (f *finder) findOutlook(suspects [][]*agreement.Verdict) Outlook {
	n, o := &f.Network, Outlook{Doubts: map[signing.Address]string{}}
	for i := range n.Members {
		m := &n.Members[i]
		if doubt := cmp.Or(f.doubtAbout(m), f.doubtAboutPeers(m), doubtAboutRecord(m, suspects)); doubt != "" {
			o.Doubts[m.Address] = doubt
		} else if m.AgreementLimit > 0 {
			o.narrowest = o.narrow(m.AgreementLimit)
		}
		if m.Alive && doubtAboutSetup(m) != "" {
			o.Mismatched++
		}
	}
	if next := n.Roster.Next; next != nil && !next.Round.After(n.Time.Add(membership.Horizon)) {
		lost := f.countDependable(n.Members, next.Leaving) - f.countDependable(n.Joining, next.Joining)
		o.changeCost = max(0, next.Quorum-n.Roster.Quorum+lost)
	}
	return o
}

// narrow lowers an agreement limit to one that every member accepts. Their limits differ while one is being changed.
func (o *Outlook) narrow(limit uint64) uint64 { return min(limit, cmp.Or(o.narrowest, limit)) }

// countDependable counts the members in list that have one of the addresses, and are beyond doubt.
func (f *finder) countDependable(list []members.Member, addresses []signing.Address) (count int) {
	for i := range list {
		if slices.Contains(addresses, list[i].Address) && f.doubtAbout(&list[i]) == "" {
			count++
		}
	}
	return count
}

// doubtAbout returns the first doubt that applies to a current or future member, or "". The member must be running
// exactly once, find itself able to sign, and have the same clock, roster and settings as this node.
func (f *finder) doubtAbout(m *members.Member) string {
	switch {
	case f.has(DuplicateKey, m.Address):
		return "is running twice"
	case f.has(WrongClock, m.Address):
		return "has a wrong clock"
	case !m.Alive || m.LastHeard.IsZero():
		return "has sent no recent status heartbeat"
	case m.State() == members.JustDisconnected:
		return "has just disconnected"
	case m.LostConnection:
		return "has only just reconnected"
	case m.BlockedBy != "":
		return "hasn't passed its " + m.BlockedBy + " check"
	}
	return doubtAboutSetup(m)
}

// doubtAboutSetup looks for a roster or setting that may keep a member from signing with this node.
func doubtAboutSetup(m *members.Member) string {
	isHarmless := func(name string) bool { return !slices.Contains(signingSettings, name) }
	switch settings := slices.DeleteFunc(slices.Clone(m.OtherSettings), isHarmless); {
	case m.OtherRoster:
		return "has a different roster"
	case len(settings) > 0:
		return "has a different " + strings.Join(settings, " and ")
	}
	return ""
}

// doubtAboutPeers doubts a member if all of its peers are running twice. Two copies disrupt each other's connections, so
// they lose some of the messages that they should forward.
func (f *finder) doubtAboutPeers(m *members.Member) string {
	runsOnce := func(peer int) bool { return !f.has(DuplicateKey, f.Network.Members[peer].Address) }
	if len(m.ConnectedTo) == 0 || slices.ContainsFunc(m.ConnectedTo, runsOnce) {
		return ""
	}
	return "depends on a peer that is running twice"
}

// doubtAboutRecord doubts a member that keeps failing and recovering, because its latest round then says little about the
// next. After an occasional outage or a restart, one good round is enough.
func doubtAboutRecord(m *members.Member, suspects [][]*agreement.Verdict) string {
	for _, verdicts := range suspects {
		if countOutages(m, verdicts[:min(len(verdicts), intermittentRounds)]) >= persistentRounds {
			return "keeps dropping out of " + string(verdicts[0].Pair)
		}
	}
	return ""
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

// possibleMedians returns the prices that can become a pair's median if up to spare members fail, lowest first.
func possibleMedians(v *agreement.Verdict, spare int) []price.Price {
	if spare <= 0 || v.Priced < v.Quorum {
		return nil
	}
	prices := v.Prices()
	lowest := max(0, len(prices)-spare-1) / 2 // the median if the members with the highest prices fail
	return prices[lowest:min(lowest+spare+1, len(prices))]
}

// doubtAboutPrice doubts a member if a failure could move the median away from it. For example, 99.1, 100, 100.9 and
// 100.9 are all within 1% of their median. If the member at 100 fails, the median becomes 100.9, which is too far from 99.1.
func (o *Outlook) doubtAboutPrice(m *members.Member, v *agreement.Verdict, medians []price.Price) string {
	observed, limit := v.Of(m.Address).Price, o.narrow(v.Limit)
	if len(medians) == 0 || observed.IsZero() ||
		medians[0].Within(observed, limit) && medians[len(medians)-1].Within(observed, limit) {
		return ""
	}
	return fmt.Sprintf("may not stay within %s of the median after a failure", global.Percent(limit, -1))
}
