package feeds

import "github.com/gossip-price/gossip-price/global/price"

// HasBounds reports whether the file sets min or max on the pair, or any limit on the named source. The pair's cap
// doesn't count, because legs ignore it.
func (f *File) HasBounds(pair price.Pair, source string) bool {
	entry, _ := f.entry(pair)
	s := f.Source(source)
	return entry.Bounds.IsSet() || s != nil && (s.Bounds.IsSet() || s.Cap.IsSet())
}

// Limits returns the tolerances, bounds and caps that the pairs' entries set, or nil if there are none.
func (f *File) Limits() (limits map[price.Pair]price.Limits) {
	for _, pair := range f.Pairs() {
		entry := f.entries[pair]
		own := price.Limits{Bounds: entry.Bounds, Cap: entry.Cap, Tolerance: entry.Tolerance}
		for _, ref := range entry.Sources {
			if s := f.Source(ref.Name); s != nil && !own.SourceCap.IsSet() {
				own.SourceCap = s.Cap
			}
		}
		if own != (price.Limits{}) {
			if limits == nil {
				limits = map[price.Pair]price.Limits{}
			}
			limits[pair] = own
		}
	}
	return limits
}
