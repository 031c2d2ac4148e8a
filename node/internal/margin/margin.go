// Package margin judges each member by the observations that this node received from it, and derives the
// safety margin: how many more members can fail before prices stop being signed.
package margin

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
)

const (
	maxRounds = 16 // the window for members.Participation
	// A fault is persistent if it shows in persistentRounds of the last recentRounds. They need not be
	// consecutive, so an intermittent fault is reported too.
	persistentRounds = 3
	recentRounds     = 6
	// connectTime is how long a node needs to connect to its peers after it starts.
	connectTime = 3 * time.Second
)

// Tracker records the outcome of recent rounds. It is safe for concurrent use.
type Tracker struct {
	policy consensus.Policy
	signed func() map[price.Pair]consensus.Round

	mu      sync.Mutex                    // guards the fields below
	began   time.Time                     // when the node started
	offline map[signing.Address]time.Time // when each current member was last seen to be offline
	last    *attempt                      // the latest attempt that ended, or nil
	agreed  *attempt                      // the attempt behind the last entry of rounds, or nil
	rounds  []round                       // the latest rounds in which a quorum agreed, oldest first; at most maxRounds
}

// New returns a Tracker for a node that started at began. signed returns each pair's latest round that
// got a price or needed none.
func New(policy consensus.Policy, began time.Time, signed func() map[price.Pair]consensus.Round) *Tracker {
	return &Tracker{policy: policy, began: began, signed: signed}
}

// Ended records a finished attempt. Each round is judged by its first attempt in which a quorum agreed.
func (t *Tracker) Ended(state consensus.AttemptState) {
	a := judge(&t.policy, state)
	t.mu.Lock()
	defer t.mu.Unlock()
	start, end, _ := t.policy.Times(a.Attempt)
	if end.Before(t.began) { // the clock was set back
		t.began = start
	}
	// Observations that the node may have missed at startup say nothing about their senders. Members that have
	// finished its first round don't observe again.
	isFinished := a.Round <= t.policy.RoundAt(t.began) && (a.hasQuorum || len(a.Quiet) > 0)
	if isFinished || start.Before(t.began.Add(connectTime)) {
		return
	}
	t.last = a
	if a.hasQuorum && (t.agreed == nil || t.agreed.Round != a.Round) {
		t.agreed = a
		t.rounds = append(t.rounds[max(0, len(t.rounds)-maxRounds+1):], round{a.Round, a.results})
	}
}

// Describe adds the safety margin, each member's participation and any persistent faults to n.
func (t *Tracker) Describe(n *members.Network) {
	lastRounds := t.signed()
	var signed consensus.Round
	for _, round := range lastRounds {
		signed = max(signed, round)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	offline := make(map[signing.Address]time.Time, len(n.Members))
	for i := range n.Members {
		m := &n.Members[i]
		m.Participation = t.participation(m.Address)
		if last := t.offline[m.Address]; !last.After(n.Time.Time) { // the clock may have been set back
			offline[m.Address] = last
		}
		if !isOnline(m) { // members_heard reports that
			offline[m.Address] = n.Time.Time
		} else if m.Address != n.Self { // own_prices covers this node
			n.Problems = append(n.Problems, t.findProblems(m, n.Names.Label(m.Address))...)
		}
	}
	t.offline = offline
	slices.SortStableFunc(n.Problems, func(a, b members.Problem) int { return a.Since.Compare(b.Since.Time) })

	a, missed := t.agreed, t.lastFinished(n) > signed
	if missed || t.last != nil && t.last.Round > signed {
		a = t.latest(n)
	}
	if a == nil {
		n.Margin = new(t.assess(n, nil, "", false))
		return
	}
	pairs := slices.Clone(a.pairs)
	hasStopped := func(pair price.Pair) bool { return lastRounds[pair] < a.Round }
	if i := slices.IndexFunc(t.policy.Pairs, hasStopped); i >= 0 {
		pairs = append(pairs, t.policy.Pairs[i])
	}
	for _, pair := range pairs {
		if margin := t.assess(n, a, pair, missed); n.Margin == nil || margin.Failures < n.Margin.Failures {
			n.Margin = &margin
		}
	}
}

// Explain describes why a pair got no price in the latest attempt, or returns "" if that isn't known yet.
func (t *Tracker) Explain(n *members.Network, pair price.Pair) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if margin := t.assess(n, t.latest(n), pair, true); margin.Failures < 0 {
		return margin.Text
	}
	return ""
}

// lastFinished returns the latest round whose attempts have all been passed to Ended, or 0 if the node hasn't
// seen a whole round yet.
func (t *Tracker) lastFinished(n *members.Network) consensus.Round {
	round := t.policy.RoundAt(n.Time.Add(-t.policy.Interval - t.policy.ClockSkew - health.Period))
	if round.Start().Before(t.began.Add(connectTime)) {
		return 0
	}
	return round
}

