package source

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

var (
	errOverlongHalt       = errors.New("exceeds max_halt")
	errFalseHalt    error = &requestError{
		error:  errors.New("reports a closed market, but most sources report an open one"),
		cause:  CauseOther,
		remedy: "Compare halt_if in GP_FEEDS with the source's response. If the source is stuck, replace it.",
	}
)

func isHalted(s sourceResult) bool { return errors.Is(s.Err, price.ErrHalted) }

// isHalted reports whether a halt explains why a feed has no price: a source reports one, and the rule would yield
// no price even if the sources that are down or disagree were fixed. A stale source counts as halted here, because
// that is how a closed market looks in an API without a flag for it.
func (fd *feed) isHalted(results []sourceResult, ppm uint64) bool {
	if !slices.ContainsFunc(results, isHalted) {
		return false
	}
	fixed := slices.Clone(results)
	for i, r := range results {
		looksClosed := isHalted(r) || errors.Is(r.Err, errStale)
		if !looksClosed && !isUnlisted(r) {
			fixed[i] = pricedResult(one)
		}
	}
	_, err := Rule(fd.Rule).combine(fixed, fd.Minimum, ppm, nil)
	return err != nil
}

// rejectFalseHalts turns the sources' halts into failures if at least two live sources report an open market, and
// fewer report a closed one. A source without halt_if reports neither, because it may repeat the closing price.
func (f *fetch) rejectFalseHalts(fd *feed, results []sourceResult) {
	var open, closed int
	for _, r := range fd.routes {
		own := f.results[r.listing] // before conversion, so that a halted leg doesn't count
		hasHaltIf := r.source.custom != nil && r.source.custom.HaltIf.Path != ""
		if !hasHaltIf || own.Reused {
			continue
		}
		if isHalted(own) {
			closed++
		} else if hasBook(own) {
			open++
		}
	}
	isOpen := open >= 2 && open > closed
	if !isOpen {
		return
	}
	for i, r := range fd.routes {
		switch {
		case !isHalted(f.results[r.listing]):
		case results[i].Reused:
			results[i].Err = errOutdated
		default:
			results[i].Err = errFalseHalt
		}
	}
}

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
