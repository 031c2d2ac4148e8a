// Package price has the prices of the network: Price, a fixed-point number, and Pair, the market that it belongs to.
//
// No price is ever a float: messages, signatures and tables all have the exact decimal.
package price

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holiman/uint256"

	"github.com/gossip-price/gossip-price/global"
)

// Decimals is the number of decimal places that a Price keeps.
const Decimals = 18

const (
	// maxWhole and maxFraction are the most digits that Parse takes before and after the point.
	maxWhole    = 20
	maxFraction = 30
	// one is the price 1, scaled.
	one = 1e18
	// limit is the exclusive upper bound of a scaled price: what a column numeric(38,18) holds.
	limit = 100_000_000_000_000_000_000_000_000_000_000_000_000
	// million is the denominator of ppm.
	million = 1_000_000
)

// Price is a positive decimal with 18 decimal places, at least 10^-18 and below 10^20. Prices compare with ==. The zero
// value is "no price".
type Price struct {
	hi, lo uint64 // price x 10^18, below limit, so hi is below 2^63
}

// Parse reads a decimal of the form ^[0-9]{1,20}(\.[0-9]{1,30})?$ and rounds it half to even at 18 decimals. Any other
// form (a sign, an exponent, a space, "NaN") is refused, as is a number that rounds to 0 or to 10^20: the error wraps
// global.ErrMalformed.
func Parse(s string) (Price, error) {
	whole, fraction, ok := cutDecimal(s)
	if !ok {
		return Price{}, fmt.Errorf("parse price %.60q: %w: want up to %d digits and up to %d decimals",
			s, global.ErrMalformed, maxWhole, maxFraction)
	}
	kept := fraction[:min(len(fraction), Decimals)]
	p := fromDigits(whole, kept)
	rest := fraction[len(kept):]
	half := "500000000000"[:len(rest)]
	if rest != "" && (rest > half || (rest == half && p.lo%2 == 1)) {
		p = p.plus(1)
	}
	if p.IsZero() || p.Compare(Price{limit >> 64, limit & math.MaxUint64}) >= 0 {
		return Price{}, fmt.Errorf("parse price %.60q: %w: want at least 10^-%d and less than 10^%d",
			s, global.ErrMalformed, Decimals, maxWhole)
	}
	return p, nil
}

// ParseExact reads the one text that Price.String writes for a price, ^(0|[1-9][0-9]{0,19})(\.[0-9]{0,17}[1-9])?$ and
// above 0, so that signed text has one form. Anything else is an error that wraps global.ErrMalformed.
func ParseExact(s string) (Price, error) {
	whole, fraction, ok := cutDecimal(s)
	if (len(whole) > 1 && whole[0] == '0') || len(fraction) > Decimals || strings.HasSuffix(fraction, "0") {
		return Price{}, fmt.Errorf("parse price %.60q: %w: want no needless zeros and up to %d decimals",
			s, global.ErrMalformed, Decimals)
	}
	if !ok || s == "0" {
		return Parse(s) // for its error
	}
	return fromDigits(whole, fraction), nil
}

// cutDecimal cuts s at its first point, and reports whether it has the form that Parse reads.
func cutDecimal(s string) (whole, fraction string, ok bool) {
	point := countDigits(s)
	if point == len(s) {
		return s, "", point > 0 && point <= maxWhole
	}
	if s[point] != '.' {
		whole, fraction, _ = strings.Cut(s, ".")
		return whole, fraction, false
	}
	fraction = s[point+1:]
	wholeOK := point > 0 && point <= maxWhole
	fractionOK := fraction != "" && len(fraction) <= maxFraction && countDigits(fraction) == len(fraction)
	return s[:point], fraction, wholeOK && fractionOK
}

// countDigits returns with how many digits s begins.
func countDigits(s string) int {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return i
		}
	}
	return len(s)
}

