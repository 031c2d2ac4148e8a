// Package cache owns the verified prices that a relay has received from its nodes. It may use consensus, the roster
// and the contract's settings, but no network or disk.
//
// It keeps several recent prices per pair. The older ones show how long an update has been due, and they are
// the only ones that a chain with a lagging clock accepts.
package cache

import (
	"fmt"
	"maps"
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

const (
	maxPerPair   = 32        // cached prices per pair
	recentRounds = 8         // outcomes per pair and node
	recentTime   = time.Hour // older outcomes don't count, in case rounds are rare
	noNode       = ""        // the source of merged prices
)

// outcome is the result of adding a node's row. err is nil if the row was valid or superseded.
type outcome struct {
	round    consensus.Round
	received time.Time
	err      error
}

func isAccepted(o outcome) bool { return o.err == nil }

// Price is a row that is valid under the current rules.
type Price struct {
	consensus.Row // with only the signatures that the contract accepts
	// Deadline is when this price must be on chain, if it is due. It is zero for a pair's first price, which
	// may have been due long before the relay started.
	Deadline time.Time
	Received time.Time

	signatures []consensus.Attestation // unfiltered, in case the rules change
}

// IsBefore reports whether the price is old enough for the contract to accept at the given block time.
func (p *Price) IsBefore(block time.Time) bool {
	return p.ObservedTime.Unix() < block.Unix() && !p.RoundTime.After(block)
}

// Dropped is a cached price that became invalid when the rules changed.
type Dropped struct {
	Row    consensus.Row
	Reason error
}

// Prices is a cache of verified prices for a fixed set of pairs. It is safe for concurrent use.
type Prices struct {
	mu           sync.Mutex
	rules        Rules
	verifier     *consensus.Verifier
	byPair       map[price.Pair][]Price              // oldest round first; slices are replaced, never modified
	signed       map[price.Pair][]Signed             // in order of arrival
	outcomes     map[price.Pair]map[string][]outcome // by node, in order of arrival
	everValid    map[price.Pair]bool                 // whether the pair has ever had a valid price
	block        time.Time                           // timestamp of the latest block
	roundGCD     consensus.Round                     // greatest common divisor of all valid rounds
	deliveryTime time.Duration                       // from a price's arrival to its deadline
}

// New returns an empty cache for the given pairs. It rejects every row until SetRules is called. deliveryTime
// is the time from a price's arrival to its deadline.
func New(pairs []price.Pair, deliveryTime time.Duration) *Prices {
	p := &Prices{
		// The verifier checks only IDs, proofs and signatures. Rules checks membership and quorum.
		verifier:     consensus.NewVerifier(func(signing.Address) bool { return true }, 1),
		byPair:       map[price.Pair][]Price{},
		signed:       map[price.Pair][]Signed{},
		outcomes:     map[price.Pair]map[string][]outcome{},
		everValid:    map[price.Pair]bool{},
		deliveryTime: deliveryTime,
	}
	for _, pair := range pairs {
		p.byPair[pair], p.outcomes[pair] = nil, map[string][]outcome{}
	}
	return p
}

// Of returns a pair's prices, oldest round first, and whether the pair has ever had one. The slice is shared
// and must not be modified.
func (p *Prices) Of(pair price.Pair) (prices []Price, everValid bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byPair[pair], p.everValid[pair]
}

// Add verifies and caches a node's row, and reports whether it was added. It ignores unknown pairs and superseded
// rows. It returns an error for an invalid row, wrapping global.ErrQuorum if different rules could make the
// row valid.
func (p *Prices) Add(node string, row consensus.Row, now time.Time) (_ bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	prices, wanted := p.byPair[row.Pair]
	if !wanted {
		return false, nil
	}
	// A row replaces its round's outcome, because the relay fetches a rejected row again whenever it reconnects.
	kept := slices.DeleteFunc(p.outcomes[row.Pair][node], func(o outcome) bool {
		return o.round == row.Round() || now.Sub(o.received) > recentTime
	})
	kept = kept[max(0, len(kept)+1-recentRounds):]
	defer func() { p.outcomes[row.Pair][node] = append(kept, outcome{row.Round(), now, err}) }()
	// A future round doesn't supersede earlier ones. Otherwise one forged row could shut out all valid rows.
	supersedes := func(cached Price) bool {
		isFuture := cached.RoundTime.After(now) && cached.RoundTime.After(p.block)
		isNewer := cached.Round() > row.Round() && !isFuture
		return cached.Round() == row.Round() || isNewer
	}
	if slices.ContainsFunc(prices, supersedes) {
		return false, nil
	}
	verified, err := p.rules.apply(row, p.verifier)
	if err != nil {
		return false, err
	}
	added := Price{Row: verified, Received: now, signatures: row.SignData}
	if p.everValid[row.Pair] {
		added.Deadline = now.Add(p.deliveryTime)
	}
	prices = append(slices.Clone(prices), added)
	slices.SortFunc(prices, func(a, b Price) int { return a.RoundTime.Compare(b.RoundTime.Time) })
	p.byPair[row.Pair] = thinOut(prices)
	p.everValid[row.Pair] = true
	p.addSigned(&row, now)
	for rest := row.Round(); rest != 0; {
		p.roundGCD, rest = rest, p.roundGCD%rest
	}
	return true, nil
}

// Merge adds the prices from another cache that are valid under this one's rules.
func (p *Prices) Merge(other *Prices, now time.Time) {
	other.mu.Lock()
	prices := slices.Concat(slices.Collect(maps.Values(other.byPair))...)
	other.mu.Unlock()
	for _, cached := range prices {
		cached.SignData = cached.signatures
		_, _ = p.Add(noNode, cached.Row, now)
	}
}

// IsValid reports whether a row of any pair satisfies the rules.
func (p *Prices) IsValid(row consensus.Row) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, err := p.rules.apply(row, p.verifier)
	return err == nil
}

