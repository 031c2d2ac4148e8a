package store_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// backlog is a node's journal and database.
type backlog struct {
	t       *testing.T
	members *storetest.Network
	journal *store.Journal
	prices  store.Prices

	beforeList, afterList func() // run around each read of the database
}

func newBacklog(t *testing.T, address string) *backlog {
	t.Helper()
	prices, err := store.Open(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	return &backlog{
		t: t, members: storetest.FixedNetwork(t, network, 3, 2), prices: prices,
		journal:    open(t, filepath.Join(t.TempDir(), "journal.db")),
		beforeList: func() {}, afterList: func() {},
	}
}

func newSQLiteAddress(t *testing.T) string {
	return "sqlite:" + filepath.Join(t.TempDir(), "prices.db")
}

func (b *backlog) List(ctx context.Context, q store.Query) (store.Page, error) {
	b.beforeList()
	defer b.afterList()
	return b.prices.List(ctx, q)
}

func (b *backlog) listWithPending(ctx context.Context, q store.Query) (store.Page, error) {
	q.Network = network
	return b.journal.ListWithPending(ctx, b, q, func(row *consensus.Row) bool {
		return consensus.HasQuorum(row.SignData, b.members.In(row.Round()))
	})
}

// all collects every page of a query.
func (b *backlog) all(q store.Query) (rows []consensus.Row, junk, pages int) {
	b.t.Helper()
	for page, err := range store.Pages(b.t.Context(), b.listWithPending, q) {
		if err != nil || len(page.Rows) > q.Limit {
			b.t.Fatalf("%+v: got %d rows and error %v, want at most the limit", q, len(page.Rows), err)
		}
		rows, junk, pages = append(rows, page.Rows...), junk+page.Junk, pages+1
		if pages > 100 {
			b.t.Fatalf("%+v: got %s, and the listing doesn't end", q, describeRows(rows))
		}
	}
	return rows, junk, pages
}

// sign adds a certificate to the journal, and returns its rows.
func (b *backlog) sign(round consensus.Round, pairs ...price.Pair) []consensus.Row {
	b.t.Helper()
	c := b.members.Certify(b.t, round, 100, pairs...)
	keep(b.t, b.journal, b.members, c)
	return storetest.Rows(c, network)
}

func (b *backlog) insert(rows ...consensus.Row) {
	b.t.Helper()
	if done, err := b.prices.Insert(b.t.Context(), rows); err != nil || len(done.Refused) > 0 {
		b.t.Fatalf("insert: rejected %v, error %v", done.Refused, err)
	}
}

// mark records a price as stored, or as rejected if there is a reason.
func (b *backlog) mark(row consensus.Row, reason string) {
	b.t.Helper()
	outcome := store.Outcome{Round: row.Round(), Pair: row.Pair, Refused: reason}
	if err := b.journal.Mark(b.t.Context(), time.Now(), []store.Outcome{outcome}); err != nil {
		b.t.Fatal(err)
	}
}

func describeRows(rows []consensus.Row) []string {
	list := make([]string, len(rows))
	for i, row := range rows {
		list[i] = fmt.Sprintf("%d/%s=%s", row.Round()-first, row.Pair, row.Price)
	}
	return list
}

func TestPagingListsEachPriceOnceWhilePricesGetStored(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	testPagingWhileStoring(t, newSQLiteAddress)
}

func testPagingWhileStoring(t *testing.T, fresh func(*testing.T) string) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			b := newBacklog(t, fresh(t))
			listed, steps := randomBacklog(b, random)
			b.beforeList = func() {
				for range min(len(steps), random.IntN(3)) {
					steps[0]()
					steps = steps[1:]
				}
			}
			b.afterList = b.beforeList
			for done := false; !done; {
				done = len(steps) == 0
				q := randomQuery(random)
				want := slices.DeleteFunc(slices.Clone(listed), func(row consensus.Row) bool {
					return q.Pair != "" && row.Pair != q.Pair ||
						row.RoundTime.Before(q.Since) || !q.Until.IsZero() && !row.RoundTime.Before(q.Until)
				})
				if got, _, _ := b.all(q); !slices.Equal(describeRows(got), describeRows(want)) {
					t.Fatalf("%+v:\ngot  %s\nwant %s", q, describeRows(got), describeRows(want))
				}
			}
		})
	}
}

const backlogRounds = 12

// backlogPairs is in byte order. A collation that ignores hyphens puts them in a different order.
var backlogPairs = []price.Pair{"ETH-BTC", "ETH-USD", "ETH2-USD", "ETHFI-USD", "S-USD", "SOL-USD"}

// randomBacklog fills the journal and the database. It returns the listing of all prices, and the steps that store the
// pending ones, which must not change that listing.
func randomBacklog(b *backlog, random *rand.Rand) (listed []consensus.Row, steps []func()) {
	var pending []consensus.Row
	for round := first + backlogRounds; round > first; round-- {
		var certificates [3][]price.Pair // the pairs of the last one have no price
		for _, pair := range backlogPairs {
			i := random.IntN(len(certificates))
			certificates[i] = append(certificates[i], pair)
		}
		var signed []consensus.Row
		for _, pairs := range certificates[:2] {
			if len(pairs) > 0 {
				signed = append(signed, b.sign(round, pairs...)...)
			}
		}
		slices.SortFunc(signed, func(x, y consensus.Row) int {
			return slices.Index(backlogPairs, x.Pair) - slices.Index(backlogPairs, y.Pair)
		})
		for _, row := range signed {
			switch random.IntN(8) {
			case 0:
				b.insert(row)
				b.mark(row, "")
			case 1: // another node stored a different certificate's row
				row = b.members.Certify(b.t, round, 200, row.Pair).Row(network, row.Pair)
				b.insert(row)
			case 2:
				b.mark(row, "rejected")
			default:
				pending = append(pending, row)
			}
			listed = append(listed, row)
		}
	}
	if random.IntN(2) == 0 { // otherwise newest first, as a writer stores them
		random.Shuffle(len(pending), func(i, k int) { pending[i], pending[k] = pending[k], pending[i] })
	}
	prune := func() {
		if err := b.journal.Prune(b.t.Context(), first+backlogRounds); err != nil {
			b.t.Fatal(err)
		}
	}
	for _, row := range pending {
		steps = append(steps, func() { b.insert(row) }, func() { b.mark(row, "") }, prune)
	}
	return listed, steps
}

