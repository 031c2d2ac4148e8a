package dashboard_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// fake is a node whose state the test controls.
type fake struct {
	api.Node // nil, because the page calls no other methods

	policy      consensus.Policy
	network     health.Network
	checks      []health.Check
	latest      map[price.Pair]history.Latest
	rounds      []history.Round
	rows        []consensus.Row // newest first
	unobserved  []price.Pair    // further pairs, sorted, that no member observed
	recorded    bool
	isListening bool  // observations may still arrive for the newest round
	err         error // returned for rounds and rows
	listed      int   // how many times rows were queried
	hangs       bool  // the database doesn't respond

	delay       time.Duration // of each database query
	fastQueries int           // how many initial queries have no delay
}

func (f *fake) Checks() []health.Check   { return f.checks }
func (f *fake) Policy() consensus.Policy { return f.policy }
func (f *fake) Recorded() bool           { return f.recorded }

// Report has the judgment of the fake's facts, but the checks and problems that the test has chosen.
func (f *fake) Report() *health.Report {
	n := f.network.Network
	n.Members, n.Roster.Quorum = slices.Clone(n.Members), f.policy.Quorum
	s := health.Snapshot{Now: n.Time.Time, Policy: f.policy, Self: n.Self, Network: n}
	for _, r := range slices.Backward(f.judged(16)) {
		e := agreement.Evidence{Complete: true}
		e.Round = r.Round
		others := agreement.Judge(&f.policy, &e, f.unobserved)
		s.Verdicts = append(s.Verdicts, append([]agreement.Verdict{*r.Prices[0].Verdict}, others...))
	}
	for _, pair := range f.policy.Pairs {
		switch l := f.latest[pair]; {
		case l.Halted:
			s.Halts = append(s.Halts, history.Halt{Pair: pair})
		case l.Price.IsZero():
			s.Overdue = append(s.Overdue, history.Overdue{Pair: pair})
		case l.Stale:
			s.Overdue = append(s.Overdue, history.Overdue{Pair: pair, Observed: s.Now.Add(-time.Duration(l.Age) * time.Millisecond)})
		}
	}
	r := health.Judge(s, nil)
	r.Checks, r.Network.Problems = f.checks, f.network.Problems
	return r
}

// judged returns the newest rounds, with verdicts computed from their observations.
func (f *fake) judged(limit int) []history.Round {
	rounds := slices.Clone(f.rounds[:min(limit, len(f.rounds))])
	for k := range rounds {
		r := &rounds[k]
		r.Prices, r.Attempts = slices.Clone(r.Prices), slices.Clone(r.Attempts)
		result := &r.Prices[0]
		pairs := []price.Pair{result.Pair}
		for i := range r.Attempts {
			e := agreement.Evidence{Running: f.isListening && k == 0, Complete: !f.isListening || k > 0}
			e.Round = r.Round
			for _, o := range r.Attempts[i].Observations {
				observation := &consensus.Observation{Observer: o.Observer}
				for _, p := range o.Prices {
					observation.Pairs, observation.Prices = pairs, []price.Price{p.Price}
				}
				e.Observations = append(e.Observations, observation)
			}
			if result.Price != nil && len(r.Attempts[i].Proposals) > 0 {
				report := &consensus.Report{Answers: []consensus.Answer{{Pair: result.Pair, Price: *result.Price}}}
				e.Certificates = []*consensus.Certificate{{Report: report, Pairs: pairs}}
			}
			if result.State == history.Quiet {
				e.Quiet = []consensus.Quiet{{Pair: result.Pair}}
			}
			r.Attempts[i].Verdicts = agreement.Judge(&f.policy, &e, pairs)
			result.Verdict = &r.Attempts[i].Verdicts[0]
		}
	}
	return rounds
}

func (f *fake) Latest(pair price.Pair) (history.Latest, error) {
	if l, ok := f.latest[pair]; ok {
		return l, nil
	}
	return history.Latest{}, api.ErrNotFound
}

