package source

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
)

// syntheticDigits is the number of significant digits in a synthetic price.
const syntheticDigits = 6

// dollarLevels has rough US dollar prices at the start of the built-in recording. They only have to look right.
var dollarLevels = map[string]string{
	"BTC": "101500", "WBTC": "101500", "ETH": "3270", "WETH": "3270", "STETH": "3270", "SOL": "155", "BNB": "935",
	"XRP": "2.2", "DOGE": "0.163", "ADA": "0.52", "TRX": "0.285", "AVAX": "16", "LINK": "14.7", "DOT": "2.5",
	"LTC": "86", "BCH": "480", "UNI": "5.1", "AAVE": "190", "XLM": "0.27", "ATOM": "2.5", "NEAR": "1.85",
	"SUI": "2", "ARB": "0.25", "OP": "0.35", "POL": "0.16", "SHIB": "0.0000089", "PEPE": "0.0000056",
	"PAXG": "3930", "EUR": "1.15", "GBP": "1.3", "CHF": "1.23", "JPY": "0.0065", "DAI": "1", "PYUSD": "1",
}

// isCurrency reports whether a symbol is a fiat currency or a stablecoin, which stays at its level.
func isCurrency(symbol string) bool {
	return strings.HasPrefix(symbol, "USD") ||
		slices.Contains([]string{"EUR", "GBP", "CHF", "JPY", "DAI", "PYUSD"}, symbol)
}

// dollarLevel returns the US dollar price around which an asset's synthetic prices move. An unknown asset gets
// an arbitrary level between 0.1 and 1,000.
func dollarLevel(symbol string) price.Price {
	text, known := dollarLevels[symbol]
	switch {
	case known:
	case isCurrency(symbol):
		text = "1"
	default:
		n := hashOf(symbol, 0, 0)
		digits := fmt.Sprint(1000 + n%9000)
		point := n / 9000 % 4
		text = "0" + digits[:point] + "." + digits[point:]
	}
	level, _ := price.Parse(text) // never fails
	return level
}

// drift returns an asset's own movement at a row of the recording, in ppm. It resembles a random walk, but needs
// no state, so that every Replay computes the same value. It is the sum of fast and slow waves, each of which
// runs straight from one pseudorandom height to the next.
func drift(symbol string, row int64) (ppm int64) {
	for period, amplitude := int64(1), int64(1500); period <= 64; period, amplitude = 4*period, amplitude*5/2 {
		height := func(i int64) int64 { return hashOf(symbol, period, i)%(2*amplitude+1) - amplitude }
		from, to := height(row/period), height(row/period+1)
		ppm += from + (to-from)*(row%period)/period
	}
	return ppm
}

// hashOf returns a non-negative pseudorandom number.
func hashOf(symbol string, period, i int64) int64 {
	digest := sha256.Sum256(fmt.Appendf(nil, "%s %d %d", symbol, period, i))
	return int64(binary.BigEndian.Uint32(digest[:]))
}
