package recording

import (
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
)

// selectPair keeps the rows of the recording's pair, if the rows have symbols.
func (r *recording) selectPair() error {
	if !slices.ContainsFunc(r.rows, func(row *row) bool { return row.symbol != "" }) {
		return nil
	}
	for _, row := range r.rows {
		if row.symbol == "" {
			return refuse(row.line, "the row has no pair: fill it in, or remove the column")
		}
	}
	symbol, err := r.findSymbol()
	if err != nil {
		return err
	}
	r.rows = slices.DeleteFunc(r.rows, func(row *row) bool { return plainName(row.symbol) != symbol })
	return nil
}

// findSymbol returns the plain name of the pair in the file: its own, or else the only one that resembles it.
func (r *recording) findSymbol() (string, error) {
	own := plainName(string(r.pair))
	if slices.ContainsFunc(r.rows, func(row *row) bool { return plainName(row.symbol) == own }) {
		return own, nil
	}
	first := slices.IndexFunc(r.rows, r.resemblesPair)
	if first < 0 {
		const format = "its pair is %.40q, and no row has %s: choose a pair of the file, or remove the column"
		return "", refuse(r.rows[0].line, format, r.rows[0].symbol, r.pair)
	}
	symbol := plainName(r.rows[first].symbol)
	for _, row := range r.rows {
		if plainName(row.symbol) != symbol && r.resemblesPair(row) {
			const format = "both %.40q and %.40q may mean %s: keep the rows of one"
			return "", refuse(row.line, format, r.rows[first].symbol, row.symbol, r.pair)
		}
	}
	return symbol, nil
}

// resemblesPair accepts ETH, ETHUSDT, XETHZUSD and X:ETHUSD for ETH-USD. Some exchanges write XBT for BTC.
func (r *recording) resemblesPair(row *row) bool {
	base, quote := currencies(r.pair)
	symbol := strings.ReplaceAll(plainName(row.symbol), "xbt", "btc")
	_, behind, hasBase := strings.Cut(symbol, base)
	return symbol == base || (hasBase && strings.HasPrefix(strings.TrimLeft(behind, "xz"), quote))
}

// currencies returns the two parts of a pair, in lower case.
func currencies(pair price.Pair) (base, quote string) {
	base, quote, _ = strings.Cut(strings.ToLower(string(pair)), "-")
	return base, quote
}
