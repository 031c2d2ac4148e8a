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
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// shownRounds is the length of the "Recent rounds" list.
const shownRounds = 10

// round is one entry in the "Recent rounds" list, limited to the selected pair.
type round struct {
	history.Price
	Format   priceFormat
	Start    time.Time
	Attempts []attempt
	Sources  *history.PairSources // responses from this node's sources; nil if unknown
	Flagged  []observer           // the members that have a Flag in any attempt

	// A run of identical rounds is collapsed into its newest one.
	IsRepeat bool      // the round is in a run, but isn't its newest
	Repeats  int       // of a run's newest round: how many others the run has
	Since    time.Time // of a run's newest round: the start of the oldest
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
	Deviation string // from the round's median, in percent
	Far       bool   // the deviation exceeds GP_MAXDEVIATION
	Absent    bool   // the node should have sent a price, but didn't
	Proposed  bool
	Signed    bool
	After     *int64 // signature arrival, in milliseconds since the attempt started; nil if unknown
}

// Flag returns a short word for what is wrong with the observation, or "" if nothing is.
func (o observer) Flag() string {
	switch {
	case o.Far:
		return "outlier"
	case o.Absent:
		return "no price"
	}
	return ""
}

// IsFaulty reports whether the node failed to support the round's price.
func (o observer) IsFaulty() bool { return o.Flag() != "" || o.Node.OfflineStatus != "" }

// roundTables builds the tables of observations for one pair.
type roundTables struct {
	pair    price.Pair
	format  priceFormat
	network *members.Network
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
		newest.Repeats, newest.Since = newest.Repeats+1, r.Start
	}
	return shown
}

// traits returns what the rounds of a run have in common: the outcome, the participants and their faults. Who
// signed isn't among them, because that differs between any two healthy rounds.
func (t roundTables) traits(r *round) map[string]bool {
	// Only a signed price has observers, and it doesn't matter whether it is stored yet.
	traits := map[string]bool{fmt.Sprint(r.State == history.Open, r.Reason, r.Observers): true}
	takeTurns := len(t.network.Members) > consensus.MaxSigners
	for _, a := range r.Attempts {
		for _, o := range a.Observers {
			if o.Flag() != "" || o.Price != "" && !takeTurns {
				traits[o.Node.Address.String()+o.Flag()] = true
			}
		}
	}
	return traits
}

func (t roundTables) round(r *history.Round) round {
	result := priceOf(r, t.pair)
	attempts := make([]attempt, len(r.Attempts))
	var flagged []observer
	for i := range r.Attempts {
		attempts[i] = t.attempt(&r.Attempts[i], result.Price)
		flagged = append(flagged, attempts[i].Observers...)
	}
	flagged = slices.DeleteFunc(flagged, func(o observer) bool { return o.Flag() == "" })
	slices.SortStableFunc(flagged, func(a, b observer) int { return compareNodes(a.Node, b.Node) })
	flagged = slices.CompactFunc(flagged, func(a, b observer) bool { return a.Node == b.Node })
	shown := round{Price: result, Format: t.format, Start: r.RoundTime.Time, Attempts: attempts, Flagged: flagged}
	if i := slices.IndexFunc(r.Sources, func(s history.PairSources) bool { return s.Pair == t.pair }); i >= 0 {
		shown.Sources = &r.Sources[i]
	}
	return shown
}

// priceOf returns a round's result for a pair, or an open result if the round does not list the pair.
func priceOf(r *history.Round, pair price.Pair) history.Price {
	if i := slices.IndexFunc(r.Prices, func(p history.Price) bool { return p.Pair == pair }); i >= 0 {
		return r.Prices[i]
	}
	return history.Price{State: history.Open}
}

func (t roundTables) attempt(a *history.Attempt, median *price.Price) attempt {
	var rows []observer
	ensureRow := func(address signing.Address) *observer {
		i := slices.IndexFunc(rows, func(o observer) bool { return o.Node.Address == address })
		if i < 0 {
			i, rows = len(rows), append(rows, observer{Node: nodeOf(t.network, address)})
		}
		return &rows[i]
	}
	for _, o := range a.Observations {
		row := ensureRow(o.Observer)
		for _, p := range o.Prices {
			if p.Pair == t.pair {
				row.Price = t.format.Price(p.Price)
				row.Exact = t.format.Exact(p.Price)
				row.Far = p.Far
				row.Deviation = formatDeviation(p.Price, median, 4)
			}
		}
	}
	// Show the proposal with the most signatures. If the attempt has a certificate, that is the one.
	if len(a.Proposals) > 0 {
		p := slices.MaxFunc(a.Proposals, func(a, b history.Proposal) int {
			return cmp.Compare(len(a.Signatures), len(b.Signatures))
		})
		proposer := ensureRow(p.Proposer)
		proposer.Proposed = true
		for _, s := range p.Signatures {
			row := ensureRow(s.Signer)
			row.Signed = true
			row.After = s.After
		}
	}
	if len(t.network.Members) <= consensus.MaxSigners { // in larger networks, only some members observe
		for i := range t.network.Members {
			if m := &t.network.Members[i]; !m.Alive {
				ensureRow(m.Address)
			}
		}
	}
	slices.SortFunc(rows, func(a, b observer) int { return compareNodes(a.Node, b.Node) })
	certified := median != nil && slices.ContainsFunc(a.Proposals, func(p history.Proposal) bool { return p.Certified })
	return attempt{Number: a.Number, Start: a.Start.Time, Observers: rows, Certified: certified}
}

// formatDeviation formats the signed percentage by which observed differs from median. It returns "" if
// median is nil.
func formatDeviation(observed price.Price, median *price.Price, decimals int) string {
	switch {
	case median == nil:
		return ""
	case observed == *median:
		return "0%"
	case observed.Compare(*median) < 0:
		return "−" + global.Percent(median.Parts(observed, *median), decimals)
	}
	return "+" + global.Percent(median.Parts(*median, observed), decimals)
}
