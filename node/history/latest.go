package history

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Latest is the current price of a pair: the price of the newest round with a certificate.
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

// newestRounds has the newest rounds of a pair. Zero is none.
type newestRounds struct {
	certified consensus.Round // with a certificate
	quiet     consensus.Round // in which a quorum saw no move
}

// newestOf returns the newest rounds of a pair. A pair outside GP_PAIRS has none.
func (h *History) newestOf(pair price.Pair) newestRounds {
	position, found := slices.BinarySearch(h.policy.Pairs, pair)
	if !found {
		return newestRounds{}
	}
	return h.newest[position]
}

// newestOfAll yields those of the pairs that are in GP_PAIRS, each with its newest rounds.
func (h *History) newestOfAll(pairs []price.Pair) iter.Seq2[price.Pair, *newestRounds] {
	return func(yield func(price.Pair, *newestRounds) bool) {
		own := cursor{pairs: h.policy.Pairs}
		for _, pair := range pairs {
			position, found := own.find(pair)
			if found && !yield(pair, &h.newest[position]) {
				return
			}
		}
	}
}

// Latest returns the current price of a pair, from the certificates that Certified was given. ok is false if
// no round has one.
func (h *History) Latest(pair price.Pair, now time.Time) (latest Latest, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	round := h.newestOf(pair).certified
	if round == 0 {
		return Latest{}, false
	}
	var newest answer
	if a := firstCertified(inRound(h.attempts, round), pair); a != nil {
		newest = a.answer(h.policy.Network, pair)
	} else {
		newest = h.evictedRows[pair] // its attempt has made room for newer ones
	}
	latest = LatestOf(&h.policy, newest.row, now)
	latest.Stored = newest.stored
	latest.Stale = latest.Stale || h.unconfirmed(pair, now)
	return latest, true
}

// LatestStored reports whether the current price of a pair is known to be in the price store, as
// Latest.Stored does, but without the cost of a row. ok is false if no round has a price.
func (h *History) LatestStored(pair price.Pair) (stored, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	round := h.newestOf(pair).certified
	if round == 0 {
		return false, false
	}
	a := firstCertified(inRound(h.attempts, round), pair)
	if a == nil {
		return h.evictedRows[pair].stored, true
	}
	_, stored = a.stored[pair]
	return stored, true
}

// LatestOf presents a row as the current price of its pair. Stored is left false.
func LatestOf(policy *consensus.Policy, row consensus.Row, now time.Time) Latest {
	staleAt := row.RoundTime.Add(policy.LongestPause() + policy.Interval + policy.ClockSkew)
	nextRound := policy.RoundAt(now).Start().Add(policy.Interval)
	return Latest{
		Pair:      row.Pair,
		Price:     row.Price,
		RoundTime: row.RoundTime,
		Age:       now.Sub(row.ObservedTime.Time).Milliseconds(),
		Stale:     !now.Before(staleAt),
		Lowest:    row.Lowest,
		Highest:   row.Highest,
		Spread:    row.Price.Parts(row.Lowest, row.Highest),
		Observers: row.Observers,
		Signers:   len(row.SignData),
		Next:      consensus.Time{Time: nextRound},
		Proof:     row,
	}
}

// unconfirmed reports whether no quorum has seen a pair's price lately. With GP_DEVIATIONTHRESHOLD an old
// certificate stays current only while quorums keep seeing that the price did not move.
func (h *History) unconfirmed(pair price.Pair, now time.Time) bool {
	if h.policy.DeviationThreshold == 0 {
		return false
	}
	newest := h.newestOf(pair)
	confirmed := max(newest.certified, newest.quiet, h.began)
	deadline := confirmed.Start().Add(3*h.policy.Interval + h.policy.ClockSkew)
	return !now.Before(deadline)
}

// LastRounds returns the newest round of each pair of GP_PAIRS that has a certificate, or in which a quorum
// saw that none was needed. It leaves out a pair whose newest round lies in the future.
func (h *History) LastRounds() map[price.Pair]consensus.Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	lastBegun := h.lastBegun()
	last := make(map[price.Pair]consensus.Round, len(h.newest))
	for i, newest := range h.newest {
		if round := max(newest.certified, newest.quiet); round != 0 && round <= lastBegun {
			last[h.policy.Pairs[i]] = round
		}
	}
	return last
}