func (f *fake) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	f.listed++
	if f.hangs {
		<-ctx.Done()
		return store.Page{}, ctx.Err()
	}
	if f.delay > 0 && f.listed > f.fastQueries {
		select {
		case <-time.After(f.delay):
		case <-ctx.Done():
			return store.Page{}, ctx.Err()
		}
	}
	var rows []consensus.Row
	for _, r := range f.rows {
		if r.Pair == q.Pair && !r.RoundTime.Before(q.Since) && r.RoundTime.Before(q.Until) {
			rows = append(rows, r)
		}
	}
	if len(rows) > q.Limit {
		return store.Page{Rows: rows[:q.Limit], Next: "more"}, f.err
	}
	return store.Page{Rows: rows}, f.err
}

func (f *fake) Rounds(_ context.Context, q history.Query) ([]history.Round, error) {
	if q.Round == nil {
		return f.judged(q.Limit), f.err
	}
	isOther := func(r history.Round) bool { return r.Round != *q.Round }
	return slices.DeleteFunc(f.judged(len(f.rounds)), isOther), f.err
}

// generator builds the members and rounds of a fake network.
type generator struct {
	now    time.Time
	random *rand.Rand
	policy consensus.Policy
}

// healthy returns a node in a network without faults.
func healthy(tb testing.TB, nodes, pairs int) *fake {
	tb.Helper()
	w := generator{now: time.Date(2026, 1, 2, 12, 3, 24, 0, time.UTC), random: rand.New(rand.NewPCG(1, uint64(nodes)))}
	w.policy = consensus.Policy{Network: "main", Interval: 10 * time.Minute, Quorum: 2*nodes/3 + 1, MaxDeviation: 10_000}
	for i := range nodes {
		digest := sha256.Sum256(fmt.Append(nil, i))
		w.policy.Roster = append(w.policy.Roster, signing.Address(digest[:20]))
	}
	slices.SortFunc(w.policy.Roster, signing.Address.Compare)
	for i := range pairs {
		w.policy.Pairs = append(w.policy.Pairs, price.Pair(fmt.Sprintf("C%02d-USD", i)))
	}
	w.policy.Pairs[0] = "BTC-USD"
	f := &fake{policy: w.policy, latest: map[price.Pair]history.Latest{}}
	f.network.Network = members.Network{
		Time: consensus.Time{Time: w.now}, Name: "main", Self: w.policy.Roster[1], Interval: 15 * time.Second,
		Clock: membership.Clock{Offset: new(int64(3)), Compared: nodes - 1},
	}
	for i := range nodes {
		f.network.Members = append(f.network.Members, w.member(i))
	}
	cents := 9_327_054
	for k := range 7 * 144 {
		cents += w.random.IntN(24_001) - 12_000
		r := w.round(tb, k, cents)
		if k < 60 {
			f.rounds = append(f.rounds, r)
		}
		p := r.Prices[0]
		f.rows = append(f.rows, consensus.Row{
			ID: *p.ID, Pair: p.Pair, Price: *p.Price, Lowest: *p.Lowest, Highest: *p.Highest, RoundTime: r.RoundTime,
			ObservedTime: consensus.Time{Time: r.RoundTime.Add(2 * time.Second)},
		})
	}
	for _, pair := range w.policy.Pairs {
		l := history.Latest{
			Pair: pair, Price: f.rows[0].Price, RoundTime: f.rounds[0].RoundTime, Age: 204_000, Lowest: f.rows[0].Lowest,
			Highest: f.rows[0].Highest, Observers: nodes, Signers: w.policy.Quorum, Stored: true, Proof: f.rows[0],
		}
		if pair != w.policy.Pairs[0] {
			l.Price = parse(tb, fmt.Sprintf("%d.%04d", w.random.IntN(3000), w.random.IntN(10_000)))
		}
		l.Spread = l.Price.Parts(l.Lowest, l.Highest)
		f.latest[pair] = l
	}
	for name := range strings.FieldsSeq("peers quorum_reached own_prices price clock store backlog disk database_role") {
		f.checks = append(f.checks, health.Check{Name: name, State: health.OK, Detail: "all as it should be"})
	}
	return f
}

func (w *generator) ago(d time.Duration) consensus.Time { return consensus.Time{Time: w.now.Add(-d)} }

