// Package held keeps the verified prices that a relay got from its nodes.
//
// It keeps the last few of each pair. The older ones show since when a price is due, and a chain whose clock
// lags takes only those.
package held

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// maxPerPair bounds the prices of a pair.
const maxPerPair = 32

// Price is a row that holds by the rules.
type Price struct {
	consensus.Row // with the signatures that the contract counts
	// Deadline is when the contract must have this price, if it is due. It is zero for the first price of a
	// pair, which may have been due long before the relay started.
	Deadline time.Time

	received   time.Time
	signatures []consensus.Attestation // all: the rules may change
}

// IsBefore reports whether the contract finds the price old enough in a block of that time.
func (p *Price) IsBefore(block time.Time) bool {
	return p.ObservedTime.Unix() < block.Unix() && !p.RoundTime.After(block)
}

// Dropped is a price that does not hold by new rules.
type Dropped struct {
	Row    consensus.Row
	Reason error
}

// Prices are the prices of some pairs. They are safe for concurrent use.
type Prices struct {
	mu           sync.Mutex
	rules        Rules
	verifier     *consensus.Verifier
	byPair       map[price.Pair][]Price // the oldest round first; a slice is replaced, never changed
	heard        map[price.Pair]bool    // a price of the pair has held once
	block        time.Time              // of the chain's last block
	deliveryTime time.Duration          // from a price's arrival to its deadline
}

// New returns a place for the prices of some pairs. No row holds until SetRules is called. deliveryTime
// is the time from a price's arrival to its deadline.
func New(pairs []price.Pair, deliveryTime time.Duration) *Prices {
	p := &Prices{
		verifier:     newVerifier(),
		byPair:       map[price.Pair][]Price{},
		heard:        map[price.Pair]bool{},
		deliveryTime: deliveryTime,
	}
	for _, pair := range pairs {
		p.byPair[pair] = nil
	}
	return p
}

// Of returns the prices of a pair, the oldest round first, and whether it ever had one. The result is shared,
// so it must not be changed.
func (p *Prices) Of(pair price.Pair) (prices []Price, heard bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byPair[pair], p.heard[pair]
}

// Add keeps a row, and reports whether it is new. It ignores other pairs and outdated rows. The error says
// why the row does not hold; it wraps global.ErrQuorum if other rules could change that.
func (p *Prices) Add(row consensus.Row, now time.Time) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	prices, wanted := p.byPair[row.Pair]
	// A round of the future outdates nothing, or one forged row would keep all true ones out.
	outdates := func(held Price) bool {
		isFuture := held.RoundTime.After(now) && held.RoundTime.After(p.block)
		return held.Round() == row.Round() || held.Round() > row.Round() && !isFuture
	}
	if !wanted || slices.ContainsFunc(prices, outdates) {
		return false, nil
	}
	counted, err := p.rules.apply(row, p.verifier)
	if err != nil {
		return false, err
	}
	added := Price{Row: counted, received: now, signatures: row.SignData}
	if p.heard[row.Pair] {
		added.Deadline = now.Add(p.deliveryTime)
	}
	prices = append(slices.Clone(prices), added)
	slices.SortFunc(prices, func(a, b Price) int { return a.RoundTime.Compare(b.RoundTime.Time) })
	p.byPair[row.Pair] = thinOut(prices)
	p.heard[row.Pair] = true
	return true, nil
}

// thinOut drops a price if there are too many: the one that leaves the smallest gap. The ends stay.
func thinOut(prices []Price) []Price {
	if len(prices) <= maxPerPair {
		return prices
	}
	gap := func(i int) consensus.Round { return prices[i+1].Round() - prices[i-1].Round() }
	smallest := 1
	for i := 2; i < len(prices)-1; i++ {
		if gap(i) < gap(smallest) {
			smallest = i
		}
	}
	return slices.Delete(prices, smallest, smallest+1)
}

// SetTiming takes the time of the chain's last block and the delivery time that suits the chain. A longer
// delivery time extends the deadlines that have not passed.
func (p *Prices) SetTiming(now, block time.Time, deliveryTime time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.block = block
	p.deliveryTime = deliveryTime
	for pair, prices := range p.byPair {
		// Drop the oldest price once the next one is overdue too, and old enough for the last block.
		for len(prices) > 1 && prices[1].IsBefore(block) && now.After(prices[1].Deadline) {
			prices = prices[1:]
		}
		prices = slices.Clone(prices)
		for i, held := range prices {
			extended := held.received.Add(deliveryTime)
			if !now.After(held.Deadline) && extended.After(held.Deadline) {
				prices[i].Deadline = extended
			}
		}
		p.byPair[pair] = prices
	}
}

// SetRules verifies all prices again, and drops and returns those that do not hold.
func (p *Prices) SetRules(rules Rules) []Dropped {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rules = rules
	var dropped []Dropped
	for pair, prices := range p.byPair {
		var kept []Price
		for _, held := range prices {
			held.SignData = held.signatures
			counted, err := rules.apply(held.Row, p.verifier)
			if err != nil {
				dropped = append(dropped, Dropped{Row: held.Row, Reason: err})
				continue
			}
			held.Row = counted
			kept = append(kept, held)
		}
		p.byPair[pair] = kept
	}
	return dropped
}

// maxSignatures bounds the signatures of a row, with those of strangers.
const maxSignatures = 2 * consensus.MaxSigners

// Rules say which rows hold.
type Rules struct {
	Network    string
	Contract   contracts.Settings
	Roster     *roster.Roster // nil: the contract alone decides
	RosterPath string         // for errors
}

// newVerifier returns a verifier of ids, proofs and signatures. Rules count the members themselves.
func newVerifier() *consensus.Verifier {
	return consensus.NewVerifier(func(signing.Address) bool { return true }, 1)
}

// apply returns a row with the signatures that count for its round, or why it does not hold. The contract
// refuses a report with a stranger's signature, which anybody can add.
func (r *Rules) apply(row consensus.Row, verifier *consensus.Verifier) (consensus.Row, error) {
	if row.Network != r.Network {
		return row, fmt.Errorf("a price of network %.40q, the contract is for %q", row.Network, r.Network)
	}
	if len(row.SignData) > maxSignatures {
		return row, fmt.Errorf("%w: a price with %d signatures", global.ErrMalformed, len(row.SignData))
	}
	var err error
	if r.Roster != nil {
		row, err = verifyByTerm(row, r.Roster.At(row.RoundTime.Time), verifier)
		if err != nil {
			return row, fmt.Errorf("by the roster in %s, which may be out of date, a price does not hold: %w",
				r.RosterPath, err)
		}
	}
	row, err = verifyByTerm(row, r.Contract.At(row.RoundTime.Time), verifier)
	if err != nil {
		return row, fmt.Errorf("by the signers of the contract a price does not hold: %w", err)
	}
	return row, nil
}

func verifyByTerm(row consensus.Row, term roster.Term, verifier *consensus.Verifier) (consensus.Row, error) {
	isStranger := func(a consensus.Attestation) bool { return !term.Has(a.Signer) }
	row.SignData = slices.DeleteFunc(slices.Clone(row.SignData), isStranger)
	if members := len(row.SignData); members < term.Quorum {
		return row, fmt.Errorf("%w: %d of the signers are members, want %d", global.ErrQuorum, members, term.Quorum)
	}
	err := verifier.Verify(&row)
	return row, err
}