// Price is the answer of a round for a pair. Price, Lowest, Highest and ID are nil if there is none.
type Price struct {
	Pair      price.Pair       `json:"pair"`
	Price     *price.Price     `json:"price"`
	Lowest    *price.Price     `json:"lowest"` // of the observations, as Highest
	Highest   *price.Price     `json:"highest"`
	ID        *signing.Digest  `json:"id"`
	Observers int              `json:"observers"` // observations that had the pair
	Signers   int              `json:"signers"`
	State     State            `json:"state"`
	StoredBy  *signing.Address `json:"stored_by,omitempty"` // who says so; absent: this node saw the row itself
	Reason    string           `json:"reason,omitempty"`    // why there is no price, in plain words

	// The earlier price that holds in a Quiet round, and its round. In JSON, Reason names them.
	Held      price.Price     `json:"-"`
	HeldRound consensus.Round `json:"-"`
}

// State is how far the price of a pair and round has come.
type State string

// The states.
const (
	Stored    State = "stored"    // its row is in the price store
	Certified State = "certified" // a quorum signed it; it waits to be stored
	Open      State = "open"      // there is none yet, but the round is not over
	Quiet     State = "quiet"     // none was needed: the price did not move since the last certificate
	Missing   State = "missing"   // there is none
)

// describePrice returns the price of a pair in the round of the attempts, or the reason why there is none.
func (h *History) describePrice(attempts []*attempt, pair price.Pair, running bool) Price {
	if a := firstCertified(attempts, pair); a != nil {
		return h.describeCertified(a, pair)
	}
	if q := lastQuiet(attempts, pair); q != nil {
		threshold := global.Percent(h.policy.DeviationThreshold, -1)
		signedAt := input.FormatClock(q.Last.Round.Start())
		reason := fmt.Sprintf("within %s of %s, signed at %s", threshold, q.Last.Price, signedAt)
		return Price{Pair: pair, State: Quiet, Reason: reason, Held: q.Last.Price, HeldRound: q.Last.Round}
	}
	state := Missing
	if running {
		state = Open
	}
	return Price{Pair: pair, State: state, Reason: h.whyMissing(attempts, pair)}
}

func (h *History) describeCertified(a *attempt, pair price.Pair) Price {
	answer := a.answer(h.policy.Network, pair)
	state := Certified
	if answer.stored {
		state = Stored
	}
	var storedBy *signing.Address
	if by := a.stored[pair].By; by != (signing.Address{}) {
		storedBy = new(by)
	}
	row := &answer.row
	return Price{
		Pair:      pair,
		Price:     &row.Price,
		Lowest:    &row.Lowest,
		Highest:   &row.Highest,
		ID:        &row.ID,
		Observers: row.Observers,
		Signers:   len(row.SignData),
		State:     state,
		StoredBy:  storedBy,
	}
}

// lastQuiet returns the last finding that a pair needed no certificate, or nil.
func lastQuiet(attempts []*attempt, pair price.Pair) *consensus.Quiet {
	for _, a := range slices.Backward(attempts) {
		for i := range a.state.Quiet {
			if a.state.Quiet[i].Pair == pair {
				return &a.state.Quiet[i]
			}
		}
	}
	return nil
}

// whyMissing says why a pair has no certificate. It explains the last attempt in which the pair was observed.
func (h *History) whyMissing(attempts []*attempt, pair price.Pair) string {
	for _, a := range slices.Backward(attempts) {
		var seen []price.Price
		for _, o := range a.state.Observations {
			if p, has := o.Price(pair); has {
				seen = append(seen, p)
			}
		}
		if len(seen) > 0 {
			return h.whyFailed(a, pair, seen)
		}
	}
	return "no node saw a price, as far as this node knows"
}

// whyFailed names the first step at which an attempt failed to certify a pair. seen are the observed prices.
func (h *History) whyFailed(a *attempt, pair price.Pair, seen []price.Price) string {
	quorum := h.policy.In(a.Round).Quorum
	median := price.LowerMedian(seen)
	agree := 0
	for _, p := range seen {
		if median.Within(p, h.policy.MaxDeviation) {
			agree++
		}
	}
	signed := 0
	for _, p := range a.state.Proposals {
		if p.Answer(pair) != nil {
			signed = max(signed, len(p.Signed))
		}
	}
	switch {
	case len(seen) < quorum:
		return fmt.Sprintf("only %d of the nodes saw a price, %d are needed", len(seen), quorum)
	case agree < quorum:
		return fmt.Sprintf("%d of %d observations agree, %d are needed", agree, len(seen), quorum)
	case signed == 0:
		return fmt.Sprintf("%d of %d observations agree, but no node has proposed it", agree, len(seen))
	case signed >= quorum:
		return "a quorum signed it, but this node has not saved it"
	}
	return fmt.Sprintf("only %d of the %d needed signatures came", signed, quorum)
}
