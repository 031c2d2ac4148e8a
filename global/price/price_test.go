package price_test

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// These are the protocol's grammars for the input of Parse and ParseExact.
const (
	grammar = `^[0-9]{1,20}(\.[0-9]{1,30})?$`
	exact   = `^(0|[1-9][0-9]{0,19})(\.[0-9]{0,17}[1-9])?$`
)

const top = "99999999999999999999.999999999999999999"

// The reference is the protocol's grammars and math/big's rational numbers.
func TestParseMatchesGrammarAndBigRat(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		checkParse(t, rapid.OneOf(
			rapid.StringMatching(`[0-9]{1,20}(\.[0-9]{1,30})?`),
			rapid.StringMatching(`[0-9]{1,21}\.[0-9]{17,19}[05][0-9]?0{0,12}`),
			rapid.StringMatching(`9{20}\.9{17,19}[4-6]?[0-9]{0,3}`),
			rapid.StringMatching(`0{1,3}\.0{17,18}[0-9]{0,12}`),
			rapid.StringMatching(`[-+0-9.eE ]{0,60}`),
		).Draw(t, "decimal"))
	})
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		"3270.54", "0012.500", "0.000000000000000000500000000001", "0.0000000000000000015", "0.0000000000000000025",
		"0.0000000000000000025000001", "1.9999999999999999995", top + "4", top + "5", "0.0000000000000000005", "0", "", ".", ".5",
		"5.", "1.2.3", "-1", "1\n", "1e400", "NaN", "١", "100000000000000000000", strings.Repeat("9", 1<<20),
		"1." + strings.Repeat("0", 29) + "9", "1." + strings.Repeat("0", 31),
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) { checkParse(t, s) })
}

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

func checkParse(t failer, s string) {
	t.Helper()
	got, err := price.Parse(s)
	want := reference(s)
	if want == nil {
		if !errors.Is(err, global.ErrMalformed) || !got.IsZero() || len(err.Error()) > 700 {
			t.Fatalf("Parse(%.50q) = %s, %v; want a short ErrMalformed", s, got, err)
		}
	} else if err != nil || scaled(got).Cmp(want) != 0 {
		t.Fatalf("Parse(%q) = %s, %v; want %s x 10^-18", s, got, err, want)
	}
	same, err := price.ParseExact(s)
	canonical := want != nil && regexp.MustCompile(exact).MatchString(s)
	if canonical != (err == nil) || (canonical && (same != got || got.String() != s)) {
		t.Fatalf("ParseExact(%q) = %s, %v; Parse gives %s; want the same if the text is canonical (%t), else an error",
			s, same, err, got, canonical)
	}
}

// reference returns price x 10^18, or nil if s must be rejected.
func reference(s string) *big.Int {
	if !regexp.MustCompile(grammar).MatchString(s) {
		return nil
	}
	r, ok := new(big.Rat).SetString(s)
	if !ok {
		return nil
	}
	r.Mul(r, new(big.Rat).SetInt(power(price.Decimals)))
	whole, rest := new(big.Int).DivMod(r.Num(), r.Denom(), new(big.Int))
	switch rest.Lsh(rest, 1).Cmp(r.Denom()) {
	case +1:
		whole.Add(whole, big.NewInt(1))
	case 0:
		whole.Add(whole, big.NewInt(int64(whole.Bit(0))))
	}
	if whole.Sign() == 0 || whole.Cmp(power(38)) >= 0 {
		return nil
	}
	return whole
}

func power(n int64) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(n), nil) }

// scaled returns price x 10^18.
func scaled(p price.Price) *big.Int {
	word := p.Word()
	return new(big.Int).SetBytes(word[:])
}

// unscaled returns the price n / 10^18.
func unscaled(t failer, n *big.Int) price.Price {
	t.Helper()
	p, err := price.Parse(new(big.Rat).SetFrac(n, power(price.Decimals)).FloatString(price.Decimals))
	if err != nil {
		t.Fatalf("price of %s: %v", n, err)
	}
	return p
}

// prices draws prices of every magnitude.
func prices() *rapid.Generator[price.Price] {
	return rapid.Custom(func(t *rapid.T) price.Price {
		n, _ := new(big.Int).SetString(rapid.StringMatching(`[1-9][0-9]{0,37}`).Draw(t, "scaled"), 10)
		return unscaled(t, n)
	})
}

