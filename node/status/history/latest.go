package history

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

// Latest is a pair's current price, taken from the most recent round with a certificate.
type Latest struct {
	Pair      price.Pair     `json:"pair"`
	Price     price.Price    `json:"price"`
	RoundTime consensus.Time `json:"round_time"`
	Age       int64          `json:"age"`   // milliseconds since the observation, by this node's clock
	Stale     bool           `json:"stale"` // a newer price is overdue
	Halted    bool           `json:"halted,omitempty" jsonschema:"true while the sources report a halt, such as a closed market"`
	Filling   bool           `json:"-"`       // meaningful only if Halted: the pair is an average whose window is filling
	Lowest    price.Price    `json:"lowest"`  // lowest observation; not signed
	Highest   price.Price    `json:"highest"` // highest observation; not signed
	Spread    int64          `json:"spread"`  // Highest minus Lowest, in ppm of the price
	Observers int            `json:"observers"`
	Signers   int            `json:"signers"`
	Stored    bool           `json:"stored"` // the row is confirmed to be in the database
	Next      consensus.Time `json:"next"`   // start of the next round
	Proof     consensus.Row  `json:"proof"`  // the row that 'gossip-price verify' checks
}

// newestRounds tracks a pair's most recent rounds. Zero means none.
type newestRounds struct {
	certified consensus.Round // latest round with a certificate
	quiet     consensus.Round // latest round in which a quorum found no update necessary
	halted    consensus.Round // latest round in which this node's sources reported a halt
	inHalt    bool            // they did so in their latest response
	filling   error           // Halt.Filling
}

// newestOf returns a pair's most recent rounds, or the zero value if the pair is not in GP_PAIRS.
func (h *History) newestOf(pair price.Pair) newestRounds {
	position, found := slices.BinarySearch(h.policy.Pairs, pair)
	if !found {
		return newestRounds{}
	}
	return h.newest[position]
}

// newestOfAll yields each of the given pairs with its newestRounds entry, skipping pairs not in GP_PAIRS.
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

// Latest returns a pair's current price, based on the certificates passed to Certified. ok is false if the
// pair has no certificate, and only Halted and Filling are set then.
func (h *History) Latest(pair price.Pair, now time.Time) (latest Latest, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	rounds := h.newestOf(pair)
	round := rounds.certified
	if round == 0 {
		return Latest{Halted: rounds.isHalted(), Filling: rounds.filling != nil}, false
	}
	newest := h.newestRow(pair, round)
	latest = LatestOf(&h.policy, newest.row, now)
	latest.Stored, latest.Halted = newest.stored, rounds.isHalted()
	latest.Filling = rounds.filling != nil
	latest.Stale = latest.Stale || h.unconfirmed(pair, now)
	return latest, true
}

// newestRow returns a pair's row for round, which must be the latest one with a certificate.
func (h *History) newestRow(pair price.Pair, round consensus.Round) priceRow {
	if a := firstCertified(inRound(h.attempts, round), pair); a != nil {
		return a.priceRow(h.policy.Network, pair)
	}
	return h.evictedRows[pair] // the attempt was evicted
}

// Overdue is a pair whose price is stale or missing, although it isn't halted.
type Overdue struct {
	Pair     price.Pair
	Observed time.Time // zero if the pair has no price yet
}

// Overdue returns the overdue pairs, sorted. Unlike Latest, it builds no row for the others.
func (h *History) Overdue(now time.Time) (list []Overdue) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, pair := range h.policy.Pairs {
		switch newest := &h.newest[i]; {
		case newest.isHalted():
		case newest.certified == 0:
			list = append(list, Overdue{Pair: pair})
		case isStale(&h.policy, newest.certified, now) || h.unconfirmed(pair, now):
			list = append(list, Overdue{Pair: pair, Observed: h.newestRow(pair, newest.certified).row.ObservedTime.Time})
		}
	}
	return list
}

// isStale reports whether a newer price than that of round is overdue.
func isStale(policy *consensus.Policy, round consensus.Round, now time.Time) bool {
	return !now.Before(round.Start().Add(policy.LongestPause() + policy.Interval + policy.ClockSkew))
}

// LatestStored returns the value of Latest.Stored without the cost of building a row. ok is false if the pair
// has no certificate.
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

// LatestOf converts a row to a Latest as of now. It leaves Stored false.
func LatestOf(policy *consensus.Policy, row consensus.Row, now time.Time) Latest {
	nextRound := policy.RoundAt(now).Start().Add(policy.Interval)
	return Latest{
		Pair:      row.Pair,
		Price:     row.Price,
		RoundTime: row.RoundTime,
		Age:       now.Sub(row.ObservedTime.Time).Milliseconds(),
		Stale:     isStale(policy, row.Round(), now),
		Lowest:    row.Lowest,
		Highest:   row.Highest,
		Spread:    row.Price.Parts(row.Lowest, row.Highest),
		Observers: row.Observers,
		Signers:   len(row.SignData),
		Next:      consensus.Time{Time: nextRound},
		Proof:     row,
	}
}

// unconfirmed reports whether a pair has gone too long without confirmation from a quorum. With
// GP_DEVIATIONTHRESHOLD set, an old certificate stays current only as long as a quorum keeps observing that
// the price is within the threshold.
func (h *History) unconfirmed(pair price.Pair, now time.Time) bool {
	if h.policy.DeviationThreshold == 0 {
		return false
	}
	newest := h.newestOf(pair)
	confirmed := max(newest.certified, newest.quiet, h.began)
	deadline := confirmed.Start().Add(3*h.policy.Interval + h.policy.ClockSkew)
	return !now.Before(deadline)
}

