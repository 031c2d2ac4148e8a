package file

import (
	"context"
	"fmt"
)

// reloadedVersion returns the schema version of a database of prices that was loaded from the output of sqlite3's
// .dump. Such a file has every table, but has lost the application ID and the version in its header.
func reloadedVersion(ctx context.Context, file querier) (int, error) {
	const query = `WITH tables AS (SELECT name FROM sqlite_schema WHERE type = 'table')
		SELECT 'prices' IN tables, 'price_store' IN tables, 'gossip_price_versions' IN tables`
	var hasPrices, hasID, hasVersions bool
	err := file.QueryRowContext(ctx, query).Scan(&hasPrices, &hasID, &hasVersions)
	switch {
	case err != nil:
		return 0, fmt.Errorf("list tables: %w", err)
	case !hasPrices:
		return 0, wrongApplicationError(0)
	case !hasID:
		return 0, fmt.Errorf("%w; if it was loaded from a .dump of only the table prices, export that table with "+
			"sqlite3 -header -csv, and copy the export into a new file with gossip-price mirror", wrongApplicationError(0))
	case !hasVersions:
		return 0, nil
	}
	var version int
	if err := file.QueryRowContext(ctx, "SELECT max(number) FROM gossip_price_versions").Scan(&version); err != nil {
		return 0, fmt.Errorf("read schema version: %w", err)
	}
	return version, nil
}
