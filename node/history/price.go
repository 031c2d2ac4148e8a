package history

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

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
