// Package price compares, converts and formats prices without floating point. It may use package global, but no
// network or disk.
//
// A [Price] is an exact decimal with 18 places, the same value that messages, signatures and database tables carry.
// [Parse] reads one, [Price.String] and [Price.Fixed] format it, and [Price.Compare] and [Price.Within] compare two.
// For other arithmetic, convert it to an integer:
//
//	word := p.Word()
//	fmt.Println(new(big.Int).SetBytes(word[:]))
//
// A [Pair] such as "ETH-USD" is the market that a price belongs to. A [Quote] is what a source gives a node.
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

	"github.com/holiman/uint256"

	"github.com/gossip-price/gossip-price/global"
)

// Decimals is the number of decimal places in a Price.
const Decimals = 18

const (
	// maxWhole and maxFraction are the maximum numbers of digits that Parse accepts before and after the
	// point.
	maxWhole    = 20
	maxFraction = 30
	// one is the price 1 scaled by 10^18.
	one = 1e18
	// limit is the exclusive upper bound of a scaled price, chosen to fit a numeric(38,18) column.
	limit = 100_000_000_000_000_000_000_000_000_000_000_000_000
	// million is the denominator of ppm.
	million = 1_000_000
)

// Price is a positive decimal with 18 decimal places, at least 10^-18 and below 10^20. Prices can be compared
// with ==. The zero value means "no price".
type Price struct {
	hi, lo uint64 // price x 10^18, below limit, so hi is below 2^63
}

// Parse parses a decimal matching ^[0-9]{1,20}(\.[0-9]{1,30})?$ and rounds it half to even at 18 decimals. It
// rejects anything else (a sign, an exponent, a space, "NaN") and numbers that round to 0 or 10^20. Errors
// wrap global.ErrMalformed.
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

// ParseExact parses only the canonical form that Price.String produces, so that signed text has a single
// representation. s must match ^(0|[1-9][0-9]{0,19})(\.[0-9]{0,17}[1-9])?$ and be above 0. Errors wrap
// global.ErrMalformed.
func ParseExact(s string) (Price, error) {
	whole, fraction, ok := cutDecimal(s)
	if (len(whole) > 1 && whole[0] == '0') || len(fraction) > Decimals || strings.HasSuffix(fraction, "0") {
		return Price{}, fmt.Errorf("parse price %.60q: %w: want no redundant zeros and at most %d decimals",
			s, global.ErrMalformed, Decimals)
	}
	if !ok || s == "0" {
		return Parse(s) // let Parse produce the error
	}
	return fromDigits(whole, fraction), nil
}

// cutDecimal splits s at its first decimal point and reports whether s has the syntax that Parse accepts.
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

// countDigits returns the number of leading digits in s.
func countDigits(s string) int {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return i
		}
	}
	return len(s)
}

// fromDigits builds a price from at most maxWhole integer digits and at most Decimals fractional digits.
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