func parse(t failer, s string) price.Price {
	t.Helper()
	p, err := price.Parse(s)
	if err != nil {
		t.Fatalf("Parse(%q) = %v", s, err)
	}
	return p
}

func TestPriceRoundTripsAsAJSONString(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p := prices().Draw(t, "price")
		out, err := json.Marshal(p)
		var back price.Price
		if err != nil || string(out) != `"`+p.String()+`"` || json.Unmarshal(out, &back) != nil || back != p {
			t.Fatalf("Marshal(%s) = %s, %v, decoded as %s; want a quoted decimal that round-trips", p, out, err, back)
		}
	})
	p := parse(t, "7")
	for _, in := range []string{`"NaN"`, `"0"`, `""`, `"-1"`, `3270.54`} {
		if err := json.Unmarshal([]byte(in), &p); err == nil || p != parse(t, "7") {
			t.Errorf("Unmarshal(%s) = %s, %v, want an error and the price unchanged at 7", in, p, err)
		}
	}
}

func TestZeroPriceMeansNoPrice(t *testing.T) {
	t.Parallel()
	var none price.Price
	some := parse(t, "1")
	if !none.IsZero() || some.IsZero() || none.String() != "0" || none.Word() != [32]byte{} || price.LowerMedian(nil) != none {
		t.Errorf("the zero Price is %s with the word %x; want 0, and IsZero true only for it", none, none.Word())
	}
	if text, err := none.MarshalText(); err == nil {
		t.Errorf("MarshalText of the zero Price = %q, want an error", text)
	}
	if none.Within(some, math.MaxUint64) || some.Within(none, math.MaxUint64) || none.Within(none, 0) {
		t.Error("Within = true with a zero Price, want false")
	}
	if parts := none.Parts(some, parse(t, "2")); parts != 0 {
		t.Errorf("Parts of the zero Price = %d, want 0", parts)
	}
}

// The prices are exactly at the allowed deviation, or one unit to either side of it.
func TestWithinIsExactAtTheBoundary(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		seen := prices().Draw(t, "seen")
		ppm := rapid.OneOf(rapid.Uint64Max(1_000_000), rapid.Uint64()).Draw(t, "ppm")
		allowed := new(big.Int).Mul(scaled(seen), new(big.Int).SetUint64(ppm))
		edge := new(big.Int).Quo(allowed, big.NewInt(1_000_000))
		edge.Mul(edge, big.NewInt(rapid.SampledFrom([]int64{-1, 1}).Draw(t, "side")))
		edge.Add(edge, big.NewInt(rapid.Int64Range(-1, 1).Draw(t, "beside")))
		p := prices().Draw(t, "other")
		edge.Add(edge, scaled(seen))
		if edge.Sign() > 0 && edge.Cmp(power(38)) < 0 {
			p = unscaled(t, edge)
		}
		difference := new(big.Int).Sub(scaled(p), scaled(seen))
		difference.Mul(difference.Abs(difference), big.NewInt(1_000_000))
		if got, want := p.Within(seen, ppm), difference.Cmp(allowed) <= 0; got != want {
			t.Fatalf("%s within %d ppm of %s: %t, want %t", p, ppm, seen, got, want)
		}
	})
}

func TestPartsReturnsTheSpreadInPPM(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		price, lowest, highest string
		want                   int64
	}{
		{"2000", "1995", "2010", 7500},
		{"3", "1", "2", 333_333},
		{"2000", "2000", "2000", 0},
		{"2000", "2001", "2000", 0},
		{"0.000000000000000001", "0.000000000000000001", top, math.MaxInt64},
		{top, "0.000000000000000001", top, 999_999},
	} {
		if got := parse(t, test.price).Parts(parse(t, test.lowest), parse(t, test.highest)); got != test.want {
			t.Errorf("%s from %s to %s: %d, want %d", test.price, test.lowest, test.highest, got, test.want)
		}
	}
}

func TestLowerMedianMatchesASortedReference(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		drawn := rapid.SliceOfN(prices(), 1, 31).Draw(t, "prices")
		numbers := make([]*big.Int, len(drawn))
		for i, p := range drawn {
			numbers[i] = scaled(p)
		}
		slices.SortFunc(numbers, (*big.Int).Cmp)
		if got, want := scaled(price.LowerMedian(drawn)), numbers[(len(numbers)-1)/2]; got.Cmp(want) != 0 {
			t.Fatalf("LowerMedian(%s) = %s, want %s", drawn, got, want)
		}
	})
}