// Rejections returns an error if, for every node, the pair's latest row or most of its recent rows were rejected.
// It ignores nodes that have been silent for the contract's maxAge, which exceeds the gap between two prices.
func (p *Prices) Rejections(pair price.Pair, now time.Time) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(p.outcomes[pair])) {
		recent := p.outcomes[pair][node]
		if node == noNode || len(recent) == 0 || now.Sub(recent[len(recent)-1].received) > p.rules.Contract.MaxAge {
			continue
		}
		rejected := slices.DeleteFunc(slices.Clone(recent), isAccepted)
		n := len(rejected)
		if n <= len(recent)/2 && isAccepted(recent[len(recent)-1]) {
			return nil
		}
		err = fmt.Errorf("%d of the last %d %s rounds were rejected: %w", n, len(recent), pair, rejected[n-1].err)
	}
	return err
}

// RoundLength estimates the network's round length, up to limit. Rounds start at multiples of their length, so
// the estimate is exact once two consecutive rounds have arrived, and too long until then.
func (p *Prices) RoundLength(limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.roundGCD == 0 || p.roundGCD > consensus.Round(limit/time.Second) {
		return limit
	}
	return time.Duration(p.roundGCD) * time.Second
}

// thinOut drops one price if there are too many, choosing the one that leaves the smallest gap. The oldest
// and newest prices are always kept.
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

// SetTiming updates the latest block time and the delivery time, and evicts obsolete prices. A longer
// delivery time extends the deadlines that have not passed yet.
func (p *Prices) SetTiming(now, block time.Time, deliveryTime time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.block = block
	p.deliveryTime = deliveryTime
	for pair, prices := range p.byPair {
		// Drop the oldest price once its successor is also overdue and old enough for the latest block.
		for len(prices) > 1 && prices[1].IsBefore(block) && now.After(prices[1].Deadline) {
			prices = prices[1:]
		}
		prices = slices.Clone(prices)
		for i, cached := range prices {
			extended := cached.Received.Add(deliveryTime)
			if !now.After(cached.Deadline) && extended.After(cached.Deadline) {
				prices[i].Deadline = extended
			}
		}
		p.byPair[pair] = prices
	}
}

// SetRules replaces the rules and re-verifies every cached price. It drops and returns the invalid ones.
func (p *Prices) SetRules(rules Rules) []Dropped {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rules = rules
	var dropped []Dropped
	for pair, prices := range p.byPair {
		for node, recent := range p.outcomes[pair] { // the new rules may accept what the old ones rejected
			p.outcomes[pair][node] = slices.DeleteFunc(recent, func(o outcome) bool { return !isAccepted(o) })
		}
		var kept []Price
		for _, cached := range prices {
			cached.SignData = cached.signatures
			verified, err := rules.apply(cached.Row, p.verifier)
			if err != nil {
				dropped = append(dropped, Dropped{Row: cached.Row, Reason: err})
				continue
			}
			cached.Row = verified
			kept = append(kept, cached)
		}
		p.byPair[pair] = kept
	}
	return dropped
}

// maxSignatures limits the number of signatures on a row, including those from unknown signers.
const maxSignatures = 2 * consensus.MaxSigners

// Rules determines which rows are valid.
type Rules struct {
	Network    string
	Contract   contracts.Settings
	Roster     *roster.Roster // if nil, only the contract's signers are checked
	RosterPath string         // for error messages
}

// apply verifies a row and returns it with only the signatures that are valid for its round. Filtering is
// necessary because anyone can append a signature, and the contract rejects a report with an unknown signer.
func (r *Rules) apply(row consensus.Row, verifier *consensus.Verifier) (consensus.Row, error) {
	if row.Network != r.Network {
		return row, fmt.Errorf("got a price for network %.40q, but the contract is for %q", row.Network, r.Network)
	}
	if len(row.SignData) > maxSignatures {
		return row, fmt.Errorf("%w: price has %d signatures, but the limit is %d",
			global.ErrMalformed, len(row.SignData), maxSignatures)
	}
	var err error
	if r.Roster != nil {
		row, err = verifyByTerm(row, r.Roster.At(row.RoundTime.Time), verifier)
		if err != nil {
			return row, fmt.Errorf("verify price against the roster in %s (is it current?): %w",
				r.RosterPath, err)
		}
	}
	row, err = verifyByTerm(row, r.Contract.At(row.RoundTime.Time), verifier)
	if err != nil {
		return row, fmt.Errorf("verify price against the contract's signers: %w", err)
	}
	return row, nil
}

func verifyByTerm(row consensus.Row, term roster.Term, verifier *consensus.Verifier) (consensus.Row, error) {
	isUnknown := func(a consensus.Attestation) bool { return !term.Has(a.Signer) }
	row.SignData = slices.DeleteFunc(slices.Clone(row.SignData), isUnknown)
	if members := len(row.SignData); members < term.Quorum {
		return row, fmt.Errorf("%w: only %d of the required %d signatures are from members",
			global.ErrQuorum, members, term.Quorum)
	}
	err := verifier.Verify(&row)
	return row, err
}
