package store

import (
	"context"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// Series reads the prices of one network as time series, for the API, the commands and the page: candles
// (candles.go) and the change of each pair (tickers.go). Of several rows for a pair and round it takes "the
// lower created_time, then the lower id". It checks no signatures. It is safe for concurrent use.
type Series struct {
	network string
	pace    Pace
	now     func() time.Time
	lister  Lister
	db      *prices // nil: the lister is no price store of this package
	cache   *blockCache
	budget  time.Duration // see readBudget
}

// Pace says how often a network signs a price. It tells a price that holds from a time without a price.
type Pace struct {
	Interval  time.Duration // of the rounds
	Heartbeat time.Duration // GP_HEARTBEAT; zero in a network without GP_DEVIATIONTHRESHOLD
}

// PaceOf returns the pace of a policy.
func PaceOf(policy *consensus.Policy) Pace {
	return Pace{Interval: policy.Interval, Heartbeat: policy.LongestPause() - policy.Interval}
}

// Holds reports whether the network leaves out prices that did not move, so that a price holds beyond its
// round.
func (p Pace) Holds() bool { return p.Heartbeat > 0 }

// Longest returns how long after the start of its round a price is in force at most.
func (p Pace) Longest() time.Duration { return p.Interval + p.Heartbeat }

// NewSeries returns the series of a network. now is the wall clock.
//
// A Lister that is not from Open or OpenReader gives the same candles, but slower. It gives no tickers, no
// samples and no names.
func NewSeries(lister Lister, network string, pace Pace, now func() time.Time) *Series {
	db, _ := lister.(*prices)
	return &Series{
		network: network,
		pace:    pace,
		now:     now,
		lister:  lister,
		db:      db,
		cache:   newBlockCache(),
		budget:  readBudget,
	}
}

// maxAhead is how far a round may lie in the future of a reader's clock.
const maxAhead = time.Minute

// horizon returns the time from which on rounds are left out. The table takes rows of up to an hour ahead,
// but nobody can have signed them yet.
func (s *Series) horizon() time.Time { return s.now().Add(maxAhead) }

// Point is the price of a round. The zero value stands for no price.
type Point struct {
	Time  time.Time // start of the round
	Price price.Price
}

// HeldAt returns the price that holds at a time from a round before it. There is none unless the pace Holds.
func (s *Series) HeldAt(ctx context.Context, pair price.Pair, t time.Time) (Point, error) {
	if !s.pace.Holds() {
		return Point{}, nil
	}
	const entries = 20 // the first one that is a price counts
	q := Query{Pair: pair, Since: t.Add(-s.pace.Longest()), Until: t, Limit: entries}
	rounds, _, err := s.readRounds(ctx, q)
	if err != nil {
		return Point{}, fmt.Errorf("read the price that holds: %w", err)
	}
	if len(rounds) == 0 {
		return Point{}, nil
	}
	return rounds[0].Point, nil
}

// maxNames bounds the networks or pairs that are named.
const maxNames = 5000

// Networks returns the networks of which the store has rows, in the order of the database.
func (s *Series) Networks(ctx context.Context) ([]string, error) {
	networks, err := s.distinct(ctx, "network", "true")
	if err != nil {
		return nil, fmt.Errorf("list networks: %w", err)
	}
	return networks, nil
}

// Pairs returns the pairs of which the network has rows, in the order of the database.
func (s *Series) Pairs(ctx context.Context) ([]price.Pair, error) {
	names, err := s.distinct(ctx, "pair", "network = $1", s.network)
	if err != nil {
		return nil, fmt.Errorf("list pairs: %w", err)
	}
	var pairs []price.Pair
	for _, name := range names {
		if pair, err := price.ParsePair(name); err == nil { // other names are junk
			pairs = append(pairs, pair)
		}
	}
	return pairs, nil
}

// distinct returns the values of a column. SELECT DISTINCT would read all rows, so this statement jumps
// from one value to the next in an index.
func (s *Series) distinct(ctx context.Context, column, where string, arguments ...any) ([]string, error) {
	if s.db == nil {
		return nil, nil
	}
	text := fmt.Sprintf(`WITH RECURSIVE found (name) AS (
			SELECT min(%[1]s) FROM prices WHERE %[2]s
			UNION ALL
			SELECT (SELECT min(%[1]s) FROM prices WHERE %[2]s AND %[1]s > found.name)
			FROM found WHERE name IS NOT NULL
		) SELECT name FROM found WHERE name IS NOT NULL LIMIT %[3]d`,
		column, where, maxNames)
	var names []string
	err := s.db.run(ctx, statement{text: text, arguments: arguments}, func(values [][]byte) error {
		names = append(names, string(values[0]))
		return nil
	})
	return names, err
}
