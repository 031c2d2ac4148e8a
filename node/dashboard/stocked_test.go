package dashboard_test

import (
	"database/sql"
	"fmt"
	"html"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/dashboard"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// stocked is a node with a real price store. The page gives a store only a second or two, which a busy
// machine may exceed. So tests of figures run in synctest.Test, where reading takes no time.
type stocked struct {
	*fake
	path   string
	prices store.Prices
	series *store.Series
	order  []price.Pair
	madeUp price.Pair
}

func (s *stocked) Pairs() []price.Pair         { return s.order }
func (s *stocked) MadeUp(pair price.Pair) bool { return pair == s.madeUp }
func (s *stocked) Series() *store.Series       { return s.series }

// stock stores the rows of a node's first pair, and a day of hours of the others.
func stock(t *testing.T, f *fake) *stocked {
	t.Helper()
	path := filepath.Join(t.TempDir(), "prices.db")
	prices, err := store.Open(t.Context(), "sqlite:"+path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Close() })
	now := func() time.Time { return f.network.Time.Time }
	series := store.NewSeries(prices, "main", store.PaceOf(&f.policy), now)
	s := &stocked{fake: f, path: path, prices: prices, series: series, order: f.policy.Pairs}
	s.insert(t, f.rows)
	random := rand.New(rand.NewPCG(2, 3))
	var others []consensus.Row
	for _, pair := range f.policy.Pairs[1:] {
		p := f.latest[pair].Price
		for hour := range 25 {
			round := f.rounds[0].RoundTime.Add(-time.Duration(hour) * (time.Hour - f.policy.Interval/10))
			others = append(others, consensus.Row{Pair: pair, Price: p, Lowest: p, Highest: p, RoundTime: at(round)})
			whole, _ := strconv.ParseFloat(p.String(), 64)
			p = parse(t, fmt.Sprintf("%.4f", whole*(0.995+random.Float64()/100)))
		}
	}
	for i := range others { // each pair begins with the first round of the 24 hours
		if i%25 == 24 {
			others[i].RoundTime = at(f.rounds[0].RoundTime.Add(f.policy.Interval - 24*time.Hour))
		}
	}
	s.insert(t, others)
	return s
}

func at(t time.Time) consensus.Time { return consensus.Time{Time: t} }

func (s *stocked) insert(t *testing.T, rows []consensus.Row) {
	t.Helper()
	var whole []consensus.Row
	for _, r := range rows {
		row := storetest.Unsigned(t, "main", r.Pair, r.RoundTime.Time, r.Price.String())
		row.Lowest, row.Highest = r.Lowest, r.Highest
		whole = append(whole, row)
	}
	if _, err := s.prices.Insert(t.Context(), whole); err != nil {
		t.Fatal(err)
	}
}

func (s *stocked) html(t *testing.T, target string) string {
	t.Helper()
	return get(t, dashboard.New(s, "v2.0.0"), target).Body.String()
}

// lying is a node whose source lies, and one of whose peers is gone.
func lying(tb testing.TB, nodes, pairs int) *fake {
	tb.Helper()
	f := healthy(tb, nodes, pairs)
	gone := &f.network.Members[nodes-1]
	gone.Alive, gone.Connected, gone.LastHeard = false, false, at(f.network.Time.Add(-3*time.Minute))
	f.checks[3] = health.Check{
		Name: "sources", State: health.Warning, Detail: "bitstamp was far from the others in the last 12 rounds",
		Meaning: "A source fails or differs. Prices go on while the others agree.",
		Remedy:  "See what it answers with 'gossip-price why'. Take it out of GP_SOURCES if that goes on.",
	}
	f.checks[0] = health.Check{
		Name: "others", State: health.Warning, Detail: gone.Address.Short() + " has been silent for 3m",
		Meaning: "A member does not take part.", Remedy: "Tell its operator.",
	}
	return f
}