func (w *generator) member(i int) members.Member {
	m := members.Member{
		Address: w.policy.Roster[i], Alive: true, Connected: i != 1, LastHeard: w.ago(9 * time.Second),
		Started: w.ago(75 * time.Hour), ClockOffset: new(int64(w.random.IntN(30) - 15)), Version: "v2.0.0", Store: "5f1d",
		StoredUntil: w.ago(204 * time.Second),
		ConnectedTo: []int{}, Rounds: 16, Received: make([]int, len(w.policy.Roster)),
	}
	for j := range m.Received {
		m.Received[j] = 16
		if j != i {
			m.ConnectedTo = append(m.ConnectedTo, j)
		}
	}
	return m
}

// round returns the round that is the given number of rounds before the current one.
func (w *generator) round(tb testing.TB, before, cents int) history.Round {
	tb.Helper()
	start := w.now.Truncate(w.policy.Interval).Add(-time.Duration(before) * w.policy.Interval)
	r := history.Round{
		Round: consensus.Round(start.Unix()), RoundTime: consensus.Time{Time: start}, Running: before == 0, Quorum: w.policy.Quorum,
	}
	a := history.Attempt{Start: r.RoundTime}
	var prices []price.Price
	for _, observer := range w.policy.Roster {
		c := cents + w.random.IntN(6000)
		prices = append(prices, parse(tb, fmt.Sprintf("%d.%02d", c/100, c%100)))
		a.Observations = append(a.Observations, history.Observation{
			Observer: observer, ObservedTime: r.RoundTime,
			Prices: []history.ObservedPrice{{Pair: w.policy.Pairs[0], Price: prices[len(prices)-1]}},
		})
	}
	slices.SortFunc(prices, price.Price.Compare)
	first := w.random.IntN(len(prices))
	p := history.Proposal{Proposer: w.policy.Roster[first], Pairs: len(w.policy.Pairs), Certified: true}
	for i := range w.policy.Quorum {
		after := int64(140 + 37*i)
		p.Signatures = append(p.Signatures, history.Signature{Signer: w.policy.Roster[(first+i)%len(prices)], After: &after})
	}
	a.Proposals = []history.Proposal{p}
	r.Attempts = []history.Attempt{a}
	r.Prices = []history.Price{{
		Pair: w.policy.Pairs[0], Price: &prices[(len(prices)-1)/2], Lowest: &prices[0], Highest: &prices[len(prices)-1],
		ID: new(signing.Digest(sha256.Sum256(fmt.Append(nil, start)))), Observers: len(prices), Signers: w.policy.Quorum,
		State: history.Stored,
	}}
	r.Sources = []sources.PairSources{{Pair: w.policy.Pairs[0], Answers: []sources.SourceAnswer{
		{Source: "coinbase", Price: &prices[0], Ms: 84},
		{Source: "kraken", Price: &prices[1], Ms: 131},
		{Source: "bitstamp", Price: new(parse(tb, "98000.5")), Ms: 212, Far: true, Deviation: 49_000},
		{Source: "gemini", Ms: 500, Error: "no answer within 500 ms"},
	}}}
	return r
}

// quiet returns a node in a network with a deviation threshold, which signed a price in every seventh round.
func quiet(tb testing.TB) *fake {
	tb.Helper()
	f := healthy(tb, 4, 1)
	f.policy.DeviationThreshold, f.policy.Heartbeat = 5000, time.Hour
	for k := range f.rounds {
		p := &f.rounds[k].Prices[0]
		if k%7 != 3 {
			*p = history.Price{Pair: p.Pair, State: history.Quiet, Reason: "within 0.5% of 93508.19, signed at 11:30:00"}
			held := f.rows[k+(10-k%7)%7]
			p.Held, p.HeldRound = held.Price, held.Round()
			f.rounds[k].Attempts[0].Proposals = nil
		}
	}
	f.rows = slices.DeleteFunc(f.rows, func(r consensus.Row) bool { return r.Round()/600%7 != f.rows[3].Round()/600%7 })
	return f
}

