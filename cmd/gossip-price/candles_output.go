package main

import (
	"io"
	"strconv"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
)

// candleWriter writes candles as JSON lines, as CSV, or as a table for people.
type candleWriter struct {
	formatFlags
	out    io.Writer
	begun  bool // the header is written
	places int  // the most decimals of the prices so far; a table pads all prices to them
}

// write writes candles, and the header before the first ones.
func (w *candleWriter) write(candles []store.Candle) error {
	if w.json {
		return writeJSONLines(w.out, candles)
	}
	var records [][]string
	if !w.begun {
		records = append(records, store.CandleHeader())
		w.begun = true
	}
	if w.csv {
		for i := range candles {
			records = append(records, store.CandleRecord(&candles[i]))
		}
		return writeCSV(w.out, records)
	}
	for i := range candles {
		c := &candles[i]
		w.places = max(w.places, c.Open.Places(), c.High.Places(), c.Low.Places(), c.Close.Places())
	}
	for i := range candles {
		records = append(records, w.cells(&candles[i]))
	}
	return writeTable(w.out, records, 2)
}

// cells returns a line of the table, in the order of store.CandleHeader.
func (w *candleWriter) cells(c *store.Candle) []string {
	return []string{
		input.FormatTime(c.Start.Time),
		string(c.Pair),
		c.Open.Fixed(w.places),
		c.High.Fixed(w.places),
		c.Low.Fixed(w.places),
		c.Close.Fixed(w.places),
		strconv.Itoa(c.Count),
		c.TWAP.Fixed(w.places + 2),
	}
}
