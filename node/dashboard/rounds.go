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

// shownRounds is how many of the last rounds are listed.
const shownRounds = 10

// round is a round of the pair that is shown.
type round struct {
	history.Price
	Format   priceFormat
	Start    time.Time
	Attempts []attempt
	Sources  *history.PairSources // what this node's own sources answered; nil: not known
}

// attempt is who saw and signed what in an attempt.
type attempt struct {
	Number    uint64
	Start     time.Time
	Observers []observer
}

// observer is what one node did in an attempt.
type observer struct {
	Node     node
	Price    string // empty: its prices did not come here, or lack the pair
	Exact    string // all digits of Price, if it is rounded
	Off      string // how far the price is from the answer
	Far      bool   // too far
	Proposed bool
	Signed   bool
	After    *int64 // milliseconds from the attempt's start; nil: not known
}

// roundTables reduces rounds to one pair.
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
	answer := priceOf(r, t.pair)
	attempts := make([]attempt, len(r.Attempts))
	for i := range r.Attempts {
		attempts[i] = t.attempt(&r.Attempts[i], answer.Price)
	}
	var sources *history.PairSources
	if i := slices.IndexFunc(r.Sources, func(s history.PairSources) bool { return s.Pair == t.pair }); i >= 0 {
		sources = &r.Sources[i]
	}
	return round{Price: answer, Format: t.format, Start: r.RoundTime.Time, Attempts: attempts, Sources: sources}
}

// priceOf returns what a round has of a pair.
func priceOf(r *history.Round, pair price.Pair) history.Price {
	if i := slices.IndexFunc(r.Prices, func(p history.Price) bool { return p.Pair == pair }); i >= 0 {
		return r.Prices[i]
	}
	return history.Price{State: history.Open}
}

func (t roundTables) attempt(a *history.Attempt, answer *price.Price) attempt {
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
				row.Off = distance(p.Price, answer)
			}
		}
	}
	// The table shows the proposal with the most signatures. That is the certificate, if there is one.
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
	if len(t.network.Members) <= consensus.MaxSigners { // in a larger network, not all members observe
		for i := range t.network.Members {
			if m := &t.network.Members[i]; !m.Alive {
				ensureRow(m.Address)
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b observer) int { return cmp.Compare(a.rank(), b.rank()) })
	return attempt{Number: a.Number, Start: a.Start.Time, Observers: rows}
}

// rank orders the table of an attempt: the proposer, the signers as their signatures came, the others.
func (o *observer) rank() int64 {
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

// distance says how far a price is from the answer, if there is one.
func distance(seen price.Price, answer *price.Price) string {
	switch {
	case answer == nil:
		return ""
	case seen == *answer:
		return "0 %"
	case seen.Compare(*answer) < 0:
		return "−" + global.Percent(answer.Parts(seen, *answer), 4)
	}
	return "+" + global.Percent(answer.Parts(*answer, seen), 4)
}
