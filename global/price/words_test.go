package price_test

import (
	"math"
	"math/big"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
)

// FuzzWords compares the arithmetic on 64-bit words with math/big. The seeds cover carries and borrows, which random
// prices rarely hit.
func FuzzWords(f *testing.F) {
	f.Add(uint64(0), uint64(1), uint64(1), uint64(0), uint64(1_000_000))
	f.Add(uint64(1), uint64(math.MaxUint64), uint64(2), uint64(0), uint64(0))
	f.Add(uint64(1), uint64(math.MaxUint64), uint64(1<<62), uint64(0), uint64(math.MaxUint64))
	f.Add(uint64(1<<62), uint64(0), uint64(1<<62), uint64(math.MaxUint64), uint64(4))
	f.Add(uint64(math.MaxUint64/1_000_000), uint64(math.MaxUint64), uint64(0), uint64(1), uint64(999_999))
	f.Add(uint64(7), uint64(7), uint64(7), uint64(7), uint64(0))
	f.Fuzz(func(t *testing.T, hi1, lo1, hi2, lo2, ppm uint64) {
		a := fromWords(hi1, lo1)
		b := fromWords(hi2, lo2)
		if a.Sign() == 0 || b.Sign() == 0 {
			t.Skip("no price")
		}
		checkWords(t, a, b, ppm)
		checkWords(t, b, a, ppm)
	})
}

// fromWords returns a number below the limit of scaled prices.
func fromWords(hi, lo uint64) *big.Int {
	n := new(big.Int).SetUint64(hi)
	n.Lsh(n, 64).Add(n, new(big.Int).SetUint64(lo))
	return n.Mod(n, power(38))
}

func checkWords(t *testing.T, a, b *big.Int, ppm uint64) {
	t.Helper()
	p := unscaled(t, a)
	seen := unscaled(t, b)
	if back, err := price.ParseExact(p.String()); err != nil || scaled(back).Cmp(a) != 0 {
		t.Errorf("%s x 10^-18 prints as %s, which parses to %s (error: %v), want the same value", a, p, back, err)
	}
	if got := p.Compare(seen); got != a.Cmp(b) {
		t.Errorf("%s.Compare(%s) = %d, want %d", p, seen, got, a.Cmp(b))
	}
	if sum := new(big.Int).Add(a, b); scaled(p.Middle(seen)).Cmp(sum.Rsh(sum, 1)) != 0 {
		t.Errorf("the midpoint of %s and %s = %s, want %s x 10^-18", p, seen, p.Middle(seen), sum)
	}
	difference := new(big.Int).Sub(a, b)
	difference.Mul(difference, power(6))
	allowed := new(big.Int).Mul(b, new(big.Int).SetUint64(ppm))
	if got := p.Within(seen, ppm); got != (difference.CmpAbs(allowed) <= 0) {
		t.Errorf("%s within %d ppm of %s = %t, want %t", p, ppm, seen, got, !got)
	}
	want := int64(math.MaxInt64)
	if parts := difference.Quo(difference, b); parts.IsInt64() {
		want = max(0, parts.Int64())
	}
	if got := seen.Parts(seen, p); got != want {
		t.Errorf("%s is %d ppm above %s, want %d", p, got, seen, want)
	}
}
