package migrations

import (
	"context"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
)

// The price columns have one of two types. Both represent the same values, and nodes can write to either.
const (
	signedDecimals = "signed"         // numeric with digitsCheck: 3192.43, exactly as signed
	fixedType      = "numeric(38,18)" // 18 fixed decimals: 3192.430000000000000000

	digitsCheck = "prices_digits"
)

var priceColumns = []string{"price", "lowest", "highest"}

// keepDecimals preserves price columns of fixedType. Converting them rewrites the whole table, so the owner
// chooses when that happens.
func (m *migration) keepDecimals(current, wanted *schema.Table) {
	fixed := 0
	for _, name := range priceColumns {
		stored, exists := current.Column(name)
		if !exists {
			continue
		}
		kind, err := postgres.FormatType(stored.Type.Type)
		if err != nil || kind != fixedType {
			continue
		}
		fixed++
		column, inFile := wanted.Column(name)
		if !inFile {
			continue
		}
		edited, err := postgres.FormatType(column.Type.Type)
		if err == nil && edited != "numeric" && edited != fixedType && !m.harmful(column) {
			m.warnIgnored("column "+name+" of table prices", "ALTER TABLE prices ALTER COLUMN "+name+" TYPE "+edited)
		}
		column.Type.Type = stored.Type.Type
	}
	if fixed == len(priceColumns) { // the type already enforces what the constraint checks
		wanted.Attrs = slices.DeleteFunc(wanted.Attrs, func(attribute schema.Attr) bool {
			check, is := attribute.(*schema.Check)
			return is && check.Name == digitsCheck
		})
	}
}

// useSignedDecimals converts the price columns to signedDecimals, unless they already use that format. digits is the
// expression of the digitsCheck constraint.
func (m *migration) useSignedDecimals(ctx context.Context, digits string) {
	if m.hasSignedDecimals(ctx) {
		return
	}
	if digits == "" {
		m.failf("schema.hcl has no check constraint %s", digitsCheck)
	}
	var changes []string
	for _, column := range priceColumns {
		changes = append(changes, "ALTER COLUMN "+column+" TYPE numeric USING trim_scale("+column+")")
	}
	const hasCheck = "SELECT EXISTS (SELECT FROM pg_constraint WHERE conrelid = 'prices'::regclass AND conname = $1)"
	// An existing constraint is always dropped and recreated. On a column of fixedType, Postgres
	// optimizes away the casts in the expression, and what remains would accept 1e30.
	if m.is(ctx, "look up constraint "+digitsCheck, hasCheck, digitsCheck) {
		changes = append(changes, "DROP CONSTRAINT "+digitsCheck)
	}
	changes = append(changes, "ADD CONSTRAINT "+digitsCheck+" CHECK ("+digits+")")
	views := m.lock(ctx, priceColumns...)
	m.convert(ctx, views, conversion{rewrite: []string{"ALTER TABLE prices " + strings.Join(changes, ", ")}})
}

// hasSignedDecimals reports whether the table already stores every price as it was signed.
func (m *migration) hasSignedDecimals(ctx context.Context) bool {
	const fixed = `SELECT attname FROM pg_attribute WHERE attrelid = 'prices'::regclass
		AND attname = ANY ($1::text[]) AND format_type(atttypid, atttypmod) = $2`
	// Rows copied from a table of fixedType keep their trailing zeros.
	const long = `SELECT id FROM prices WHERE scale(price) > min_scale(price)
		OR scale(lowest) > min_scale(lowest) OR scale(highest) > min_scale(highest) LIMIT 1`
	return len(m.strings(ctx, "read types of the price columns", fixed, priceColumns, fixedType)) == 0 &&
		len(m.strings(ctx, "check prices for trailing zeros", long)) == 0
}

// digitsExpression returns the expression of the digitsCheck constraint, or "" if the schema has none.
func digitsExpression(prices *schema.Table) string {
	for _, check := range prices.Checks() {
		if check.Name == digitsCheck {
			return strings.TrimSpace(check.Expr)
		}
	}
	return ""
}