// latest returns the latest attempt, or nil if none has ended yet. The engine doesn't report an attempt in
// which nobody observed, so latest returns an empty one if a whole round has passed since.
func (t *Tracker) latest(n *members.Network) *attempt {
	finished := t.lastFinished(n)
	if finished != 0 && (t.last == nil || t.last.Round < finished) {
		return judge(&t.policy, consensus.AttemptState{Attempt: consensus.Attempt{Round: finished}})
	}
	return t.last
}

func isOnline(m *members.Member) bool { return m.Alive || m.Connected }

// assess returns the safety margin of one pair, based on who is online now and on the observations in a,
// which may be nil. If missed is set and enough members agreed, it counts their signatures instead.
func (t *Tracker) assess(n *members.Network, a *attempt, pair price.Pair, missed bool) members.Margin {
	var counted []signing.Address
	var causes []string
	for i := range n.Members {
		m := &n.Members[i]
		switch {
		case a != nil && !a.expects(m.Address) && (t.policy.Open() || len(n.Members) > consensus.MaxSigners):
		case !isOnline(m):
			causes = append(causes, n.Names.Label(m.Address)+" is offline")
		default:
			counted = append(counted, m.Address)
		}
	}
	exclude := func(faultOf func(signing.Address) string) {
		counted = slices.DeleteFunc(counted, func(member signing.Address) bool {
			fault := faultOf(member)
			if fault != "" {
				causes = append(causes, n.Names.Label(member)+" "+fault)
			}
			return fault != ""
		})
	}
	verb, basis := "are online", "prices not compared yet"
	if a != nil {
		verb, basis = "agree on "+string(pair), "as of round "+input.FormatClock(a.Round.Start())
		median := price.LowerMedian(a.prices(pair))
		exclude(func(member signing.Address) string { return a.priceFault(member, pair, median, t.policy.MaxDeviation) })
	}
	if a != nil && missed && len(counted) >= n.Roster.Quorum {
		verb = "signed " + string(pair)
		exclude(func(member signing.Address) string { return a.signatureFault(member, pair) })
	}
	return newMargin(min(len(counted), consensus.MaxSigners), n.Roster.Quorum, verb, basis, causes)
}

func newMargin(count, quorum int, verb, basis string, causes []string) members.Margin {
	var details []string
	text := fmt.Sprintf("only %d of the required %d members %s", count, quorum, verb)
	if count >= quorum {
		text = "the network can tolerate " + global.Plural(count-quorum, "more failure")
		details = append(details, fmt.Sprintf("%d %s, %d required, %s", count, verb, quorum, basis))
	}
	if len(causes) > 0 {
		details = append(details, health.Named(causes, ", "))
	}
	if len(details) > 0 {
		text += " (" + strings.Join(details, "; ") + ")"
	}
	return members.Margin{Failures: count - quorum, Text: text}
}

func (t *Tracker) participation(member signing.Address) *members.Participation {
	var p members.Participation
	for _, round := range t.rounds {
		r, isJudged := round.results[member]
		if !isJudged {
			continue
		}
		p.Rounds++
		p.Deviation, p.Pair = nil, r.pair
		if r.pair != "" {
			p.Observed++
			p.Deviation = &r.deviation
		}
		if r.isOutlier {
			p.Outliers++
		}
	}
	if p.Rounds == 0 {
		return nil
	}
	return &p
}

// findProblems reports a member that is online, but persistently disagrees or sends no price.
func (t *Tracker) findProblems(m *members.Member, label string) (problems []members.Problem) {
	recent := t.rounds[max(0, len(t.rounds)-recentRounds):]
	report := func(kind members.Kind, isBad func(round) bool, describe func(result) string) {
		bad := slices.DeleteFunc(slices.Clone(recent), func(r round) bool { return !isBad(r) })
		if len(bad) >= persistentRounds {
			text := describe(bad[len(bad)-1].results[m.Address])
			problems = append(problems, members.Problem{
				Kind:    kind,
				Members: []signing.Address{m.Address},
				Text:    fmt.Sprintf("%s %s in %d of the last %d rounds", label, text, len(bad), len(recent)),
				Since:   consensus.Time{Time: bad[0].number.Start()},
			})
		}
	}
	isOutlier := func(r round) bool { return r.results[m.Address].isOutlier }
	report(members.Outlier, isOutlier, func(r result) string {
		return fmt.Sprintf("is an outlier (%s %s)", r.pair, describeDeviation(r.deviation))
	})
	isAbsent := func(r round) bool {
		return r.results[m.Address].missing != "" && r.number.Start().After(t.offline[m.Address])
	}
	report(members.Absent, isAbsent, func(r result) string {
		return fmt.Sprintf("is online, but this node received no %s price from it", r.missing)
	})
	return problems
}
