package source

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
)

var errOverlongHalt = errors.New("exceeds max_halt")

// startHaltClock sets the time from which max_halt counts for a new feed's listings. If several pairs share a
// listing, the latest price of any of them applies.
func (m *Market) startHaltClock(fd *feed) {
	var signed time.Time
	if m.LastSigned != nil {
		signed = m.LastSigned(fd.Pair)
	}
	for r := range fd.allRoutes {
		if since := cmp.Or(signed, m.Now()); since.After(r.listing.pricedAt) {
			r.listing.pricedAt = since
		}
	}
}

// overlongHalt turns a halt into a failure. It doesn't wrap the halt's error, which would make it a halt again.
func overlongHalt(s *feeds.Source, l *listing, halt error) error {
	return &requestError{
		error: fmt.Errorf("%s with no price since %s, which %w (%s)",
			halt.Error(), input.FormatTime(l.pricedAt), errOverlongHalt, s.MaxHalt),
		cause:  CauseOther,
		remedy: "Compare halt_if in GP_FEEDS with the source's response. If the market really is closed, raise max_halt.",
	}
}
