package main

import (
	"strconv"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
)

var candleColumns = []column{
	{title: "start"},
	{title: "pair"},
	{title: "open", right: true},
	{title: "high", right: true},
	{title: "low", right: true},
	{title: "close", right: true},
	{title: "count", right: true},
	{title: "twap", right: true},
}

// write writes a page of candles. A table pads all prices to the most decimals seen so far.
func (l *candleListing) write(candles []store.Candle) error {
	for i := range candles {
		c := &candles[i]
		l.places = max(l.places, c.Open.Places(), c.High.Places(), c.Low.Places(), c.Close.Places())
	}
	return l.out.write(candles)
}

// cells returns a line of the table, in the order of candleColumns.
func (l *candleListing) cells(c *store.Candle) []string {
	return []string{
		input.FormatTime(c.Start.Time),
		string(c.Pair),
		c.Open.Fixed(l.places),
		c.High.Fixed(l.places),
		c.Low.Fixed(l.places),
		c.Close.Fixed(l.places),
		strconv.Itoa(c.Count),
		c.TWAP.Fixed(l.places + 2),
	}
}
