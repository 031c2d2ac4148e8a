package dashboard

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// shownRounds is the length of the "Recent rounds" list.
const shownRounds = 10

// unseen is the state of a round that has no price and that the node didn't witness. Only certificates survive a
// restart, so the node can't tell a halt or an unchanged price from an outage.
const unseen history.State = "unseen"

// round is what happened to one pair in one round.
type round struct {
	history.Price
	Format   priceFormat
	Start    time.Time
	Attempts []attempt
	Sources  *sources.PairSources // responses from this node's sources; nil if unknown
	Flagged  []observer           // the members that have a Flag in any attempt
	Capped   bool

	// A run of identical rounds is collapsed into its newest one.
	IsRepeat bool // the round is in a run, but isn't its newest
	Repeats  int  // of a run's newest round: how many others the run has
}

// Outcome returns the word for the round's state.
func (r round) Outcome() string {
	switch r.State {
	case history.Stored, history.Certified:
		return "signed"
	case history.Open:
		return "in progress"
	case history.Quiet:
		return "unchanged"
	case history.Missing:
		return "no price"
	case unseen:
		return "no data"
	default:
		return string(r.State)
	}
}

// attempt is the table of observations and signatures for one attempt.
type attempt struct {
	Number    uint64
	Start     time.Time
	Observers []observer
	Certified bool // a quorum signed, and the pair has a price
}

// observer is one node's row in an attempt's table.
type observer struct {
	Node      node
	Price     string // empty if no observation of the pair was received from the node
	Exact     string // full precision, if Price is rounded
	Deviation string // from the median, in percent
	Far       bool   // the deviation exceeds GP_MAXDEVIATION
	Flag      string // a short word for what is wrong with the observation, if anything
	Proposed  bool
	Signed    bool
	After     *int64 // signature arrival, in milliseconds since the attempt started; nil if unknown
}

// disputed flags every member in a tie, so a round's summary doesn't list them.
const disputed = "disputed"

// observer formats a member's vote, with the given number of decimals for its deviation.
func (t roundTables) observer(v *agreement.Verdict, member signing.Address, decimals int) observer {
	vote := v.Of(member)
	row := observer{Node: nodeOf(t.network, member), Far: vote.IsOutlier()}
	if !vote.Price.IsZero() {
		row.Price, row.Exact = t.format.Price(vote.Price), t.format.Exact(vote.Price)
	}
	if ppm := v.Deviation(vote); ppm != nil {
		row.Deviation = formatDeviation(*ppm, decimals)
	}
	switch {
	case row.Far:
		row.Flag = "outlier"
	case vote.IsMissing():
		row.Flag = "no price"
	case vote.Stance == agreement.Disputed && v.IsTie():
		row.Flag = disputed
	}
	return row
}

// IsFaulty reports whether the node was an outlier, or failed to support the round's price.
func (o observer) IsFaulty() bool { return o.Flag != "" || o.Node.OfflineStatus != "" }

// roundTables builds the tables of observations for one pair.
type roundTables struct {
	pair    price.Pair
	format  priceFormat
	network *health.Network
	limit   price.Cap
}

// withMissed returns the newest shownRounds rounds, including those that the node has missed since it started. Before
// that, rounds may have been longer, or had no price that was due.
func (t roundTables) withMissed(rounds []history.Round, policy *consensus.Policy) (all []history.Round) {
	for len(rounds) > 0 && len(all) < shownRounds {
		if n := len(all); n > 0 && all[n-1].RoundTime.Sub(rounds[0].RoundTime.Time) >= 2*policy.Interval && !t.predatesNode(&all[n-1]) {
			missed := policy.RoundAt(all[n-1].RoundTime.Add(-time.Second))
			result := history.Price{Pair: t.pair, State: history.Missing, Reason: "this node missed the round, and knows no price from it"}
			all = append(all, history.Round{Round: missed, RoundTime: consensus.Time{Time: missed.Start()}, Prices: []history.Price{result}})
		} else {
			all, rounds = append(all, rounds[0]), rounds[1:]
		}
	}
	return all
}

// list builds the rounds, newest first, and marks the runs among them.
func (t roundTables) list(rounds []history.Round) []round {
	shown := make([]round, len(rounds))
	var newest *round
	for i := range shown {
		r := &shown[i]
		*r = t.round(&rounds[i])
		if newest == nil || !maps.Equal(t.traits(newest), t.traits(r)) {
			newest = r
			continue
		}
		r.IsRepeat = true
		newest.Repeats++
	}
	return shown
}

