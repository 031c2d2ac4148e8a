package recording_test

import (
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/source/recording"
)

// read returns the prices in a file. In the file, @1 to @9 are shorthand for dates.
func read(file string) (string, error) {
	prices, err := recording.Read(strings.NewReader(strings.ReplaceAll(file, "@", "2026-03-0")), "ETH-USD")
	return strings.Trim(fmt.Sprint(prices), "[]"), err
}

func expect(t *testing.T, want string, files ...string) {
	t.Helper()
	for _, file := range files {
		if got, err := read(file); err != nil || got != want {
			t.Errorf("%q: %s, %v; want %s", file, got, err, want)
		}
	}
}

func TestReadFindsTheTimeAndPriceColumns(t *testing.T) {
	t.Parallel()
	expect(t, "5 6",
		"round_time,pair,price,created_time,proof\n@2,ETH-USD,6,@3,\"[\"\"0x1\"\"]\"\n@1,ETH-USD,5,@4,[]",
		"Date,Open,Adj Close,Close\n@1,1,2,5\n@2,1,2,6",
		"Price,Close,High\nTicker,ETH-USD,ETH-USD\nDate,,\n@1,5,9\n@2,6,9",
		",close\n@1,5\n@2,6",
		",time,close\n0,@2,6\n1,@1,5",
		"open_time,close,close_time\n1772323200000,5,1\n1772323260000000,6,1",
		"snapped_at,price,market_cap\n@1 00:00:00 UTC,5,1\n@2 00:00:00 UTC,6,1",
		"Date,Close/Last\n03/02/2026,$6\n03/01/2026,$5",
		"Date,Price,Change %\n\"Mar 02, 2026\",6,1%\n\"Mar 01, 2026\",5,1%",
		"<DATE>\t<TIME>\t<CLOSE>\n2026.03.01\t10:00:00\t6\n2026.03.01\t9:00:00\t5",
		"<DATE>,<TIME>,<CLOSE>\n20260301,235900,5\n20260302,000000,6",
		"<DATE>,<TIME>,<CLOSE>\n20260301,500,5\n20260301,93000,6", // pandas drops leading zeros
		"date,time,last\n20260301,23:59,5\n20260302,00:00,6",
		"Date(UTC),UnixTimeStamp,Value\n3/1/2026,1772323200,5\n3/2/2026,1772409600,6",
		"date,BTC-USD,ETH-USD\n@1,90,5\n@2,91,6",
		"time_utc,PriceEUR,PriceUSD\n@1,4,5\n@2,4,6",
	)
}

func TestReadSkipsTotalsCommentsAndFooters(t *testing.T) {
	t.Parallel()
	expect(t, "5 6",
		"time,close\n@2,6\n@1,5\nTotal 2026,11\n,5.5\nSource: a, b, c",
		"time,close\nUTC,USD\n@1,5\n# joined\ntime,close\n@2,6",
		" time | price\n------+------\n @1 | 5\n @2 | 6\n(2 rows)",
	)
}

func TestReadSelectsTheRowsOfThePair(t *testing.T) {
	t.Parallel()
	expect(t, "5 6",
		"time,pair,price\n@1,ETH-USDT,4\n@1,ETH-USD,5\n@2,BTC-USD,\n@2,eth/usd,6\nTotal,,15",
		"time,symbol,price\n@1,ETHUSD,5\n@1,ETHBTC,1\n@1,ETHFIUSD,2\n@2,ETHUSD,6",
		"time,symbol,price\n@1,ETHUSDT,5\n@1,ETHBTC,1\n@1,ETHFIUSDT,2\n@1,WBETHUSDT,3\n@2,ETHUSDT,6",
		"time,ticker,price\n@1,XETHZUSD,5\n@2,XETHZUSD,6",
		"time,symbol,price\n@1,COINBASE:ETHUSD,5\n@1,COINBASE:STETHUSD,1\n@2,COINBASE:ETHUSD,6",
		"time,symbol,price\n@1,ETH-USDT-SWAP,5\n@2,ETH-USDT-SWAP,6",
		"time,coin,price\n@1,ETH,5\n@1,BTC,90\n@2,ETH,6",
	)
}

func TestReadSortsRowsByTime(t *testing.T) {
	t.Parallel()
	expect(t, "5 6 7",
		"date,price\n@2,6\n@1,5\n@3,7",
		"time,close\n@2,6\n@1,5\n@3,7",
		"date,price\n@2,7\n@1,6\n@1,5",
		"date,price\n01/02/2026,7\n13/01/2026,6\n02/01/2026,5",
		"date,price\n01/02/26,5\n01/13/26,6\n02/01/26,7",
	)
}