// between returns the part of a page between two texts.
func between(page, from, to string) string {
	_, rest, _ := strings.Cut(page, from)
	part, _, _ := strings.Cut(rest, to)
	return part
}

func figuresOf(page string) string { return words(between(page, `id="figures">`, "</p>")) }

// figuresBySQL returns low, high and change of all rows of BTC-USD from a time on, as the page words them.
func (s *stocked) figuresBySQL(t *testing.T, since time.Time) (text, change string) {
	t.Helper()
	db, err := sql.Open("sqlite", s.path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	var low, high string
	err = db.QueryRowContext(t.Context(), `
		WITH rounds AS (
			SELECT round_time, CAST(price AS REAL) AS price FROM prices WHERE pair = 'BTC-USD' AND round_time >= ?)
		SELECT printf('%,.2f', min(price)), printf('%,.2f', max(price)), printf('%+.2f%%', 100 * (
			(SELECT price FROM rounds ORDER BY round_time DESC) / (SELECT price FROM rounds ORDER BY round_time) - 1))
		FROM rounds`, since.Format(consensus.TimeFormat)).Scan(&low, &high, &change)
	if err != nil {
		t.Fatal(err)
	}
	change = strings.Replace(change, "-", "−", 1)
	return fmt.Sprintf("Low %s · High %s · Change %s", low, high, change), change
}

// Low, high and change are those that SQL finds in all rounds of a range. That includes spikes that last one
// round, and rounds that were not stored yet when the page was made.
func TestFiguresBySQL(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := healthy(t, 4, 2)
		now := f.network.Time.Time
		for len(f.rows) < 33*144 {
			older := f.rows[len(f.rows)-500]
			older.RoundTime = at(f.rows[len(f.rows)-1].RoundTime.Add(-f.policy.Interval))
			f.rows = append(f.rows, older)
		}
		for round, spike := range map[int]string{
			143: "91000.01", 144: "90000.02", 101: "99000.03", 611: "99500.04", 1007: "89000.05", 1008: "88000.06",
			2999: "120000.07", 4319: "87000.08", 4320: "1.09",
		} {
			f.rows[round].Price = parse(t, spike)
		}
		newest := parse(t, "98000.5")
		f.rows[0].Price = newest
		f.rounds[0].Prices[0].Price = &newest
		latest := f.latest["BTC-USD"]
		latest.Price = newest
		f.latest["BTC-USD"] = latest
		unstored := f.rows[:2]
		f.rows = f.rows[2:]
		s := stock(t, f)

		const day = 24 * time.Hour
		lengths := map[string]time.Duration{
			"": 10 * time.Hour, "hour": time.Hour, "day": day, "week": 7 * day, "month": 30 * day,
		}
		pages := map[string]string{}
		for period := range lengths {
			pages[period] = s.html(t, "/?chart="+period)
		}
		s.insert(t, unstored)
		_, dayChange := s.figuresBySQL(t, now.Add(-day))
		for period, length := range lengths {
			want, _ := s.figuresBySQL(t, now.Add(-length))
			if period == "" {
				want += " since 2026-01-02 02:10:00Z"
			}
			if got := figuresOf(pages[period]); got != want {
				t.Errorf("%q: %s, want %s", period, got, want)
			}
			if got := figuresOf(s.html(t, "/?chart="+period)); got != want {
				t.Errorf("%q when all is stored: %s, want %s", period, got, want)
			}
			row := words(between(pages[period], `<span class="pair">`, "</a>"))
			if row != "BTC-USD 98,000.50 "+dayChange {
				t.Errorf("%q: the list has %s, want %s", period, row, dayChange)
			}
		}
	})
}