// traits returns what the rounds of a run have in common: the outcome, the participants and their faults. Who
// signed isn't among them, because that differs between any two healthy rounds.
func (t roundTables) traits(r *round) map[string]bool {
	// Only a signed price has observers, and it doesn't matter whether it is stored yet.
	traits := map[string]bool{fmt.Sprint(r.Outcome(), r.Reason, r.Observers, r.Capped): true}
	takeTurns := len(t.network.Members) > consensus.MaxSigners
	for _, a := range r.Attempts {
		for _, o := range a.Observers {
			if o.Flag != "" || o.Price != "" && !takeTurns {
				traits[o.Node.Address.String()+o.Flag] = true
			}
		}
	}
	return traits
}

func (t roundTables) round(r *history.Round) round {
	result := priceOf(r, t.pair)
	if result.State == history.Missing && t.predatesNode(r) {
		result.State, result.Reason = unseen, "before this node started; no signed price is known"
		return round{Price: result, Start: r.RoundTime.Time}
	}
	attempts := make([]attempt, len(r.Attempts))
	var flagged []observer
	for i := range r.Attempts {
		attempts[i] = t.attempt(&r.Attempts[i])
		flagged = append(flagged, attempts[i].Observers...)
	}
	flagged = slices.DeleteFunc(flagged, func(o observer) bool { return o.Flag == "" || o.Flag == disputed })
	slices.SortStableFunc(flagged, func(a, b observer) int { return compareNodes(a.Node, b.Node) })
	flagged = slices.CompactFunc(flagged, func(a, b observer) bool { return a.Node == b.Node })
	shown := round{Price: result, Format: t.format, Start: r.RoundTime.Time, Sources: t.sources(r), Attempts: attempts, Flagged: flagged}
	shown.Capped = result.Price != nil && t.limit.IsReachedBy(*result.Price, shown.Start)
	return shown
}

// predatesNode reports whether a round began before this node started, and the node took no part in it.
func (t roundTables) predatesNode(r *history.Round) bool {
	return t.sources(r) == nil && slices.ContainsFunc(t.network.Members, func(m members.Member) bool {
		return m.Address == t.network.Self && r.RoundTime.Before(m.Started.Time)
	})
}

// sources returns the responses from this node's sources in a round, or nil.
func (t roundTables) sources(r *history.Round) *sources.PairSources {
	if i := slices.IndexFunc(r.Sources, func(s sources.PairSources) bool { return s.Pair == t.pair }); i >= 0 {
		return &r.Sources[i]
	}
	return nil
}

// priceOf returns a round's result for a pair, or an open result if the round does not list the pair.
func priceOf(r *history.Round, pair price.Pair) history.Price {
	if i := slices.IndexFunc(r.Prices, func(p history.Price) bool { return p.Pair == pair }); i >= 0 {
		return r.Prices[i]
	}
	return history.Price{Pair: pair, State: history.Open}
}

func (t roundTables) attempt(a *history.Attempt) attempt {
	v := cmp.Or(agreement.Find(a.Verdicts, t.pair), agreement.Empty())
	// Show the proposal with the most signatures. If the attempt has a certificate, that is the one.
	var best history.Proposal
	for _, p := range a.Proposals {
		if len(p.Signatures) > len(best.Signatures) {
			best = p
		}
	}
	rows := make([]observer, v.Voters())
	for i, vote := range v.Votes() {
		rows[i] = t.observer(v, vote.Member, 4)
		rows[i].Node.OfflineStatus = "" // who is offline today says nothing about a past round
		rows[i].Proposed = vote.Member == best.Proposer
		if k := slices.IndexFunc(best.Signatures, func(s history.Signature) bool { return s.Signer == vote.Member }); k >= 0 {
			rows[i].Signed, rows[i].After = true, best.Signatures[k].After
		}
	}
	slices.SortFunc(rows, func(a, b observer) int { return compareNodes(a.Node, b.Node) })
	return attempt{Number: a.Number, Start: a.Start.Time, Observers: rows, Certified: v.Signed}
}

// formatDeviation formats a deviation in ppm as a signed percentage.
func formatDeviation(ppm int64, decimals int) string {
	switch {
	case ppm == 0:
		return "0%"
	case ppm < 0:
		return "−" + global.Percent(-ppm, decimals)
	}
	return "+" + global.Percent(ppm, decimals)
}

// Badge returns the word beside a member's name. A member that has only just disconnected keeps its flag, because
// the safety margin and the API still judge it by its price.
func (o observer) Badge() string {
	if o.Node.OfflineStatus == "" || o.Node.OfflineStatus == disconnected && o.Flag != "" {
		return o.Flag
	}
	return o.Node.OfflineStatus
}