func TestReadSkipsTheTimeBeforeTheFirstPrice(t *testing.T) {
	t.Parallel()
	expect(t, "5 6",
		"Date(UTC),UnixTimeStamp,Value\n3/1/2026,1772323200,0.00\n3/2/2026,1772409600,5\n3/3/2026,1772496000,6",
		"time,close\n@4,6\n@3,5\n@2,$0\n@1,",
		"time;close\n@3;5,0\n@1;0,00\n@4;6,0\n@2;0E-18",
	)
}

func TestReadInfersTheDecimalMark(t *testing.T) {
	t.Parallel()
	expect(t, "2100 2100.5",
		"time;close\n@1;2.100\n@2;2.100,5",
		"time;close\n@1;2,100\n@2;2100.5",
		"time;close\n@1;2\xa0100 \x80\n@2;2\xa0100,50 \x80",
		"time,close,volume\n@1,2100,7,\n@2,2.1005E+3,7,",
	)
}

func TestReadRejectsMalformedOrAmbiguousFiles(t *testing.T) {
	t.Parallel()
	for _, test := range [][2]string{
		{"", "no header"},
		{"time,close\n", "only a header"},
		{"title\ntime,open\n@1,5", `found "time,open"`},
		{"@1,5\n@2,6", "such as time,close"},
		{`[{"time":1,"close":5}]`, "want CSV"},
		{"time,close (EUR),close (GBP)\n@1,5,6", `several columns are named "close"`},
		{"time,close\n@1,5\n@2,NaN", `line 3: price "NaN"`},
		{"time,close\n@1,5\n@2", `line 3: price ""`},
		{"time,close\n@1,0\n@2,5\n@3,0.00\n@4,6", `line 4: price "0.00"`},
		{"time,close\n@3,0\n@2,5\n@1,0", `line 2: price "0"`},
		{"time,close\n@1,5\n@2,\n@3,6", `line 3: price ""`},
		{"time,close\n@1,0\n@2,0.00", `line 2: price "0"`},
		{"time,close\n@1,-5", `line 2: price "-5"`},
		{"time,close\n@1,5\n,6\n@3,7", `line 3: malformed: "" is not a time`},
		{"time,close\n@1,5" + strings.Repeat("\n,6", 6), `line 3: malformed: "" is not a time`},
		{"time,close\n@1,2100,5", "line 2: more cells"},
		{"time,close,note\n@1,2100,5,", "may have been split at a comma"},
		{"time,close,note\n@1,2.100,5,", "may have been split at a comma"},
		{"time;close\n@1;999\n@2;2.100", `line 3: malformed: price "2.100" could mean 2.1 or 2100`},
		{"date,close\n01.03.2026,2.100", "could mean 2.1 or 2100"},
		{"time,close\n@1,\"2,100\"", "could mean 2100 or 2.1"},
		{"time,close\n@1,2.100e+03\n@2,1.234e-19", `line 3: price "1.234e-19"`},
		{"time;close\n@1;5,5\n@2;6.5", `line 3: price "6.5"`},
		{"date,close\n2026-02-30,5", "invalid date"},
		{"date,close\nFeb 28 2026,5\nFeb 30 2026,6", "invalid date"},
		{"date,close\nTotal,5", `line 2: time "Total"`},
		{"date,close\n01/02/2026,5\n02/01/2026,6", "day and month are ambiguous"},
		{"date,close\n01/02/2026,5\n13/02/2026,6\n02/14/2026,7", "with the day first, line 4"},
		{"date,close\n26-01-30,5\n26-01-31,6\n26-02-01,7", "a two-digit year"},
		{"time,pair,close\n@1,BTC-USD,90", "no rows for ETH-USD"},
		{"time,pair,close\n@1,ETHUSDT,5\n@1,ETHUSDC,6", `both "ETHUSDT" and "ETHUSDC"`},
		{"time,pair,price\n@1,STETHUSD,5\n@1,ETHBTC,1", `found "STETHUSD" but no rows for ETH-USD`},
		{"time,close\n1,5\n2,6\nTotal,11", `line 2: time "1": too small`},
		{"time,close\ncalm,5\ncrash,1", `line 2: time "calm": missing or invalid date`},
		{"time,close\n23:59,5\n00:00,6", "missing or invalid date"},
		{"time,pair,close\n@1,ETH-USD,5\n@2,,6", "missing pair"},
		{"time,what,close\n@1,ether,5\n@1,bitcoin,90", `name that column "pair"`},
		{"time,close\n" + strings.Repeat("x,1\n", 1_000_001), "line 1000002: malformed: file is too long: want at most 1000000"},
		{"time,close\n" + strings.Repeat("\n", 4_000_000) + "x,1", "want at most 1000000 rows"},
	} {
		got, err := read(test[0])
		if !errors.Is(err, global.ErrMalformed) || !strings.Contains(err.Error(), test[1]) {
			t.Errorf("%.80q: %.40s, %v; want %s", test[0], got, err, test[1])
		}
	}
}

