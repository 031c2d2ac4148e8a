package migrations

import (
	"context"
	"fmt"
	"strings"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

// settingNames translates the most common catalog columns into the SQL that sets them.
var settingNames = strings.NewReplacer("relreplident", "REPLICA IDENTITY", "indisreplident", "REPLICA IDENTITY",
	"indisclustered", "CLUSTER ON", "attstattarget", "STATISTICS", "stxstattarget", "STATISTICS", "attstorage", "STORAGE")

// watchCatalog records everything that the catalog says about the given relations. The returned function fails if any
// of that is no longer true.
func (m *migration) watchCatalog(ctx context.Context, relations []string) (check func() error, err error) {
	query, err := m.factsQuery(ctx)
	if err != nil {
		return nil, err
	}
	before, err := sqldb.Strings(ctx, m.tx, query, relations)
	if err != nil {
		return nil, fmt.Errorf("read catalog before the conversion: %w", err)
	}
	return func() error {
		after, err := sqldb.Strings(ctx, m.tx, query, relations)
		if err != nil {
			return fmt.Errorf("read catalog after the conversion: %w", err)
		}
		return cannotPreserve(lostFacts(before, after))
	}, nil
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