// fromDigits returns the price of at most maxWhole digits before the point and Decimals digits after it.
func fromDigits(whole, fraction string) Price {
	var p Price
	for i := range len(whole) {
		p = p.multiply(10).plus(uint64(whole[i] - '0'))
	}
	p = p.multiply(one)
	unit := uint64(one)
	for i := range len(fraction) {
		unit /= 10
		p = p.plus(unit * uint64(fraction[i]-'0'))
	}
	return p
}

// multiply returns p x n, which must fit into 128 bits.
func (p Price) multiply(n uint64) Price {
	hi, lo := bits.Mul64(p.lo, n)
	return Price{p.hi*n + hi, lo}
}

func (p Price) plus(n uint64) Price {
	lo, carry := bits.Add64(p.lo, n, 0)
	return Price{p.hi + carry, lo}
}

// AppendText appends what String returns to b.
func (p Price) AppendText(b []byte) []byte {
	upper, lower := bits.Div64(p.hi, p.lo, 10*one) // the 19 digits of lower begin with the last one before the point
	if upper > 0 {
		b = strconv.AppendUint(b, upper, 10)
	}
	b = append(b, '0'+byte(lower/one))
	fraction := lower % one
	if fraction > 0 {
		b = append(b, '.')
	}
	for fraction > 0 {
		fraction *= 10
		b = append(b, '0'+byte(fraction/one))
		fraction %= one
	}
	return b
}

// String returns p as a decimal without exponent or needless zeros: "3270.54", "12", "0.000000000000000001". "No price"
// is "0".
func (p Price) String() string { return string(p.AppendText(make([]byte, 0, maxWhole+1+Decimals))) }

// MarshalText returns p in the form of Price.String, so that JSON has it as a string. "No price" has no text: it is an
// error.
func (p Price) MarshalText() ([]byte, error) {
	if p.IsZero() {
		return nil, errors.New("marshal price: no price")
	}
	return p.AppendText(nil), nil
}

// UnmarshalText reads what Parse reads and returns its errors. On an error p keeps its value.
func (p *Price) UnmarshalText(text []byte) error {
	parsed, err := Parse(string(text))
	if err == nil {
		*p = parsed
	}
	return err
}

// IsZero reports whether p is "no price".
func (p Price) IsZero() bool { return p == Price{} }

// Compare returns -1, 0 or +1 if p is below, equal to or above other.
func (p Price) Compare(other Price) int {
	switch {
	case p == other:
		return 0
	case p.hi < other.hi || (p.hi == other.hi && p.lo < other.lo):
		return -1
	}
	return +1
}

// Within reports whether p deviates from seen by at most ppm millionths of seen: |p - seen| x 10^6 <= seen x ppm,
// exactly. It is false if one of them is "no price".
func (p Price) Within(seen Price, ppm uint64) bool {
	if p.IsZero() || seen.IsZero() {
		return false
	}
	return p.distance(seen).product(million).atMost(seen.product(ppm))
}

// distance returns |p - other|.
func (p Price) distance(other Price) Price {
	if p.Compare(other) < 0 {
		p, other = other, p
	}
	lo, borrow := bits.Sub64(p.lo, other.lo, 0)
	return Price{p.hi - other.hi - borrow, lo}
}

// uint192 holds the product of a scaled price and a uint64.
type uint192 struct{ hi, mid, lo uint64 }

func (p Price) product(n uint64) uint192 {
	overflow, lo := bits.Mul64(p.lo, n)
	hi, mid := bits.Mul64(p.hi, n)
	mid, carry := bits.Add64(mid, overflow, 0)
	return uint192{hi + carry, mid, lo}
}

func (n uint192) atMost(other uint192) bool {
	_, borrow := bits.Sub64(other.lo, n.lo, 0)
	_, borrow = bits.Sub64(other.mid, n.mid, borrow)
	_, borrow = bits.Sub64(other.hi, n.hi, borrow)
	return borrow == 0
}

