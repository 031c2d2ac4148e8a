package source

import (
	"fmt"
	"slices"
)

// neverListed is an exchange's name for a symbol that it uses for another coin, if it doesn't list the usual one.
const neverListed = "-"

// Corrections describes each symbol of Config.Pairs and their legs that an exchange is queried for under another name,
// unless the user chose that name. A user who means the exchange's own coin would otherwise never notice.
func (m *Market) Corrections() (corrections []string) {
	add := func(s *source, symbol, requested, override string) {
		if requested == symbol || override != "" {
			return
		}
		text := fmt.Sprintf("%s is queried for %s instead of %s", s.Name, requested, symbol)
		if requested == neverListed {
			text = fmt.Sprintf("%s is not used for %s, which is another coin there", s.Name, symbol)
		}
		if !slices.Contains(corrections, text) {
			corrections = append(corrections, text)
		}
	}
	for _, fd := range withLegs(m.feedsOf(m.Pairs)) {
		for i, r := range fd.routes {
			if l := r.listing; l.isTraded {
				add(r.source, l.pair.Base(), l.ownBase, fd.Sources[i].Base)
				add(r.source, l.pair.Quote(), l.ownQuote, fd.Sources[i].Quote)
			}
		}
	}
	return corrections
}
