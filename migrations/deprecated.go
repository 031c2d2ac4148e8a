package migrations

import "context"

// Apply migrates a database.
//
// Deprecated: Use [Run].
func Apply(ctx context.Context, databaseURL, nodeURL string) ([]string, error) {
	return Run(ctx, Options{DatabaseURL: databaseURL, NodeURL: nodeURL})
}

// Plan returns the SQL statements that Apply would execute.
//
// Deprecated: Use [Run] with Options.PlanOnly.
func Plan(ctx context.Context, databaseURL, nodeURL string) ([]string, error) {
	return Run(ctx, Options{DatabaseURL: databaseURL, NodeURL: nodeURL, PlanOnly: true})
}
