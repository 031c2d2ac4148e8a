package cache

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// maxSigned limits the Signed prices per pair. It covers a maxAge of an hour with 1-second rounds.
const maxSigned = 4096

// Signed is a valid price without its proof. The cache keeps one for as long as anyone could push it.
type Signed struct {
	Round, observed time.Time
	Price           price.Price
}

// Recall records a row that the relay may have missed, if it is valid and unexpired. It reports whether
// the row was new.
func (p *Prices) Recall(row consensus.Row, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	sameRound := func(s Signed) bool { return row.RoundTime.Equal(s.Round) }
	expired := now.Sub(row.ObservedTime.Time) > p.rules.Contract.MaxAge
	if _, wanted := p.byPair[row.Pair]; !wanted || expired || slices.ContainsFunc(p.signed[row.Pair], sameRound) {
		return false
	}
	_, err := p.rules.apply(row, p.verifier)
	if err == nil {
		p.addSigned(&row, now)
	}
	return err == nil
}

func (p *Prices) addSigned(row *consensus.Row, now time.Time) {
	list := slices.DeleteFunc(p.signed[row.Pair], func(s Signed) bool { return now.Sub(s.observed) > p.rules.Contract.MaxAge })
	list = append(list, Signed{row.RoundTime.Time, row.ObservedTime.Time, row.Price})
	p.signed[row.Pair] = list[max(0, len(list)-maxSigned):]
}

// Extremes returns the lowest and the highest price strictly between two rounds, or nil if there is none. It
// ignores prices that were observed before expiry.
func (p *Prices) Extremes(pair price.Pair, after, before, expiry time.Time) []Signed {
	p.mu.Lock()
	defer p.mu.Unlock()
	between := slices.DeleteFunc(slices.Clone(p.signed[pair]), func(s Signed) bool {
		return !s.Round.After(after) || !s.Round.Before(before) || s.observed.Before(expiry)
	})
	if len(between) == 0 {
		return nil
	}
	byPrice := func(a, b Signed) int { return a.Price.Compare(b.Price) }
	return []Signed{slices.MinFunc(between, byPrice), slices.MaxFunc(between, byPrice)}
}
