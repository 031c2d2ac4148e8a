package dashboard

import (
	"cmp"
	"math"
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
}

// attempt is the table of observations and signatures for one attempt.
type attempt struct {
	Number    uint64
	Start     time.Time
	Observers []observer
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

// IsFaulty reports whether the node failed to support the round's price.
func (o observer) IsFaulty() bool { return o.Far || o.Absent || o.Node.OfflineStatus != "" }

// roundTables builds the tables of observations for one pair.
type roundTables struct {
	pair    price.Pair
	format  priceFormat
	network *members.Network
}

func (t roundTables) list(rounds []history.Round) []round {
	shown := make([]round, len(rounds))
	for i := range shown {
		shown[i] = t.round(&rounds[i])
	}
	return shown
}

func (t roundTables) round(r *history.Round) round {
	result := priceOf(r, t.pair)
	attempts := make([]attempt, len(r.Attempts))
	for i := range r.Attempts {
		attempts[i] = t.attempt(&r.Attempts[i], result.Price)
	}
	var sources *history.PairSources
	if i := slices.IndexFunc(r.Sources, func(s history.PairSources) bool { return s.Pair == t.pair }); i >= 0 {
		sources = &r.Sources[i]
	}
	return round{Price: result, Format: t.format, Start: r.RoundTime.Time, Attempts: attempts, Sources: sources}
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
	index := map[signing.Address]int{}
	ensureRow := func(address signing.Address) *observer {
		i, known := index[address]
		if !known {
			i = len(rows)
			index[address] = i
			rows = append(rows, observer{Node: nodeOf(t.network, address)})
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
	slices.SortStableFunc(rows, func(a, b observer) int { return cmp.Compare(a.rank(), b.rank()) })
	return attempt{Number: a.Number, Start: a.Start.Time, Observers: rows}
}

// rank is the sort key for an attempt's table: the proposer, then signers in order of arrival, then the rest.
func (o observer) rank() int64 {
	switch {
	case o.Proposed:
		return -1
	case o.Signed && o.After != nil:
		return *o.After
	case o.Signed:
		return math.MaxInt64 - 1
	}
	return math.MaxInt64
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
