package doctor_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
)

// ACME-USD is the leg of STACME-USD. It has its converted sources only if it is signed too.
func TestLegIsCheckedWithTheSourcesThatItUses(t *testing.T) {
	t.Parallel()
	const file = `
sources:
  staking: {url: 'API', price: $.rate, pair: STACME-ACME, max: 2}
  a: &fund {url: 'API', price: $.nav, pair: ACME-USD}
  b: *fund
  c: *fund
  broken: {<<: *fund, price: $.missing}
  tether: {url: 'API', price: $.nav, pair: ACME-USDT}
  tether2: {url: 'API', price: $.nav, pair: ACME-USDT}
  peg: {url: 'API', price: $.one, pair: USDT-USD, max: 2}
pairs:
  STACME-USD: {sources: ['staking:ACME']}
  USDT-USD: {sources: [peg]}
  ACME-USD: {%s}`
	const leg = "ACME-USD in conversions from ACME"
	const (
		unbounded = "only one source and no max or cap: "
		alone     = "a is the only source with a price for "
	)
	for _, c := range []struct{ entry, ifSigned, otherwise string }{
		{"sources: [a, b, 'tether:USDT']", "", ""},
		{"sources: [a, 'tether:USDT']", "", unbounded + leg + " (a)"},
		{"sources: [a]", unbounded + "ACME-USD (a)", unbounded + leg + " (a)"},
		{"rule: first, sources: [a, coinbase]", alone + "ACME-USD", alone + leg},
		{
			"rule: median, tolerance: 10%, sources: [a, b, c, broken, 'tether:USDT', 'tether2:USDT']", "",
			"too few sources to keep pricing " + leg + " through a crash: only 3 of 4 have a price for " + leg + " (a, b, c)",
		},
	} {
		check := func(want string, pairs ...price.Pair) {
			got := sourcesCheck(t, fmt.Sprintf(file, c.entry), pairs...)
			if got.Detail != want || strings.Contains(got.Remedy, "direct") != strings.Contains(want, leg) {
				t.Errorf("%s, signing %s: got %+v, want %q, and advice about direct sources only for the leg", c.entry, pairs, got, want)
			}
		}
		check(c.ifSigned, "STACME-USD", "ACME-USD")
		check(c.otherwise, "STACME-USD")
	}
}

func TestDoctorNamesACorrectedSymbol(t *testing.T) {
	t.Parallel()
	cfg := validConfig(t)
	cfg.Pairs = append(cfg.Pairs, "LIT-USD")
	const want = "coinbase is queried for LIGHTER instead of LIT"
	if got := run(t, cfg)["price"].Detail; !strings.Contains(got, want) {
		t.Errorf("got %q, want it to mention %q", got, want)
	}
}
