package query

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/store/writer"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const writeRound = consensus.Round(1_763_800_200)

func writeNetwork(t *testing.T) *storetest.Network {
	t.Helper()
	return storetest.NewNetwork(t, "write", 5, 3)
}

// newStore returns an empty SQLite database and the path of its file.
func newStore(t *testing.T) (prices store.Prices, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "prices.db")
	prices, err := store.Open(t.Context(), "sqlite:"+path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	return prices, path
}

// newReader returns the Reader of a node that follows the network, with an empty journal and nothing in memory.
func newReader(t *testing.T, network *storetest.Network, prices store.Prices) *Reader {
	t.Helper()
	env := environment.Env{Config: config.Config{Network: "write"}, Policy: network.Policy, Key: forge.Keys(t, 1)[0], Now: time.Now}
	return &Reader{
		Env: env, Journal: storetest.Journal(t, "write"), Prices: prices, Writer: writer.New(writer.Config{}),
		Engine: consensus.NewEngine(env.Policy, env.Key), History: history.NewWithClock(env.Policy, env.Address(), env.Now),
	}
}

func mustKeep(t *testing.T, n *Reader, c *consensus.Certificate) {
	t.Helper()
	termOf := func(round consensus.Round) store.Term { return store.TermOf(n.Policy.In(round)) }
	if _, err := n.Journal.KeepByRound(t.Context(), termOf, []*consensus.Certificate{c}); err != nil {
		t.Fatal(err)
	}
}

// The network began with one member. Prices that it signed alone are valid for that period only.
func TestPriceAtAcceptsEarlierRosterOnlyForItsPeriod(t *testing.T) {
	t.Parallel()
	founder, members := storetest.NewNetwork(t, "write", 1, 1), writeNetwork(t)
	prices, _ := newStore(t)
	n := newReader(t, members, prices)
	for i, network := range []*storetest.Network{founder, members, members} { // three node starts
		n.Earlier = listsAt(t, n.Journal, &network.Policy, writeRound+consensus.Round(10*i))
	}
	old, now := founder.Certify(t, writeRound+10, 1), members.Certify(t, writeRound+11, 2)
	for _, c := range []*consensus.Certificate{old, now, founder.Certify(t, writeRound+12, 3)} {
		if _, err := prices.Insert(t.Context(), storetest.Rows(c, "write")); err != nil {
			t.Fatal(err)
		}
	}
	for at, want := range map[consensus.Round]*consensus.Certificate{writeRound + 10: old, writeRound + 20: now} {
		if row, err := n.PriceAt(t.Context(), "ETH-USD", at.Start()); err != nil || row.Round() != want.Round {
			t.Errorf("PriceAt(+%d) = %+v, %v; want round %d", at-writeRound, row, err, want.Round)
		}
	}
}

// hangingStore blocks every Price and List query until it is cancelled.
type hangingStore struct{ store.Prices }