func TestParsePairMatchesItsGrammar(t *testing.T) {
	t.Parallel()
	form := regexp.MustCompile(`^[A-Z0-9]{1,12}-[A-Z0-9]{1,12}$`)
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.OneOf(rapid.StringMatching(`[A-Z0-9]{0,13}-?[A-Z0-9]{0,13}-?`), rapid.StringMatching(`[A-Za-z0-9 \n/-]{0,20}`)).Draw(t, "pair")
		pair, err := price.ParsePair(s)
		if form.MatchString(s) != (err == nil) || (err != nil && (!errors.Is(err, global.ErrMalformed) || pair != "")) {
			t.Fatalf("ParsePair(%q) = %q, %v, want it accepted: %t", s, pair, err, form.MatchString(s))
		}
		if err == nil && pair.Base()+"-"+pair.Quote() != s {
			t.Fatalf("got base %q and quote %q, want the two halves of %s", pair.Base(), pair.Quote(), pair)
		}
	})
}

func TestParseFormatAndCompareDontAllocate(t *testing.T) { //nolint:paralleltest // testing.AllocsPerRun panics in parallel tests
	buffer := make([]byte, 0, 64)
	allocations := testing.AllocsPerRun(100, func() {
		p, err := price.ParseExact("3280.25")
		if err != nil || len(p.AppendText(buffer)) != 7 || !p.Within(p, 1) {
			t.Fatalf("ParseExact = %s, %v, want 3280.25", p, err)
		}
	})
	if allocations > 0 {
		t.Errorf("got %v allocations to parse, format and compare a price, want 0", allocations)
	}
}

func TestMiddleTimesAndInverseMatchExactMath(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p, q := prices().Draw(t, "p"), prices().Draw(t, "q")
		sum := new(big.Int).Add(scaled(p), scaled(q))
		if middle := p.Middle(q); scaled(middle).Cmp(sum.Rsh(sum, 1)) != 0 || middle != q.Middle(p) {
			t.Errorf("the midpoint of %s and %s = %s, want %s x 10^-18 in either order", p, q, middle, sum)
		}
		numerator, denominator := rapid.Uint64().Draw(t, "numerator"), rapid.Uint64Min(1).Draw(t, "denominator")
		want := new(big.Int).Mul(scaled(p), new(big.Int).SetUint64(numerator))
		want.Div(want, new(big.Int).SetUint64(denominator))
		if want.Cmp(power(38)) >= 0 {
			want.SetInt64(0)
		}
		if got := p.Times(numerator, denominator); scaled(got).Cmp(want) != 0 {
			t.Errorf("%s x %d / %d = %s, want %s x 10^-18", p, numerator, denominator, got, want)
		}
	})
	for text, want := range map[string]string{
		"0.0003048548128953585": "3280.25", "0.000010309278350515": "97000", "0.5": "2", "3": "0.3333333333", "7": "0.1428571429",
		"0.000000000000000001": "1000000000000000000", "99999999999999999999": "0",
	} {
		if got := parse(t, text).Inverse(10); got.String() != want {
			t.Errorf("1 / %s = %s, want %s", text, got, want)
		}
	}
	if got := (price.Price{}).Inverse(10); !got.IsZero() {
		t.Errorf("the inverse of the zero Price = %s, want zero", got)
	}
}

func TestMulAndDivRoundAndReturnZeroOutOfRange(t *testing.T) {
	t.Parallel()
	const tiny = "0.000000000000000001"
	for operands, want := range map[string]string{
		"600 0.9":                      "540 666.66666666666667",
		"1.123456789012345678 3000":    "3370.370367037037 0.000374485596337448",
		"0.0000080844 0.9998":          "0.00000808278312 0.00000808601720344",
		top + " " + top:                "0 1",
		tiny + " " + tiny:              "0 1",
		"99999999999999999999.9 1":     "0 0", // rounds up to 10^20
		"10000000000000000000 " + tiny: "10 0",
		"1 0":                          "0 0",
	} {
		first, second, _ := strings.Cut(operands, " ")
		a, _ := price.Parse(first)
		b, _ := price.Parse(second) // "0" is the zero Price
		if got := a.Mul(b, 17).String() + " " + a.Div(b, 17).String(); got != want {
			t.Errorf("product and quotient of %s: %s, want %s", operands, got, want)
		}
	}
}
