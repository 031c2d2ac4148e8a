package feeds

import "github.com/gossip-price/gossip-price/global/price"

// HasBounds reports whether the file sets min or max on the pair, or any limit on the named source. The pair's cap
// doesn't count, because legs ignore it.
func (f *File) HasBounds(pair price.Pair, source string) bool {
	entry, _ := f.entry(pair)
	s := f.Source(source)
	return entry.Bounds != price.Bounds{} || s != nil && (s.Bounds != price.Bounds{} || s.Cap != price.Cap{})
}

// Limits returns the tolerances, bounds and caps that the pairs' entries set, or nil if there are none.
func (f *File) Limits() (limits map[price.Pair]price.Limits) {
	for _, pair := range f.Pairs() {
		entry := f.entries[pair]
		if own := (price.Limits{Bounds: entry.Bounds, Cap: entry.Cap, Tolerance: entry.Tolerance}); own != (price.Limits{}) {
			if limits == nil {
				limits = map[price.Pair]price.Limits{}
			}
			limits[pair] = own
		}
	}
	return limits
}