func (hangingStore) Price(ctx context.Context, _ signing.Digest) (*consensus.Row, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (hangingStore) List(ctx context.Context, _ store.Query) (store.Page, error) {
	<-ctx.Done()
	return store.Page{}, ctx.Err()
}

// The node has nothing in memory, as after a restart. Rounds are numbered from 0, and the request is for round 1000.
func TestPriceAtCombinesJournalAndDatabase(t *testing.T) {
	t.Parallel()
	const (
		asked       = 1000
		unavailable = -1
	)
	for name, test := range map[string]struct {
		signed, otherPair, stored   []int
		databaseHangs, journalFails bool
		heartbeatRounds             int
		want                        int
		wantStored                  bool
	}{
		"pending":                           {signed: []int{999, 1000, 1001}, stored: []int{999}, want: 1000},
		"empty database":                    {signed: []int{1000}, want: 1000},
		"backlog stored newest first":       {signed: []int{1000}, stored: []int{998, 1001}, want: 1000},
		"unchanged price":                   {signed: []int{990, 995}, otherPair: []int{1000}, stored: []int{990}, want: 995},
		"long unchanged price":              {signed: []int{1, 2}, otherPair: []int{1000}, stored: []int{1}, want: 2},
		"round missed by the node":          {signed: []int{999}, stored: []int{1000}, want: 1000, wantStored: true},
		"two certificates":                  {signed: []int{1000}, stored: []int{1000}, want: 1000, wantStored: true},
		"outage":                            {signed: []int{1000}, databaseHangs: true, want: 1000},
		"outage and missed round":           {signed: []int{999}, databaseHangs: true, want: unavailable},
		"outage and quiet or missed rounds": {signed: []int{995}, databaseHangs: true, heartbeatRounds: 10, want: unavailable},
		"broken journal":                    {stored: []int{1000}, journalFails: true, want: 1000, wantStored: true},
		"broken journal and backlog":        {signed: []int{1000}, stored: []int{999}, journalFails: true, want: unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				network := writeNetwork(t)
				network.Pairs = []price.Pair{"BTC-USD", "ETH-USD"}
				round := func(i int) consensus.Round {
					return network.RoundAt(writeRound.Start().Add(time.Duration(i) * network.Interval))
				}
				prices, _ := newStore(t)
				n := newReader(t, network, prices)
				for pair, rounds := range map[price.Pair][]int{"ETH-USD": test.signed, "BTC-USD": test.otherPair} {
					for _, i := range rounds {
						mustKeep(t, n, network.Certify(t, round(i), 1, pair))
					}
				}
				for _, i := range test.stored {
					if _, err := prices.Insert(t.Context(), storetest.Rows(network.Certify(t, round(i), 2), "write")); err != nil {
						t.Fatal(err)
					}
				}
				at := round(asked).Start().Add(network.Interval / 2)
				if test.heartbeatRounds > 0 {
					n.Policy.DeviationThreshold = 1
					n.Policy.Heartbeat = time.Duration(test.heartbeatRounds) * network.Interval
				}
				if test.databaseHangs {
					n.Prices = hangingStore{}
				}
				if test.journalFails {
					_ = n.Journal.Close()
				}

				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				row, err := n.PriceAt(ctx, "ETH-USD", at)
				if test.want == unavailable {
					if err == nil || errors.Is(err, api.ErrNotFound) {
						t.Errorf("PriceAt = round %d, %v; want a temporary error", row.Round(), err)
					}
					return
				}
				stored := !row.CreatedTime.IsZero()
				if err != nil || row.Round() != round(test.want) || stored != test.wantStored {
					t.Errorf("PriceAt = round %d, stored %t, %v; want round %d, stored %t",
						row.Round(), stored, err, round(test.want), test.wantStored)
				}
			})
		})
	}
}

func TestRecentPriceIsServedWhileDatabaseHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		n := newReader(t, network, hangingStore{})
		c := network.Certify(t, network.RoundAt(time.Now()), 1)
		mustKeep(t, n, c)
		n.History.Certified([]*consensus.Certificate{c})
		id := c.Answers[0].ID
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		if row, stored, err := n.Price(ctx, id); err != nil || stored || row.ID != id {
			t.Errorf("Price = %s, stored %t, %v; want %s, not stored", row.ID, stored, err, id)
		}
		cancel() // the API uses a cancelled context to query only memory
		if rounds, err := n.Rounds(ctx, history.Query{ID: id[:]}); err != nil || len(rounds) != 1 {
			t.Errorf("Rounds returned %d rounds, %v; want 1", len(rounds), err)
		}
	})
}

// The unreadable row may be the price, so the error must not simply say that there is none.
func TestPriceAtReportsUnreadableRows(t *testing.T) {
	t.Parallel()
	prices, path := newStore(t)
	network := writeNetwork(t)
	rows := storetest.Rows(network.Certify(t, writeRound, 1), "write")
	if _, err := prices.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "UPDATE prices SET lowest = ''"); err != nil {
		t.Fatal(err)
	}
	n := newReader(t, network, prices)
	_, err = n.PriceAt(t.Context(), "ETH-USD", writeRound.Start())
	if err == nil || !strings.Contains(err.Error(), "skipped 1 unreadable row)") {
		t.Errorf("PriceAt error = %v, want it to mention 1 unreadable row", err)
	}
}

