package devnet

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/message"
)

// The other sources stop only a large skew of the primary source, so the devnet must not promise that nodes sign
// nothing.
func TestAnnouncementWarnsThatSkewedPrimaryIsSigned(t *testing.T) {
	t.Parallel()
	const warning = "primary source, coinbase…skewed…GP_PRICERULE=median"
	for _, test := range []struct {
		faulty, rule string
		want         bool
	}{{"coinbase", "first", true}, {"kraken", "first", false}, {"coinbase", "median", false}} {
		var out strings.Builder
		d := &devnet{Options: Options{
			Out:      &out,
			Settings: map[string]string{"GP_PRICERULE": test.rule},
			Faults:   map[string]source.Fault{test.faulty: {Lie: 9_000}},
		}}
		if _, err := d.parseSettings(); err != nil {
			t.Fatal(err)
		}
		d.announceFaults()
		if got := message.Mentions(out.String(), warning); got != test.want {
			t.Errorf("%s skewed under %s: output mentions %q = %t, want %t:\n%s",
				test.faulty, test.rule, warning, got, test.want, &out)
		}
	}
}
