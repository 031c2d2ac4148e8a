package consensus

import "github.com/gossip-price/gossip-price/global/price"

// LastPrice is what the newest certificate of a pair says.
type LastPrice struct {
	Round Round
	Price price.Price
}

// Quiet is a pair that needed no certificate in an attempt: its price was not due.
type Quiet struct {
	Pair   price.Pair
	Price  price.Price // the answer; without a quorum what this node saw itself
	Quorum bool        // a quorum saw it alike
	Last   LastPrice   // from which it did not move
}

// judge returns those of an attempt's open pairs "that are supported and due", and those that are not due: "by the
// answer if it is supported, else by the price that it saw itself". Both ascend.
func (e *Engine) judge(t *attempt, observations []*Observation) (due []price.Pair, quiet []Quiet) {
	r := &Report{Observations: observations}
	for pair, seen := range r.seen(e.openPairs(t.Round)) {
		last, known := e.last[pair]
		q := Quiet{Pair: pair, Quorum: e.policy.supports(seen), Last: last}
		if q.Quorum {
			q.Price = price.LowerMedian(seen)
		} else if own := t.held[e.self]; own != nil {
			q.Price, _ = own.Price(pair)
		}
		if e.policy.DeviationThreshold > 0 && known && t.Round.Start().Sub(last.Round.Start()) < e.policy.Heartbeat &&
			q.Price.Within(last.Price, e.policy.DeviationThreshold) {
			quiet = append(quiet, q)
		} else if q.Quorum {
			due = append(due, pair)
		}
	}
	return due, quiet
}

// finish judges an attempt that is over: "Pairs that were not due then are not observed again in the round."
func (e *Engine) finish(t *attempt) {
	if t.finished {
		return
	}
	t.finished = true
	_, t.quiet = e.judge(t, t.observations())
	for _, q := range t.quiet {
		e.decided[roundPair{t.Round, q.Pair}] = false
	}
}
