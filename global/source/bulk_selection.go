package source

import (
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

const (
	// catalogLifetime is how long a complete bulk response is trusted to show which pairs an exchange lists.
	catalogLifetime = 5 * time.Minute
	// maxSelected keeps the URL short enough for any server.
	maxSelected = 100
)

// selection is the query that limits a bulk call to some pairs: a comma-separated list of items, with placeholders as
// in Call. It saves about 400 KB per request. One unknown pair fails the whole request, so a node selects only pairs
// that it has recently seen in a complete response.
type selection struct{ before, item, after string }

// selectPairs returns the query that selects a bulk request's pairs, or "" if it needs the complete response.
func (f *fetch) selectPairs(s *source, r request) string {
	if s.selection.item == "" || r.call != s.All || !f.server().knowsSelection() {
		return ""
	}
	var items []string
	for _, l := range r.listings {
		if time.Since(l.catalogedAt) >= catalogLifetime {
			return ""
		}
		if item := l.fill(s.selection.item); l.isListed && len(items) <= maxSelected && !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	if len(items) == 0 || len(items) > maxSelected || time.Since(s.selectionFailedAt) < catalogLifetime {
		return ""
	}
	return s.selection.before + strings.Join(items, ",") + s.selection.after
}

// checkSelection records which pairs a complete response lists. If a selection failed or lost a pair, which may have
// been delisted, it makes the try a transient failure, and the retry gets the complete response.
func (t *try) checkSelection() {
	for i, result := range t.results {
		if l := t.listings[i]; t.selected == "" {
			if !l.isListed || !rules.IsUnlisted(result) { // believe a delisting only the second time
				l.catalogedAt = time.Now()
			}
			l.isListed = !rules.IsUnlisted(result)
		} else if l.isListed && rules.IsUnlisted(result) {
			t.err = newServerFault("a pair is missing from the response")
		}
	}
	if t.selected != "" && t.err != nil && t.err.cause != CauseTimeout {
		t.queue.selectionFailedAt, t.err.serverFault = time.Now(), true
	}
}
