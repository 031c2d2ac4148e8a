package keep_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/average"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/keep"
	"github.com/gossip-price/gossip-price/node/query"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// recovering is a database that is down until a given time, and returns two rows per page.
type recovering struct {
	store.Lister
	upAt time.Time
}

func (r recovering) List(ctx context.Context, q store.Query) (store.Page, error) {
	if time.Now().Before(r.upAt) {
		return store.Page{}, errors.New("down")
	}
	q.Limit = 2
	return r.Lister.List(ctx, q)
}

// Of the window's eight rounds, the journal has the last three, and the database the first four. The fifth has only a
// row with a changed price and one from outsiders.
func TestLoaderVerifiesRowsAndWaitsForTheDatabase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		const eth price.Pair = "ETH-USD"
		w, outsiders := storetest.NewNetwork(t, "test", 4, 3), storetest.NewNetwork(t, "test", 4, 3)
		env := environment.Env{Config: config.Default(), Policy: w.Policy, Now: time.Now, Log: slog.New(slog.DiscardHandler)}
		env.Policy.Pairs, env.Policy.Interval = []price.Pair{"AVG-USD", eth}, 10*time.Minute
		path := filepath.Join(dir, "feeds.yaml")
		must(os.WriteFile(path, []byte("pairs: {AVG-USD: {average: ETH-USD, window: 80m}}"), 0o600))
		env.Config.Pairs = env.Policy.Pairs
		must(env.Config.ReadFeeds(path))
		journal, err := store.OpenJournal(t.Context(), filepath.Join(dir, "journal.db"), "test", env.Log)
		must(err)
		defer journal.Close()
		prices, err := store.Open(t.Context(), "sqlite:"+filepath.Join(dir, "prices.db"))
		must(err)
		defer prices.Close()

		now := env.CurrentRound()
		certify := func(by *storetest.Network, age int, text string) *consensus.Certificate {
			p, _ := price.Parse(text)
			return by.CertifyPrice(t, now-consensus.Round(600*age), eth, p)
		}
		_, err = journal.KeepByRound(t.Context(), func(consensus.Round) store.Term { return w.Term() },
			[]*consensus.Certificate{certify(w, 1, "10"), certify(w, 2, "10"), certify(w, 3, "10")})
		must(err)
		rows := []consensus.Row{certify(w, 4, "1").Row("test", eth), certify(outsiders, 4, "900").Row("test", eth)}
		rows[0].Price = rows[1].Price
		for age := 5; age <= 9; age++ {
			rows = append(rows, certify(w, age, "3").Row("test", eth))
		}
		_, err = prices.Insert(t.Context(), rows)
		must(err)

		averages := average.New(env, nil)
		loader := keep.AverageLoader{
			Env: env, Averages: averages, Journal: journal, Prices: recovering{prices, time.Now().Add(time.Minute)},
			IsSigned: (&query.Reader{Env: env}).IsSigned,
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			loader.Run(t.Context())
		}()
		quote := func() price.Quote {
			return averages.Quotes(now, env.Policy.Pairs, []price.Quote{{Pair: eth, Price: rows[0].Price}})[0]
		}
		<-averages.Loaded()
		if q := quote(); !errors.Is(q.Err, price.ErrFilling) || q.Average.Covered != 30*time.Minute {
			t.Errorf("without the database: got %s (%v), want no price and the journal's 30m", q.Price, q.Err)
		}
		if loader.IsDone() {
			t.Error("the loader is done although the database is down")
		}
		<-done
		if !loader.IsDone() {
			t.Error("the loader isn't done after Run has returned")
		}
		if q := quote(); q.Price.String() != "6" || q.Average.Covered != 70*time.Minute {
			t.Errorf("got %s from %s (%v), want 6 from 70m", q.Price, q.Average.Covered, q.Err)
		}
	})
}

// Each list has the starts of one node. Times are in seconds after noon.
func TestJournalRemembersEarlierCadences(t *testing.T) {
	t.Parallel()
	const noon, never = 1_800_000_000, -1_800_000_000
	type start struct{ at, interval, newest int64 }
	was := func(longest, until int64) consensus.Cadence {
		return consensus.Cadence{Longest: time.Duration(longest) * time.Second, Until: consensus.Round(noon + until)}
	}
	for name, c := range map[string]struct {
		starts []start
		want   []consensus.Cadence
	}{
		"a new journal":      {[]start{{5, 600, never}}, nil},
		"a restart":          {[]start{{5, 600, never}, {700, 600, 600}}, nil},
		"shorter rounds":     {[]start{{5, 600, never}, {700, 15, 600}, {900, 15, 885}}, []consensus.Cadence{was(600, 705)}},
		"after a long stop":  {[]start{{5, 600, never}, {9000, 15, 600}}, []consensus.Cadence{was(600, 1200)}},
		"two changes":        {[]start{{5, 600, never}, {700, 60, 600}, {910, 5, 900}}, []consensus.Cadence{was(600, 720), was(60, 910)}},
		"a released journal": {[]start{{5, 60, -1800}, {700, 60, 660}}, []consensus.Cadence{was(3660, 60)}},
	} {
		env := environment.Env{Policy: consensus.Policy{DeviationThreshold: 5_000, Heartbeat: time.Hour}}
		journal, err := store.OpenJournal(t.Context(), filepath.Join(t.TempDir(), "journal.db"), "test", slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		var got []consensus.Cadence
		for _, s := range c.starts {
			env.Policy.Interval, env.Now = time.Duration(s.interval)*time.Second, func() time.Time { return time.Unix(noon+s.at, 0) }
			if got, err = keep.RecordCadence(t.Context(), env, journal, consensus.Round(noon+s.newest)); err != nil {
				t.Fatal(err)
			}
		}
		got = slices.DeleteFunc(got, func(c consensus.Cadence) bool { return c.Until < noon-24*60*60 }) // no window is that long
		if err := journal.Close(); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v (%v), want %v", name, got, err, c.want)
		}
	}
}
