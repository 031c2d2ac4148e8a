//go:build slow

package store_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// The column's collation ignores hyphens, as en_US does on many systems. A server built without ICU keeps its default.
func TestPagingOnPostgresListsEachPriceOnceWhilePricesGetStored(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	testPagingWhileStoring(t, func(t *testing.T) string {
		address := migrated(t, server)
		run(t, address, `DO $$ BEGIN
			IF EXISTS (SELECT FROM pg_collation WHERE collprovider = 'i') THEN
				CREATE COLLATION words (provider = icu, locale = 'en-u-ka-shifted');
				ALTER TABLE prices ALTER pair TYPE text COLLATE words;
			END IF;
		END $$`)
		return address
	})
}

func TestInvalidRowsOnPostgresDoNotHidePendingPrices(t *testing.T) {
	t.Parallel()
	testInvalidRows(t, migrated(t, postgrestest.Start(t)), run)
}