// A network that is younger than all periods has the same figures in each of them, and says since when.
func TestYoungNetwork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := healthy(t, 4, 1)
		f.rows, f.rounds = f.rows[1:4], f.rounds[:4]
		s := stock(t, f)
		want := figuresOf(s.html(t, "/"))
		if !strings.HasSuffix(want, " since 2026-01-02 11:30:00Z") {
			t.Errorf("the latest rounds: %s", want)
		}
		for _, period := range []string{"hour", "day", "week", "month"} {
			page := s.html(t, "/?chart="+period)
			if got, points := figuresOf(page), strings.Count(page, `class="hit"`); got != want || points != 4 {
				t.Errorf("%s: %d points, %s; want %s", period, points, got, want)
			}
		}
	})
}

// Where prices are signed only when they move, the change counts from the price that held at the start.
func TestHeldPriceIsTheFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := quiet(t)
		f.policy.Pairs = append(f.policy.Pairs, "C01-USD")
		f.latest["C01-USD"] = history.Latest{Price: parse(t, "5")}
		latest := f.latest["BTC-USD"]
		latest.Price, latest.RoundTime = f.rows[0].Price, f.rows[0].RoundTime
		f.latest["BTC-USD"] = latest
		s := stock(t, f)
		want, change := s.figuresBySQL(t, time.Date(2026, 1, 1, 11, 0, 0, 0, time.UTC))
		page := s.html(t, "/?chart=day")
		listed := words(between(page, `"pair">`, "</a>"))
		if got := figuresOf(page); got != want || !strings.HasSuffix(listed, change) {
			t.Errorf("%s, want %s, also in the list", got, want)
		}
		f.rounds = f.rounds[:10] // a price after quiet rounds, which begin with that of 10:20
		want, _ = s.figuresBySQL(t, time.Date(2026, 1, 2, 10, 20, 0, 0, time.UTC))
		page = s.html(t, "/")
		link := between(page, `href="v1/prices.csv?`, `"`)
		if got := figuresOf(page); !strings.HasPrefix(got, want) || !strings.Contains(link, "T10%3A20%3A00Z") {
			t.Errorf("the latest rounds: %s, want %s; CSV of %s", got, want, link)
		}
	})
}

// The table takes rows of up to an hour ahead. Nobody can have signed them yet.
func TestRowOfTheFuture(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := stock(t, healthy(t, 4, 2))
		before := s.html(t, "/?chart=day")
		ahead := s.rows[0]
		ahead.Price, ahead.RoundTime = parse(t, "1"), at(ahead.RoundTime.Add(50*time.Minute))
		s.insert(t, []consensus.Row{ahead})
		if page := s.html(t, "/?chart=day"); page != before {
			t.Errorf("the page has changed: %s", figuresOf(page))
		}
	})
}

// The band has no height if the nodes agree, however the price moves between the points.
func TestBandIsWhatNodesSaw(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := healthy(t, 4, 1)
		f.rounds = nil
		for i := range f.rows {
			f.rows[i].Lowest, f.rows[i].Highest = f.rows[i].Price, f.rows[i].Price
		}
		page := stock(t, f).html(t, "/?chart=week")
		if !strings.Contains(page, `class="band" d=""`) || !strings.Contains(page, `class="strokes" d="M`) {
			t.Errorf("the band is %.80s", between(page, `<path class="band"`, ">"))
		}
	})
}

// The link below a chart asks for the candles that the chart shows.
func TestCSVOfTheChart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := stock(t, healthy(t, 4, 1))
		for _, period := range []string{"hour", "day", "week", "month"} {
			page := s.html(t, "/?chart="+period)
			query, queryErr := url.ParseQuery(html.UnescapeString(between(page, `href="v1/candles.csv?`, `"`)))
			every, everyErr := input.Duration(query.Get("every"))
			from, fromErr := input.Time(query.Get("from"))
			q := store.CandleQuery{Pair: price.Pair(query.Get("pair")), Every: every, Since: from}
			file, err := s.series.Candles(t.Context(), q)
			if queryErr != nil || everyErr != nil || fromErr != nil || err != nil {
				t.Fatalf("%s: %v: %v", period, query, err)
			}
			var want []string
			for _, c := range slices.Backward(file.Candles) {
				want = append(want, fmt.Sprintf(`data-round="%d"`, c.CloseRound.Unix()))
			}
			if got := regexp.MustCompile(`data-round="\d+"`).FindAllString(page, -1); !slices.Equal(got, want) {
				t.Errorf("%s: %d points, and %d other candles", period, len(got), len(want))
			}
		}
	})
}