// unhealthy returns a node in a network with many faults. One member is down, and another has a broken link, a
// wrong clock and different settings. Prices miss their quorum, and the database is unreachable.
func unhealthy(tb testing.TB, nodes int) *fake {
	tb.Helper()
	f := healthy(tb, nodes, 1)
	m, last := f.network.Members, nodes-1
	since := consensus.Time{Time: f.network.Time.Add(-47 * time.Minute)}
	m[last].Alive, m[last].Connected, m[last].LastHeard = false, false, since
	m[0].ClockOffset, m[0].Received[2] = new(int64(-41_000)), 5
	m[0].Differs = []string{"GP_FLUSHINTERVAL is 1m0s, here 30s"}
	m[0].ConnectedTo = slices.DeleteFunc(m[0].ConnectedTo, func(j int) bool { return j == 2 })
	m[2].ConnectedTo = slices.DeleteFunc(m[2].ConnectedTo, func(j int) bool { return j == 0 })
	m[1].Waiting, m[1].WaitingFor = 5, (41 * time.Minute).Milliseconds()
	f.network.Problems = []health.Problem{
		{Kind: health.Disconnected, Members: []signing.Address{m[0].Address, m[2].Address}, Since: since},
	}
	for k := range f.rounds[:6] {
		r := &f.rounds[k]
		r.Prices[0].State = history.Certified
		if k < 4 {
			r.Prices[0] = history.Price{
				Pair: f.policy.Pairs[0], State: history.Missing, Reason: "2 of 4 observations agree, 3 are needed",
			}
			r.Attempts = append(r.Attempts, r.Attempts[0])
			r.Attempts[1].Number, r.Attempts[1].Start = 1, consensus.Time{Time: r.RoundTime.Add(30 * time.Second)}
			r.Attempts[0].Proposals = nil
			r.Attempts[0].Observations[0].Prices[0].Price = parse(tb, "99000")
		}
	}
	f.checks[1] = health.Check{
		Name: "quorum_reached", State: health.Failing, Detail: "no price reached its quorum in the last 3 rounds",
		Meaning: "Enough members are there, but prices don't reach their quorum.", Since: since,
		Remedy: "'gossip-price why' shows what each node saw and who signed. Look for price sources that differ, wrong " +
			"clocks and different settings.",
	}
	f.checks[4] = health.Check{
		Name: "others", State: health.Warning, Detail: "the clock of " + m[0].Address.Short() + " is 41s behind the others'",
		Meaning: "The network ignores what a member with a wrong clock observes.",
		Remedy:  "Synchronise that member's clock by NTP.",
	}
	f.checks[5] = health.Check{
		Name: "store", State: health.Failing, Detail: "connect to the price store: 10.0.0.3:5432: connection refused",
		Meaning: "Signed prices wait on this node's disk until the database takes them. None is lost.", Since: since,
		Remedy: "Check that the database of GP_DATABASEURL runs and lets this node in.",
	}
	l := f.latest[f.policy.Pairs[0]]
	l.Stale, l.Age, l.Stored, l.RoundTime = true, (43 * time.Minute).Milliseconds(), false, f.rounds[4].RoundTime
	l.Proof = f.rows[4]
	l.Price, l.Lowest, l.Highest = *f.rounds[4].Prices[0].Price, *f.rounds[4].Prices[0].Lowest, *f.rounds[4].Prices[0].Highest
	f.latest[f.policy.Pairs[0]] = l
	return f
}

// fresh returns a node that has just started and hasn't heard from any peer.
func fresh(tb testing.TB) *fake {
	tb.Helper()
	f := healthy(tb, 4, 2)
	f.rounds, f.rows, f.latest, f.network.Clock = nil, nil, nil, membership.Clock{}
	for i := range f.network.Members {
		f.network.Members[i] = members.Member{Address: f.policy.Roster[i], Alive: i == 1}
	}
	return f
}

func parse(tb testing.TB, text string) price.Price {
	tb.Helper()
	p, err := price.Parse(text)
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func (f *fake) Pairs() []price.Pair { return f.policy.Pairs }

func (*fake) MadeUp(price.Pair) bool { return false }

func (f *fake) Series() *store.Series {
	return store.NewSeries(f, f.policy.Network, store.PaceOf(&f.policy), func() time.Time { return f.network.Time.Time })
}

func (f *fake) List(ctx context.Context, q store.Query) (store.Page, error) {
	return f.StoredPrices(ctx, q)
}
