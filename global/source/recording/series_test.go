package recording_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/source/recording"
	"github.com/gossip-price/gossip-price/test/message"
)

// readSeries describes the series in a file, with times in seconds since 2026-03-01. That date's shorthand is @.
func readSeries(exchange, file string) (string, error) {
	all, err := recording.ReadSeries(strings.NewReader(strings.ReplaceAll(file, "@", "2026-03-01T00:")), exchange, "ETH-USD")
	var text []string
	for _, s := range all {
		text = append(text, fmt.Sprint(s.Exchange, "/", s.Step))
		for _, trade := range s.Trades {
			text = append(text, fmt.Sprint(trade.Unix-time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC).Unix(), "=", trade.Price))
		}
	}
	return strings.Join(text, " "), err
}

func TestReadSeriesAcceptsFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	const both, candles = "coinbase/1m0s 0=5.5 120=7 kraken/1m0s 60=6 120=8", "/1m0s 60=5 120=6"
	for _, c := range []struct{ exchange, file, want string }{
		{"", "time,coinbase,kraken\n@00:00Z,5.5,\n@01:00Z,,6\n@02:00Z,7,8", both},
		{"", "My prices\n\nDate;Coinbase (USD);KRAKEN\n01.03.2026 00:02;7;8\n01.03.2026 00:01;;6\n01.03.2026 00:00;5,5;\n;;", both},
		{"", ",unix,pair,coinbase,kraken\n0,1772323200,ETH-USD,5.5,\n1,1772323260,ETH-USD,,6\n2,1772323320,ETH-USD,7,8", both},
		{"okx", "time,price\n@00:00.2Z,5\n@00:00.7Z,6\n@00:01Z,", "okx/1s 0=5 0=6"},
		{"okx", "close_time,open,close\n@01:00Z,1,5\n@02:00Z,1,6", "okx" + candles},
		{"gemini", "https://example.com\nunix,symbol,open,close\n1772323260,ETH/USD,1,6\n1772323200,ETH/USD,1,5", "gemini" + candles},
		{"okx", "t,o,h,l,c\n@00:00Z,1,9,1,5\n@01:00Z,1,9,1,6", "okx" + candles},
		{"okx", "time,Open Price,Close Price\n@00:00Z,1,5\n@01:00Z,1,6", "okx" + candles},
		{"", "time,okx,volume\n@01:00Z,5,100\n@02:00Z,6,0", "okx" + candles},
		{"kraken", "1772323200,1,9,1,5,20,3\n1772323260,1,9,1,6,20,3", "kraken" + candles},
		{"kraken", "1772323260,5,0.1\n1772323320,6,0.2", "kraken" + candles},
		{"binance", "1772323200000000,1,9,1,5,2,0,3,4,1,1,0\n1772323260000000,1,9,1,6,2,0,3,4,1,1,0", "binance" + candles},
	} {
		if got, err := readSeries(c.exchange, c.file); err != nil || got != c.want {
			t.Errorf("%q: got %s, %v; want %s", c.file, got, err, c.want)
		}
	}
}

func TestReadSeriesNamesTheCauseOfAMistake(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ exchange, file, want string }{
		{"", "time,open,close\n@00:00Z,1,2", "kraken=FILE"},
		{"", "time,a,b\n@00:00Z,1,2\n@01:00Z,1,0", "column b: line 3"},
		{"", "time,a,b\n@00:00Z,1,\n@01:00Z,1,", "column b…no prices"},
		{"", "time,a,b\n@00:00Z,1,2\n,,3\n@01:00Z,1,2", "line 3…not a time"},
		{"", "date,a\n01/02/2026,1\n01/03/2026,2", "ambiguous"}, // a day apart, or a month
		{"kraken", "1772323200,5,0.1\n1772323260,x,0.1", "line 2"},
		{"okx", "1772323200,5,0.1", "no header"},
	} {
		if _, err := readSeries(c.exchange, c.file); !message.Mentions(fmt.Sprint(err), c.want) {
			t.Errorf("%q: got the error %v, want %s", c.file, err, c.want)
		}
	}
}