// AppendText appends the result of String to b.
func (p Price) AppendText(b []byte) []byte {
	upper, lower := bits.Div64(p.hi, p.lo, 10*one) // lower is the units digit followed by the 18 decimals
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

// String formats p as a decimal without an exponent or redundant zeros, such as "3270.54", "12" or
// "0.000000000000000001". The zero Price is "0".
func (p Price) String() string { return string(p.AppendText(make([]byte, 0, maxWhole+1+Decimals))) }

// MarshalText returns the result of String, so that JSON encodes p as a string. It fails for the zero Price.
func (p Price) MarshalText() ([]byte, error) {
	if p.IsZero() {
		return nil, errors.New("marshal price: no price")
	}
	return p.AppendText(nil), nil
}

// UnmarshalText parses text with Parse. It leaves p unchanged on error.
func (p *Price) UnmarshalText(text []byte) error {
	parsed, err := Parse(string(text))
	if err == nil {
		*p = parsed
	}
	return err
}

// IsZero reports whether p is the zero Price, which means "no price".
func (p Price) IsZero() bool { return p == Price{} }

// Compare returns -1, 0 or +1 if p is less than, equal to or greater than other.
func (p Price) Compare(other Price) int {
	switch {
	case p == other:
		return 0
	case p.hi < other.hi || (p.hi == other.hi && p.lo < other.lo):
		return -1
	}
	return +1
}

// Within reports whether p differs from seen by at most ppm millionths of seen, that is, whether |p - seen| x
// 10^6 <= seen x ppm. The comparison is exact. It returns false if either price is zero.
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

// Parts returns highest - lowest in millionths of p, rounded down and capped at math.MaxInt64. It returns 0
// if lowest >= highest or p is zero.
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

// Float returns an approximation of the price. Use it only for charts and metrics.
func (p Price) Float() float64 {
	f, _ := strconv.ParseFloat(p.String(), 64) // can't fail for a decimal
	return f
}

// Word returns p x 10^18 as an Ethereum ABI uint256 (32 bytes, big-endian), the form that EIP-712 hashes.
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

// Times returns p x numerator / denominator, rounded down. It returns zero if the result is out of range.
func (p Price) Times(numerator, denominator uint64) Price {
	product := p.wide()
	product.Mul(product, uint256.NewInt(numerator))
	return narrow(product.Div(product, uint256.NewInt(denominator)))
}

// Mul returns p x other, truncated at 18 decimals and rounded to the given number of significant digits. It
// returns zero if the result is out of range.
func (p Price) Mul(other Price, digits int) Price { return ratio(p, other, Price{lo: one}, digits) }

// Div is like Mul, but returns p / other. It returns zero if other is zero.
func (p Price) Div(other Price, digits int) Price { return ratio(p, Price{lo: one}, other, digits) }

// ratio returns a x b / c.
func ratio(a, b, c Price, digits int) Price {
	product := a.wide()
	product.Mul(product, b.wide())                                       // each factor is below 2^127
	return narrow(roundToDigits(product.Div(product, c.wide()), digits)) // division by zero yields 0
}

// Inverse returns 1 / p, rounded to the given number of significant digits. It returns zero if p is zero or
// the result is out of range.
func (p Price) Inverse(digits int) Price { return Price{lo: one}.Div(p, digits) }

// narrow converts a scaled value to a Price, or returns zero if it is out of range.
func narrow(scaled *uint256.Int) Price {
	p := Price{scaled[1], scaled[0]}
	if scaled[2]|scaled[3] != 0 || p.Compare(Price{limit >> 64, limit & math.MaxUint64}) >= 0 {
		return Price{}
	}
	return p
}

func (p Price) wide() *uint256.Int { return &uint256.Int{p.lo, p.hi} }

// LowerMedian sorts prices in place and returns the element at index (n-1)/2, which for an even count is the
// lower of the two middle prices. It returns zero for an empty slice.
func LowerMedian(prices []Price) Price {
	if len(prices) == 0 {
		return Price{}
	}
	slices.SortFunc(prices, Price.Compare)
	return prices[(len(prices)-1)/2]
}

// maxSymbol is the maximum length of a base or quote symbol.
const maxSymbol = 12

// Pair identifies a market as BASE-QUOTE. For example, "ETH-USD" is the price of one ETH in USD.
type Pair string

// ParsePair parses a pair matching ^[A-Z0-9]{1,12}-[A-Z0-9]{1,12}$. Errors wrap global.ErrMalformed.
func ParsePair(s string) (Pair, error) {
	base, quote, _ := strings.Cut(s, "-")
	if !isSymbol(base) || !isSymbol(quote) {
		return "", fmt.Errorf("parse pair %.40q: %w: want BASE-QUOTE, each 1 to %d uppercase letters or digits",
			s, global.ErrMalformed, maxSymbol)
	}
	return Pair(s), nil
}

// isSymbol reports whether s consists of 1 to maxSymbol uppercase letters or digits.
func isSymbol(s string) bool {
	for i := range len(s) {
		if c := s[i]; (c < 'A' || c > 'Z') && (c < '0' || c > '9') {
			return false
		}
	}
	return s != "" && len(s) <= maxSymbol
}

// Base returns the base symbol, such as "ETH" in "ETH-USD".
func (p Pair) Base() string {
	base, _, _ := strings.Cut(string(p), "-")
	return base
}

// Quote returns the quote symbol, such as "USD" in "ETH-USD".
func (p Pair) Quote() string {
	_, quote, _ := strings.Cut(string(p), "-")
	return quote
}

// Mean accumulates a weighted mean of prices. Its sums are exact as long as the total weight is below 2^64.
// The zero value is an empty Mean.
type Mean struct {
	sum    uint256.Int // sum of scaled price x weight
	weight uint64
}

// Add adds a price with the given weight.
func (m *Mean) Add(p Price, weight uint64) {
	product := p.wide()
	product.Mul(product, uint256.NewInt(weight))
	m.Merge(Mean{sum: *product, weight: weight})
}

// Merge adds all prices accumulated in other.
func (m *Mean) Merge(other Mean) {
	m.sum.Add(&m.sum, &other.sum)
	m.weight += other.weight
}

// Remove takes out the prices accumulated in other, which must have been added.
func (m *Mean) Remove(other Mean) {
	m.sum.Sub(&m.sum, &other.sum)
	m.weight -= other.weight
}

// Weight returns the total weight.
func (m *Mean) Weight() uint64 { return m.weight }

// Price returns the mean, rounded half up to the given number of significant digits and truncated at 18
// decimals. It returns zero if the total weight is zero.
func (m *Mean) Price(digits int) Price {
	mean := new(uint256.Int).Div(&m.sum, uint256.NewInt(m.weight)) // division by zero yields 0
	return narrow(roundToDigits(mean, digits))
}

// roundToDigits rounds n half up to the given number of significant digits, in place.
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

// PercentChange formats the change from p to the given price as a percentage, such as "1.25", "-0.03" or
// "0.00". It rounds half away from zero to the given number of decimals, and returns "" if either price is
// zero.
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

// Places returns the number of decimal places in the result of String.
func (p Price) Places() int {
	_, fraction, _ := strings.Cut(p.String(), ".")
	return len(fraction)
}

// Fixed formats p with exactly the given number of decimals, padding with zeros or rounding half up.
func (p Price) Fixed(decimals int) string {
	return new(big.Rat).SetFrac(p.wide().ToBig(), big.NewInt(one)).FloatString(decimals)
}