// A 404 has no halted field, so the TypeScript and Python clients recognize a halt by these words.
func TestHaltedPairWithoutPriceIsReportedAsHalted(t *testing.T) {
	t.Parallel()
	n := newReader(t, writeNetwork(t), nil)
	pair := n.Policy.Pairs[0]
	n.History.Fetched(consensus.Attempt{Round: n.CurrentRound()}, []price.Quote{{Pair: pair, Err: price.ErrHalted}})
	if _, err := n.Latest(pair); !errors.Is(err, api.ErrNotFound) || !strings.Contains(err.Error(), " is halted") {
		t.Errorf(`got %v, want ErrNotFound with " is halted"`, err)
	}
}

// Only a pair that the node signs can still get its first price.
func TestRetiredPairIsNotReportedAsAwaitingAPrice(t *testing.T) {
	t.Parallel()
	n := newReader(t, writeNetwork(t), nil)
	for pair, want := range map[price.Pair]string{n.Policy.Pairs[0]: " yet", "OLD-USD": "/v1/prices?pair=OLD-USD"} {
		if _, err := n.Latest(pair); !errors.Is(err, api.ErrNotFound) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want ErrNotFound with %q", pair, err, want)
		}
	}
}

// listsAt returns the earlier member lists that a node knows of if it starts in the given round.
func listsAt(t *testing.T, journal *store.Journal, policy *consensus.Policy, round consensus.Round) store.EarlierLists {
	t.Helper()
	lists, err := store.LoadEarlierLists(t.Context(), journal, policy, round)
	if err != nil {
		t.Fatal(err)
	}
	return lists
}

// A node with a plain list can't tell former members from non-members. For rounds before its start, it returns
// "not found" instead of an older price.
func TestPriceAtStopsAtUnknownSignersBeforeFirstStart(t *testing.T) {
	t.Parallel()
	present := writeNetwork(t)
	prices, _ := newStore(t)
	for i, network := range []*storetest.Network{present, writeNetwork(t)} {
		c := network.Certify(t, writeRound+consensus.Round(i), 1)
		if _, err := prices.Insert(t.Context(), storetest.Rows(c, "write")); err != nil {
			t.Fatal(err)
		}
	}
	n := newReader(t, present, prices)
	n.Earlier = listsAt(t, storetest.Journal(t, "write"), &present.Policy, writeRound+2)
	at := (writeRound + 1).Start()
	if _, err := n.PriceAt(t.Context(), "ETH-USD", at); !errors.Is(err, api.ErrNotFound) {
		t.Errorf("round before the node's start: error = %v, want ErrNotFound", err)
	}
	n.Earlier = listsAt(t, storetest.Journal(t, "write"), &present.Policy, writeRound+1)
	if row, err := n.PriceAt(t.Context(), "ETH-USD", at); err != nil || row.Round() != writeRound {
		t.Errorf("round after the node's start: got the row of %v, %v; want the previous round's row", row.RoundTime, err)
	}
}

// With a roster file, the earlier rosters recorded in the journal don't make a row valid.
func TestRosterFileOverridesJournal(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	row := &storetest.Rows(network.Certify(t, writeRound, 1), "write")[0]
	n := newReader(t, network, nil)
	listsAt(t, n.Journal, &n.Policy, writeRound)
	n.Policy.Dated = network.RaisedAt(t, writeRound)
	n.Earlier = listsAt(t, n.Journal, &n.Policy, writeRound)
	if n.namesQuorum(row) {
		t.Error("namesQuorum = true, want false because the roster file raises the quorum")
	}
}