// LastRounds returns, for each pair in GP_PAIRS, the latest round that was certified, confirmed as quiet by a
// quorum, or halted. It omits a pair if there is no such round, or if that round is in the future.
func (h *History) LastRounds() map[price.Pair]consensus.Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	lastStarted := h.lastStarted()
	last := make(map[price.Pair]consensus.Round, len(h.newest))
	for i, newest := range h.newest {
		if round := max(newest.certified, newest.quiet, newest.halted); round != 0 && round <= lastStarted {
			last[h.policy.Pairs[i]] = round
		}
	}
	return last
}

// Price is a round's result for one pair. Price, Lowest, Highest and ID are nil if the round has no price.
type Price struct {
	Pair      price.Pair      `json:"pair"`
	Price     *price.Price    `json:"price"`
	Lowest    *price.Price    `json:"lowest"` // Lowest and Highest are the range of the observations
	Highest   *price.Price    `json:"highest"`
	ID        *signing.Digest `json:"id"`
	Observers int             `json:"observers"` // number of observations that included the pair
	Signers   int             `json:"signers"`
	State     State           `json:"state"`
	Reason    string          `json:"reason,omitempty"` // why there is no price; human-readable

	// In a Quiet round, Held is the earlier price that remains current and HeldRound is its round. In JSON
	// they appear only as part of Reason.
	Held      price.Price     `json:"-"`
	HeldRound consensus.Round `json:"-"`

	Verdict *agreement.Verdict `json:"-"` // of the attempt that decided the result
}

// State is the status of a pair's price in a round.
type State string

// The possible values of State.
const (
	Stored    State = "stored"    // the row is in the database
	Certified State = "certified" // signed by a quorum, but not stored yet
	Open      State = "open"      // no price yet; the round is still in progress
	Quiet     State = "quiet"     // no update needed: the price is within the deviation threshold
	Halted    State = "halted"    // no price: this node's sources report a halt, such as a closed market
	Missing   State = "missing"   // the round ended without a price
)

// describePrice returns a pair's result in the attempts' round: either its price or the reason it has none.
func (h *History) describePrice(attempts []*attempt, v *agreement.Verdict, running bool) Price {
	pair := v.Pair
	if a := firstCertified(attempts, pair); a != nil {
		return h.describeCertified(a, v)
	}
	if v.Halted {
		return Price{Pair: pair, State: Halted, Reason: whyHalted(attempts, pair), Verdict: v}
	}
	if q := v.Quiet; q != nil {
		threshold := global.Percent(h.policy.Threshold(pair), -1)
		signedAt := input.FormatClock(q.Last.Round.Start())
		reason := fmt.Sprintf("within %s of the last signed price (%s at %s)", threshold, q.Last.Price, signedAt)
		return Price{Pair: pair, State: Quiet, Reason: reason, Held: q.Last.Price, HeldRound: q.Last.Round, Verdict: v}
	}
	state := Missing
	if running {
		state = Open
	}
	return Price{Pair: pair, State: state, Reason: h.whyMissing(v) + h.describeOtherLimits(v), Verdict: v}
}

func (h *History) describeCertified(a *attempt, v *agreement.Verdict) Price {
	pair := v.Pair
	result := a.priceRow(h.policy.Network, pair)
	state := Certified
	if result.stored {
		state = Stored
	}
	row := &result.row
	return Price{
		Pair:      pair,
		Price:     &row.Price,
		Lowest:    &row.Lowest,
		Highest:   &row.Highest,
		ID:        &row.ID,
		Observers: row.Observers,
		Signers:   len(row.SignData),
		State:     state,
		Verdict:   v,
	}
}

// whyMissing describes the first step at which an attempt failed for a pair.
func (h *History) whyMissing(v *agreement.Verdict) string {
	outOfBounds := h.policy.Limits[v.Pair].CheckMedian(v.Median, v.Round.Start())
	switch {
	case v.Priced == 0:
		return "this node has no observations of this pair"
	case v.Priced < v.Quorum:
		return fmt.Sprintf("received only %d of %d required observations", v.Priced, v.Quorum)
	case v.Agreeing < v.Quorum:
		text := fmt.Sprintf("only %d of %d observations agree within %s (quorum is %d)",
			v.Agreeing, v.Priced, global.Percent(v.Limit, -1), v.Quorum)
		if v.IsTie() {
			text += ", and no price has a majority"
		}
		return text
	case outOfBounds != nil:
		return fmt.Sprintf("this node won't sign the median, because %v", outOfBounds)
	case len(v.Signers) == 0:
		return fmt.Sprintf("%d of %d observations agree, but no node proposed a report", v.Agreeing, v.Priced)
	case len(v.Signers) >= v.Quorum:
		return "signed by a quorum, but not written to this node's journal"
	}
	return fmt.Sprintf("received only %d of %d required signatures", len(v.Signers), v.Quorum)
}

// describeOtherLimits returns a clause that names the voters whose limits on a pair differ from this node's, or "".
func (h *History) describeOtherLimits(v *agreement.Verdict) string {
	var others []string
	for _, vote := range v.Votes() {
		if limits, differs := h.policy.LimitsOf(vote.Member)[v.Pair]; differs {
			others = append(others, fmt.Sprintf("%s has %s", h.policy.Members().Names().Label(vote.Member), limits))
		}
	}
	if len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("; the limits differ: this node has %s; %s", h.policy.Limits[v.Pair], strings.Join(others, "; "))
}
