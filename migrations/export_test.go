package migrations

import "context"

// RunSchema is Run with a different schema.hcl.
func RunSchema(ctx context.Context, o Options, schema string) ([]string, error) {
	o.schema = []byte(schema)
	return Run(ctx, o)
}

// Schema returns schema.hcl.
func Schema() string { return string(schemaHCL) }
