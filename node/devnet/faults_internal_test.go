package devnet

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/source"
)

// Under the default rule, a skewed primary source stops the price only if the other sources contradict it.
func TestAnnouncementPredictsEffectOfFaultyPrimary(t *testing.T) {
	t.Parallel()
	const stops, signs = "sign nothing", "sign the skewed price"
	for name, test := range map[string]struct {
		fault    source.Fault
		settings map[string]string
		want     string // stops, signs, or empty for no prediction
	}{
		"offline":         {source.Fault{Silent: true}, nil, stops},
		"HTTP error":      {source.Fault{Status: 500}, nil, stops},
		"far too high":    {source.Fault{Lie: 30_000}, nil, stops},
		"far too low":     {source.Fault{Lie: -30_000}, nil, stops},
		"slightly high":   {source.Fault{Lie: 9_000}, nil, signs},
		"slightly low":    {source.Fault{Lie: -9_000}, nil, signs},
		"at the limit":    {source.Fault{Lie: 10_000}, nil, signs},
		"wider tolerance": {source.Fault{Lie: 30_000}, map[string]string{"GP_MAXDEVIATION": "5%"}, signs},
		"two sources":     {source.Fault{Lie: 30_000}, map[string]string{"GP_SOURCES": "coinbase,kraken"}, signs},
		"median rule":     {source.Fault{Lie: 30_000}, map[string]string{"GP_PRICERULE": "median"}, ""},
	} {
		var out strings.Builder
		d := &devnet{
			Options:  Options{Out: &out},
			Scenario: Scenario{Settings: test.settings, Faults: map[string]source.Fault{"coinbase": test.fault}},
		}
		if _, err := d.parseSettings(); err != nil {
			t.Fatal(err)
		}
		d.announceFaults()
		for _, phrase := range []string{stops, signs} {
			if got, want := strings.Contains(out.String(), phrase), phrase == test.want; got != want {
				t.Errorf("%s: output contains %q = %t, want %t:\n%s", name, phrase, got, want, &out)
			}
		}
	}
}