func randomQuery(random *rand.Rand) store.Query {
	q := store.Query{Limit: 1 + random.IntN(9)}
	randomTime := func() time.Time {
		return first.Start().Add(time.Duration(random.IntN(2*backlogRounds)) * time.Second / 2)
	}
	if random.IntN(3) == 0 {
		q.Pair = backlogPairs[random.IntN(len(backlogPairs))]
	}
	if random.IntN(3) == 0 {
		q.Since = randomTime()
	}
	if random.IntN(3) == 0 {
		q.Until = randomTime()
	}
	return q
}

func TestInvalidRowsDoNotHidePendingPrices(t *testing.T) {
	t.Parallel()
	testInvalidRows(t, newSQLiteAddress(t), execSQLite)
}

func testInvalidRows(t *testing.T, address string, exec func(t *testing.T, address, statement string)) {
	b := newBacklog(t, address)
	signed := b.sign(first, "A-USD", "B-USD", "C-USD")
	outsiders := storetest.NewNetwork(t, network, 3, 2)
	foreign := outsiders.Certify(t, first, 200, "A-USD").Row(network, "A-USD")
	altered := b.members.Certify(t, first, 300, "B-USD").Row(network, "B-USD")
	altered.Price = foreign.Price
	b.insert(foreign, altered, b.members.Certify(t, first, 400, "C-USD").Row(network, "C-USD"))
	exec(t, address, `UPDATE prices SET proof = '["unreadable"]' WHERE pair = 'C-USD'`)

	want := describeRows([]consensus.Row{foreign, signed[0], altered, signed[1], signed[2]})
	for limit := 1; limit <= len(want)+1; limit++ {
		if got, junk, _ := b.all(store.Query{Limit: limit}); !slices.Equal(describeRows(got), want) || junk != 1 {
			t.Errorf("limit %d: got %s and %d unreadable rows, want %s and 1", limit, describeRows(got), junk, want)
		}
	}
}

func TestPendingPricesWithoutQuorumAreNotListed(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, newSQLiteAddress(t))
	want := describeRows(b.sign(first))
	keep(t, b.journal, b.members, storetest.NewNetwork(t, network, 3, 2).Certify(t, first+1, 200))
	if got, _, _ := b.all(store.Query{Limit: 1}); !slices.Equal(describeRows(got), want) {
		t.Errorf("got %s, want %s", describeRows(got), want)
	}
}

// A page ends early if it takes too much work, and the next one resumes there.
func TestLongBacklogIsListedInBoundedPages(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	for name, test := range map[string]struct {
		rounds, pairs int
		pair          price.Pair
	}{
		"many rounds without the pair": {rounds: 1010, pairs: 1, pair: "ETH-USD"},
		"large certificates":           {rounds: 50, pairs: 1500, pair: "COIN0007-USD"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBacklog(t, newSQLiteAddress(t))
			want := b.sign(first, test.pair)
			var certificates []*consensus.Certificate
			for i := range consensus.Round(test.rounds) {
				c := b.members.Certify(t, first+2+i, 100, storetest.Pairs(test.pairs)...)
				certificates = append(certificates, c)
				if slices.Contains(c.Pairs, test.pair) {
					want = append(want, c.Row(network, test.pair))
				}
			}
			keep(t, b.journal, b.members, certificates...)
			stored := b.members.Certify(t, first+1, 100, test.pair).Row(network, test.pair)
			b.insert(stored)
			want = slices.Insert(want, 1, stored)
			slices.Reverse(want)

			got, _, pages := b.all(store.Query{Pair: test.pair, Limit: 500})
			if !slices.Equal(describeRows(got), describeRows(want)) || pages != 2 {
				t.Errorf("got %s in %d pages, want %s in 2", describeRows(got), pages, describeRows(want))
			}
		})
	}
}

func TestListWithPendingFailsRatherThanOmitPrices(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, newSQLiteAddress(t))
	b.sign(first)
	if _, err := b.listWithPending(t.Context(), store.Query{Below: "x"}); !errors.Is(err, global.ErrMalformed) {
		t.Errorf("with an invalid cursor: got %v, want %v", err, global.ErrMalformed)
	}
	_ = b.prices.Close()
	if page, err := b.listWithPending(t.Context(), store.Query{}); err == nil {
		t.Errorf("without the database: got %s, want an error", describeRows(page.Rows))
	}

	b = newBacklog(t, newSQLiteAddress(t))
	_ = b.journal.Close()
	if _, err := b.listWithPending(t.Context(), store.Query{}); !errors.Is(err, store.ErrJournal) {
		t.Errorf("without the journal: got %v, want %v", err, store.ErrJournal)
	}
}
