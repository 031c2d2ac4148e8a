package examine_test

import (
	"fmt"
	"strings"
	"testing"
)

// ACME-USD is signed, and is also the leg of STACME-USD.
func TestLegIsCheckedApartFromItsSignedPair(t *testing.T) {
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
	for entry, want := range map[string]string{
		"sources: [a, b, 'tether:USDT']":                   "",
		"sources: [a, 'tether:USDT']":                      "only one source and no min or max: " + leg + " (a)",
		"sources: [a]":                                     "only one source and no min or max: ACME-USD (a)",
		"rule: first, sources: [a, broken, 'tether:USDT']": "a is the only source with a price for " + leg,
		"sources: [a, broken]":                             "a is the only source with a price for ACME-USD",
		"rule: median, tolerance: 10%, sources: [a, b, c, broken, 'tether:USDT', 'tether2:USDT']": "too few sources to keep pricing " +
			leg + " through a crash: only 3 of 4 have a price for " + leg + " (a, b, c)",
	} {
		got := sourcesCheck(t, fmt.Sprintf(file, entry), "STACME-USD", "ACME-USD")
		if got.Detail != want || strings.Contains(got.Remedy, "direct") != strings.Contains(want, leg) {
			t.Errorf("%s: got %+v, want %q, and advice about direct sources only for the leg", entry, got, want)
		}
	}
}