// drawRows returns rows with a time, a price and a note, and the prices that they represent.
func drawRows(t *rapid.T) (rows [][]string, prices []string) {
	layouts := []string{time.RFC3339, time.DateTime, "02.01.2006 15:04", "1/2/2006 3:04 PM", "02/01/06 15:04"}
	layout := rapid.SampledFrom(layouts).Draw(t, "layout")
	format := rapid.SampledFrom([]string{"%d%s.%s", "%d%s,%s", "$%d,%s.%s", "%d.%s,%s €"}).Draw(t, "format")
	at := time.Date(2026, time.January, 31, 0, 0, 0, 0, time.UTC) // the 31st shows which field is the day
	for _, digits := range rapid.SliceOfN(rapid.StringMatching(`\d{3,8}[1-9]`), 1, 20).Draw(t, "digits") {
		thousands := rapid.IntRange(1, 999).Draw(t, "thousands")
		cell := fmt.Sprintf(format, thousands, digits[:3], digits[3:])
		rows = append(rows, []string{at.Format(layout), cell, "a, b"})
		prices = append(prices, fmt.Sprintf("%d%s.%s", thousands, digits[:3], digits[3:]))
		at = at.Add(time.Duration(rapid.IntRange(1, 50_000).Draw(t, "minutes")) * time.Minute)
	}
	return rows, prices
}

// drawFile writes rows as CSV with a header, using a random separator and column order.
func drawFile(t *rapid.T, rows [][]string) string {
	var file strings.Builder
	w := csv.NewWriter(&file)
	w.Comma = rapid.SampledFrom([]rune(",;\t|")).Draw(t, "separator")
	w.UseCRLF = rapid.Bool().Draw(t, "CRLF")
	order := rapid.Permutation([]int{0, 1, 2}).Draw(t, "columns")
	header := rapid.StringMatching(`(time|Date|TIMESTAMP),(close|Price|Last Price),note`).Draw(t, "header")
	for _, row := range slices.Insert(rows, 0, strings.Split(header, ",")) {
		_ = w.Write([]string{row[order[0]], row[order[1]], row[order[2]]})
	}
	w.Flush()
	return file.String()
}

func TestReadRoundTripsGeneratedFiles(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rows, want := drawRows(t)
		if rapid.Bool().Draw(t, "newest first") {
			slices.Reverse(rows)
		}
		if rapid.Bool().Draw(t, "total") {
			rows = append(rows, []string{"Total", "99", ""})
		}
		file := drawFile(t, rows)
		if got, err := read(file); err != nil || got != strings.Join(want, " ") {
			t.Fatalf("got %s (error: %v), want %s from:\n%s", got, err, strings.Join(want, " "), file)
		}
	})
}

func TestReadErrorNamesTheLineAndValue(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rows, _ := drawRows(t)
		i := rapid.IntRange(0, len(rows)-1).Draw(t, "row")
		column := rapid.IntRange(0, 1).Draw(t, "column")
		rows[i][column] += "?"
		want := fmt.Sprintf("line %d: %s %q", i+2, []string{"time", "price"}[column], rows[i][column])
		_, err := read(drawFile(t, rows))
		if !errors.Is(err, global.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want an error with %s", err, want)
		}
	})
}

func BenchmarkInputRecording(b *testing.B) {
	run := func(name string, rows int, want error) {
		b.Run(name, func(b *testing.B) {
			file := "time,close\n" + strings.Repeat("2026-03-01T00:00:00Z,2100.55\n", rows)
			for b.Loop() {
				_, err := recording.Read(strings.NewReader(file), "ETH-USD")
				if !errors.Is(err, want) {
					b.Fatalf("got %v, want %v", err, want)
				}
			}
		})
	}
	run("usual", 43_200, nil) // a month of minutes
	run("tenfold", 432_000, nil)
	run("beyond", 10_000_000, global.ErrMalformed)
}