func TestListOfPairs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := stock(t, healthy(t, 4, 3))
		s.order = []price.Pair{"C02-USD", "BTC-USD", "C01-USD"}
		s.madeUp = "C02-USD"
		s.recorded = true
		page := s.html(t, "/")
		list := between(page, `<nav aria-label="Pairs">`, "</nav>")
		const row = ` [\d,]+\.\d+ [+−]\d\.\d\d%`
		want := regexp.MustCompile(`^C02-USD synthetic` + row + ` BTC-USD` + row + ` C01-USD` + row + `$`)
		if !want.MatchString(words(list)) || strings.Count(list, `<path d="M0 `) != 3 {
			t.Errorf("the list: %s", list)
		}
		for _, text := range []string{"Synthetic: C02-USD", "Demo mode: synthetic prices.", "3 pairs · 24h change C02-USD"} {
			if !strings.Contains(words(page), text) {
				t.Errorf("the page of the first pair does not say %q", text)
			}
		}
		if other := words(s.html(t, "/?pair=BTC-USD")); !strings.Contains(other, "Demo mode: recorded prices.") {
			t.Errorf("the page of the recorded pair: %.200s", other)
		}
		for _, pair := range []string{"XRP-USD", "nonsense"} {
			got := get(t, dashboard.New(s, "v2.0.0"), "/?pair="+pair)
			if got.Code != http.StatusNotFound || !strings.Contains(got.Body.String(), `href="?pair=BTC-USD"`) {
				t.Errorf("%s: %d %s", pair, got.Code, got.Body)
			}
		}
		_ = s.prices.Close()
		if away := words(s.html(t, "/")); !strings.Contains(away, "(database unavailable) C02-USD synthetic") {
			t.Errorf("without a price store: %s", away)
		}
	})
}

func TestGoneInEachTable(t *testing.T) {
	t.Parallel()
	f := lying(t, 4, 1)
	gone := f.network.Members[3].Address
	attempt := &f.rounds[0].Attempts[0]
	attempt.Observations = attempt.Observations[:3]
	attempt.Proposals = nil
	html := page(t, f, "/")
	for table, want := range map[string]string{
		between(html, `<details class="round"`, "</table>"): " offline – – –",
		between(html, `id="members"`, "</table>"):           " offline – – 15 of 16 last seen 3 min ago",
		between(html, `id="matrix"`, "</table>"):            " offline–––",
		between(html, `id="ring"`, "</svg>"):                " offline",
	} {
		if !strings.Contains(words(table), gone.Short()+want) {
			t.Errorf("want %q in: %s", want, words(table))
		}
	}
}

func TestSameDecimals(t *testing.T) {
	t.Parallel()
	f := healthy(t, 4, 2)
	f.rounds[7].Prices[0].Price = new(parse(t, "93400.125"))
	f.rounds[3].Sources[0].Answers[1].Price = new(parse(t, "93400.1234567"))
	text := page(t, f, "/?chart=day")
	found := regexp.MustCompile(`9\d,\d\d\d\.(\d+)`).FindAllStringSubmatch(text, -1)
	other := slices.IndexFunc(found, func(match []string) bool { return len(match[1]) != 3 })
	if len(found) < 500 || other >= 0 || !strings.Contains(text, `title="93400.1234567">93,400.123`) {
		t.Errorf("%d prices, among them %q", len(found), found[max(0, other)])
	}
}
