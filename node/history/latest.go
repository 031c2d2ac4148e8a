package history

import (
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Latest is the price of a pair at present: that of the newest round with a certificate.
type Latest struct {
	Pair      price.Pair     `json:"pair"`
	Price     price.Price    `json:"price"`
	RoundTime consensus.Time `json:"round_time"`
	Age       int64          `json:"age"`     // milliseconds since it was observed, by this node's clock
	Stale     bool           `json:"stale"`   // the round after it is over, and has no price though one was due
	Lowest    price.Price    `json:"lowest"`  // of the observations, as Highest; not signed
	Highest   price.Price    `json:"highest"` // not signed
	Spread    int64          `json:"spread"`  // highest less lowest, in millionths of the price
	Observers int            `json:"observers"`
	Signers   int            `json:"signers"`
	Stored    bool           `json:"stored"` // the row is known to be in the price store
	Next      consensus.Time `json:"next"`   // start of the next round
	Proof     consensus.Row  `json:"proof"`  // what 'gossip-price verify' checks
}

// Latest returns the price of a pair at present. ok is false if no round has one.
func (h *History) Latest(pair price.Pair, now time.Time) (latest Latest, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	round, found := h.newest[pair]
	if !found {
		return Latest{}, false
	}
	kept := h.rows[pair]
	if a := h.certified(round, pair); a != nil {
		kept = a.answer(h.policy.Network, pair)
	}
	latest = LatestOf(&h.policy, kept.row, now)
	latest.Stored = kept.stored
	if h.policy.DeviationThreshold > 0 { // a quorum has to see in each round that it did not move
		last := max(round, h.quiet[pair], h.began).Start()
		latest.Stale = latest.Stale || !now.Before(last.Add(3*h.policy.Interval+h.policy.ClockSkew))
	}
	return latest, true
}

// LatestOf returns what a row says of the price of its pair at a time, but for Stored.
func LatestOf(policy *consensus.Policy, row consensus.Row, now time.Time) Latest {
	lasts := policy.LongestPause() + policy.Interval + policy.ClockSkew
	return Latest{
		Pair: row.Pair, Price: row.Price, RoundTime: row.RoundTime,
		Age:    now.Sub(row.ObservedTime.Time).Milliseconds(),
		Stale:  !now.Before(row.RoundTime.Add(lasts)),
		Lowest: row.Lowest, Highest: row.Highest, Spread: row.Price.Parts(row.Lowest, row.Highest),
		Observers: row.Observers, Signers: len(row.SignData),
		Next: consensus.Time{Time: policy.RoundAt(now).Start().Add(policy.Interval)}, Proof: row,
	}
}

// NextCertified returns the first round after another one that has a certificate, or 0.
func (h *History) NextCertified(after consensus.Round) consensus.Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	from, _ := slices.BinarySearchFunc(h.attempts, consensus.Attempt{Round: after + 1}, compareAttempt)
	for _, a := range h.attempts[from:] {
		if len(a.certificates) > 0 {
			return a.Round
		}
	}
	return 0
}

// LastRounds returns the newest round of each pair of GP_PAIRS that has a certificate, or in which a quorum saw that
// none was needed. It leaves out a pair whose newest round lies in the future.
func (h *History) LastRounds() map[price.Pair]consensus.Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := maps.Clone(h.newest)
	for pair, round := range h.quiet {
		last[pair] = max(last[pair], round)
	}
	lastBegun := h.lastBegun()
	maps.DeleteFunc(last, func(_ price.Pair, round consensus.Round) bool { return round > lastBegun })
	return last
}

const (
	maxCounted   = 16   // "observations that came in the last 16 rounds"
	maxObservers = 1024 // of a round that are counted: the largest roster
)

// countedRound has what is counted of a round.
type countedRound struct {
	round     consensus.Round
	observers map[signing.Address]bool // whose observations came; at most maxObservers
	compared  bool                     // a certificate is of an attempt in which this node observed
	included  bool                     // such a certificate has this node's observation
	far       []price.Pair             // pairs whose price this node saw too far from the answer
}

// count counts an attempt that is over.
func (h *History) count(a *attempt) {
	i := slices.IndexFunc(h.counted, func(t *countedRound) bool { return t.round == a.Round })
	if i < 0 {
		h.counted = append(h.counted[max(0, len(h.counted)+1-maxCounted):], &countedRound{
			round: a.Round, observers: map[signing.Address]bool{},
		})
		i = len(h.counted) - 1
	}
	t := h.counted[i]
	var own *consensus.Observation
	for _, o := range a.state.Observations {
		if len(t.observers) < maxObservers {
			t.observers[o.Observer] = true
		}
		if o.Observer == h.self {
			own = o
		}
	}
	if own == nil {
		return
	}
	for _, c := range a.certificates {
		t.compared = true
		// In an open network a report may have no room for all observations.
		t.included = t.included || h.policy.Open() ||
			slices.ContainsFunc(c.Observations, func(o *consensus.Observation) bool {
				return o.Observer == h.self
			})
		for _, pair := range c.Pairs {
			h.compare(t, own, pair, c.Answer(pair).Price)
		}
	}
	for _, q := range a.state.Quiet {
		if q.Quorum {
			t.included = t.included || !t.compared
			t.compared = true
			h.compare(t, own, q.Pair, q.Price)
		}
	}
}

// compare counts the answer for a pair if this node saw another price.
func (h *History) compare(t *countedRound, own *consensus.Observation, pair price.Pair, answer price.Price) {
	if seen, has := own.Price(pair); has && !answer.Within(seen, h.policy.MaxDeviation) {
		t.far = append(t.far, pair)
		h.disagreements++
	}
}

// Received returns of how many of the last 16 rounds this node saw something, and in how many of them an observation
// of each observer came. It is for heartbeats.
func (h *History) Received() (rounds int, counts map[signing.Address]int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	counts = map[signing.Address]int{}
	for _, t := range h.counted {
		for observer := range t.observers {
			counts[observer]++
		}
	}
	return len(h.counted), counts
}

// Own is how this node's own observations compare with the answers of the last 16 rounds.
type Own struct {
	Rounds  int          // rounds with a certificate of an attempt in which this node observed
	Missing int          // of them, those whose certificates lack this node's observation
	Far     []price.Pair // pairs whose price was too far from the answer in more than half of them, ascending
	// Disagreements counts the prices since the start that were too far from the answer.
	Disagreements uint64
}

// Own returns how this node's own observations compare with the answers.
func (h *History) Own() Own {
	h.mu.Lock()
	defer h.mu.Unlock()
	own, far := Own{Disagreements: h.disagreements}, map[price.Pair]int{}
	for _, t := range h.counted {
		if !t.compared {
			continue
		}
		own.Rounds++
		if !t.included {
			own.Missing++
		}
		for _, pair := range t.far {
			far[pair]++
		}
	}
	for pair, rounds := range far {
		if 2*rounds > own.Rounds {
			own.Far = append(own.Far, pair)
		}
	}
	slices.Sort(own.Far)
	return own
}
