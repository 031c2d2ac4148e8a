package migrations

import (
	"context"
	"strings"
)

// settingNames translates the most common catalog columns into the SQL that sets them.
var settingNames = strings.NewReplacer("relreplident", "REPLICA IDENTITY", "indisreplident", "REPLICA IDENTITY",
	"indisclustered", "CLUSTER ON", "attstattarget", "STATISTICS", "stxstattarget", "STATISTICS", "attstorage", "STORAGE")

// watchCatalog records everything that the catalog says about the given relations. The returned function fails the
// migration if any of that is no longer true.
func (m *migration) watchCatalog(ctx context.Context, relations []string) (check func()) {
	query := m.factsQuery(ctx)
	before := m.strings(ctx, "read catalog before the conversion", query, relations)
	return func() {
		after := m.strings(ctx, "read catalog after the conversion", query, relations)
		m.fail(cannotPreserve(lostFacts(before, after)))
	}
}

// lostFacts compares two results of factsQuery. It names a missing object without its settings. Postgres may rename
// an index or constraint that a partition inherits, so its settings only have to reappear on some new object.
func lostFacts(before, after []string) (lost []string) {
	had, has, onNewObject := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, fact := range before {
		had[fact] = true
	}
	for _, fact := range after {
		has[fact] = true
		if object, setting, _ := strings.Cut(fact, "\t"); !had[object] {
			onNewObject[setting] = true
		}
	}
	for _, fact := range before {
		object, setting, isSetting := strings.Cut(fact, "\t")
		renamed := !has[object] && (had[object+"\trelispartition = true"] || had[object+"\tconislocal = false"])
		switch {
		case has[fact], renamed && onNewObject[setting]:
		case !isSetting:
			lost = append(lost, object)
		case has[object], renamed:
			lost = append(lost, settingNames.Replace(setting)+" on "+object)
		}
	}
	return lost
}