// Parts returns highest - lowest in millionths of p, rounded down, at most math.MaxInt64. It is 0 if lowest is not
// below highest or if p is "no price".
func (p Price) Parts(lowest, highest Price) int64 {
	if p.IsZero() || lowest.Compare(highest) >= 0 {
		return 0
	}
	product := highest.distance(lowest).product(million)
	parts := &uint256.Int{product.lo, product.mid, product.hi}
	parts.Div(parts, p.wide())
	if !parts.IsUint64() || parts.Uint64() > math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(parts.Uint64())
}

// Word returns price x 10^18 as a uint256 of the Ethereum ABI: 32 bytes, big-endian, as EIP-712 hashes it.
func (p Price) Word() (word [32]byte) {
	binary.BigEndian.PutUint64(word[16:], p.hi)
	binary.BigEndian.PutUint64(word[24:], p.lo)
	return word
}

// Middle returns (p + other) / 2, rounded down.
func (p Price) Middle(other Price) Price {
	lo, carry := bits.Add64(p.lo, other.lo, 0)
	hi := p.hi + other.hi + carry // each is below 2^63
	return Price{hi >> 1, hi<<63 | lo>>1}
}

// Times returns p x numerator / denominator, rounded down. It is "no price" if that is no price.
func (p Price) Times(numerator, denominator uint64) Price {
	product := p.wide()
	product.Mul(product, uint256.NewInt(numerator))
	return narrow(product.Div(product, uint256.NewInt(denominator)))
}

// Inverse returns 1 / p, rounded to so many significant digits. It is "no price" if that is no price.
func (p Price) Inverse(digits int) Price {
	if p.IsZero() {
		return Price{}
	}
	inverse := uint256.NewInt(one)
	inverse.Mul(inverse, inverse).Div(inverse, p.wide())
	return narrow(roundToDigits(inverse, digits))
}

// narrow returns a scaled price, or "no price" if it is none.
func narrow(scaled *uint256.Int) Price {
	p := Price{scaled[1], scaled[0]}
	if scaled[2]|scaled[3] != 0 || p.Compare(Price{limit >> 64, limit & math.MaxUint64}) >= 0 {
		return Price{}
	}
	return p
}

func (p Price) wide() *uint256.Int { return &uint256.Int{p.lo, p.hi} }

// LowerMedian sorts prices in place and returns number floor((n-1)/2) of the ascending order, counted from 0. Of none
// it is "no price".
func LowerMedian(prices []Price) Price {
	if len(prices) == 0 {
		return Price{}
	}
	slices.SortFunc(prices, Price.Compare)
	return prices[(len(prices)-1)/2]
}

// maxSymbol is the length of the longest symbol on either side of a pair.
const maxSymbol = 12

// Pair names a market, base before quote: "ETH-USD" is the price of one ETH in USD.
type Pair string

// ParsePair reads a pair of the form ^[A-Z0-9]{1,12}-[A-Z0-9]{1,12}$. Every other string is refused with an error that
// wraps global.ErrMalformed.
func ParsePair(s string) (Pair, error) {
	base, quote, _ := strings.Cut(s, "-")
	if !isSymbol(base) || !isSymbol(quote) {
		return "", fmt.Errorf("parse pair %.40q: %w: want BASE-QUOTE, 1 to %d capital letters or digits each",
			s, global.ErrMalformed, maxSymbol)
	}
	return Pair(s), nil
}

// isSymbol reports whether s is one to maxSymbol capital letters or digits.
func isSymbol(s string) bool {
	for i := range len(s) {
		if c := s[i]; (c < 'A' || c > 'Z') && (c < '0' || c > '9') {
			return false
		}
	}
	return s != "" && len(s) <= maxSymbol
}

// Base returns the symbol before the dash, "ETH" of "ETH-USD".
func (p Pair) Base() string {
	base, _, _ := strings.Cut(string(p), "-")
	return base
}

// Quote returns the symbol after the dash, "USD" of "ETH-USD".
func (p Pair) Quote() string {
	_, quote, _ := strings.Cut(string(p), "-")
	return quote
}

