package price_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

func TestCapGrowsLinearlyFromItsDate(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	from := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		initial string
		growth  uint64
		elapsed time.Duration
		want    string
	}{
		{"1.2", 90_000, -year, "1.2"},
		{"1.2", 90_000, 0, "1.2"},
		{"1.2", 90_000, time.Second, "1.2000000034246575"},
		{"1.2", 90_000, year / 2, "1.254"},
		{"1.2", 90_000, 2 * year, "1.416"}, // compounding would give 1.42572
		{"1.2", 1_000_000, 200 * year, "241.2"},
		{"1.000000000000000001", 0, year, "1.000000000000000001"},
		{"99999999999999999999", 90_000, year, "0"}, // beyond every price
	} {
		initial, _ := price.Parse(c.initial)
		limit := price.Cap{Initial: initial, Growth: c.growth, From: from.Unix()}
		if got := limit.At(from.Add(c.elapsed)).String(); got != c.want {
			t.Errorf("%s at %d ppm after %s: got %s, want %s", c.initial, c.growth, c.elapsed, got, c.want)
		}
	}
}
