package inspect

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/health/examine"
)

// The text output has each check's detail and remedy, but not its generic meaning.
func TestWriteChecksPrintsDetailAndRemedy(t *testing.T) {
	t.Parallel()
	checks := []health.Check{
		{Name: "key", State: health.OK, Detail: "found"},
		{Name: "bootstrap", State: health.OK, Detail: examine.NotTried + "no key"},
		{Name: "store", State: health.Failing, Detail: "timeout", Meaning: "Generic text.", Remedy: "Start it."},
	}
	const want = `ok       key                found
skipped  bootstrap          no key
failing  store              timeout
                            Start it.

1 ok, 0 warnings, 1 failing, 1 skipped
`
	var out strings.Builder
	if err := writeChecks(&out, checks, false); err != nil || out.String() != want {
		t.Errorf("got error %v and output:\n%s\nwant:\n%s", err, &out, want)
	}
}