// Quote is the price of one pair as this node observes it.
type Quote struct {
	Pair  Pair
	Price Price // "no price" if the sources have none that can be signed; Sources says why
	// At is the time, in UTC, at which the source's answer had been read.
	At time.Time
	// Recorded is true if the source says that it replays recorded prices: they are not live.
	Recorded bool
	// MadeUp is true if the source says that it has no recording of this pair either.
	MadeUp bool
	// Sources says what each source answered for the pair, in the order of GP_SOURCES.
	Sources []SourcePrice
}

// ErrNotAsked is in a SourcePrice if the source was asked for other pairs: its answer is not missing.
var ErrNotAsked = errors.New("not asked: too many pairs for one attempt")

// ErrNoSuchPair is in a SourcePrice if the source does not have the pair.
var ErrNoSuchPair = errors.New("does not have the pair")

// SourcePrice is what one source answered for a pair.
type SourcePrice struct {
	Source string        // such as "kraken"
	Price  Price         // "no price" if Err is set
	Took   time.Duration // from the begin of the fetch to the answer
	Err    error         // why there is no price
}

// Mean is a weighted mean of prices. Its sums are exact while the weights add up to less than 2^64. The zero
// value has no prices.
type Mean struct {
	sum    uint256.Int // of scaled price x weight
	weight uint64
}

// Add adds a price with its weight.
func (m *Mean) Add(p Price, weight uint64) {
	product := p.wide()
	product.Mul(product, uint256.NewInt(weight))
	m.Merge(Mean{sum: *product, weight: weight})
}

// Merge adds all prices of another mean.
func (m *Mean) Merge(other Mean) {
	m.sum.Add(&m.sum, &other.sum)
	m.weight += other.weight
}

// Price returns the mean, rounded half up to so many significant digits, and cut at 18 decimals. It is "no
// price" if the weights add up to zero.
func (m *Mean) Price(digits int) Price {
	mean := new(uint256.Int).Div(&m.sum, uint256.NewInt(m.weight)) // 0 for a weight of 0
	return narrow(roundToDigits(mean, digits))
}

// roundToDigits rounds a number half up to so many significant digits, in place.
func roundToDigits(n *uint256.Int, digits int) *uint256.Int {
	surplus := len(n.Dec()) - digits
	if surplus <= 0 {
		return n
	}
	unit := new(uint256.Int).Exp(uint256.NewInt(10), uint256.NewInt(uint64(surplus)))
	half := new(uint256.Int).Rsh(unit, 1)
	return n.Add(n, half).Div(n, unit).Mul(n, unit)
}

// Min returns the lower of two prices.
func Min(a, b Price) Price {
	if b.Compare(a) < 0 {
		return b
	}
	return a
}

// Max returns the higher of two prices.
func Max(a, b Price) Price {
	if b.Compare(a) > 0 {
		return b
	}
	return a
}

// PercentChange returns by how many percent the price to is above p, rounded half away from zero to so many
// decimals: "1.25", "-0.03", "0.00". It is empty if one of them is "no price".
func (p Price) PercentChange(to Price, decimals int) string {
	if p.IsZero() || to.IsZero() {
		return ""
	}
	from := p.wide().ToBig()
	difference := new(big.Int).Sub(to.wide().ToBig(), from)
	difference.Mul(difference, big.NewInt(100))
	text := new(big.Rat).SetFrac(difference, from).FloatString(decimals)
	if strings.Trim(text, "-0.") == "" {
		return strings.TrimPrefix(text, "-")
	}
	return text
}

// Places returns how many decimals Price.String writes.
func (p Price) Places() int {
	_, fraction, _ := strings.Cut(p.String(), ".")
	return len(fraction)
}

// Fixed returns p with exactly so many decimals: with zeros added, or rounded half up.
func (p Price) Fixed(decimals int) string {
	return new(big.Rat).SetFrac(p.wide().ToBig(), big.NewInt(one)).FloatString(decimals)
}
