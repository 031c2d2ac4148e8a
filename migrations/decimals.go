package migrations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
)

// The columns that hold prices have one of two types. Both hold the same numbers, and nodes of all versions
// write to both.
const (
	signedDecimals = "signed" // numeric, with digitsCheck: 3192.43, as it was signed
	allDecimals    = "18"     // numeric(38,18): 3192.430000000000000000, as in tables of the first release

	fixedType   = "numeric(38,18)"
	digitsCheck = "prices_digits"
)

var priceColumns = []string{"price", "lowest", "highest"}

// keepDecimals leaves a table of the first release as it is: its owner decides when to write all of it.
func keepDecimals(current, wanted *schema.Table) {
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
		column, _ := wanted.Column(name)
		column.Type.Type = stored.Type.Type
		fixed++
	}
	if fixed == len(priceColumns) { // the type does what the check is for
		wanted.Attrs = slices.DeleteFunc(wanted.Attrs, func(attribute schema.Attr) bool {
			check, is := attribute.(*schema.Check)
			return is && check.Name == digitsCheck
		})
	}
}

// setDecimals changes the type of the columns that hold prices, unless the table shows them so already.
// digits is what the check on digits demands.
func (m *migration) setDecimals(ctx context.Context, decimals, digits string) error {
	if decimals == "" {
		return nil
	}
	done, err := m.showsDecimals(ctx, decimals)
	if err != nil || done {
		return err
	}
	var changes []string
	for _, column := range priceColumns {
		change := "ALTER COLUMN " + column + " TYPE " + fixedType
		if decimals == signedDecimals {
			change = "ALTER COLUMN " + column + " TYPE numeric USING trim_scale(" + column + ")"
		}
		changes = append(changes, change)
	}
	checked, err := m.hasDigitsCheck(ctx)
	if err != nil {
		return err
	}
	// The check is made anew even where it stays. On a column of fixedType Postgres drops its casts as needless,
	// and what is left of it would take 1e30.
	if checked {
		changes = append(changes, "DROP CONSTRAINT "+digitsCheck)
	}
	if decimals == signedDecimals {
		if digits == "" {
			return fmt.Errorf("schema.hcl has no check %s", digitsCheck)
		}
		changes = append(changes, "ADD CONSTRAINT "+digitsCheck+" CHECK ("+digits+")")
	}
	return m.withoutViews(ctx, func() error {
		return m.rewrite(ctx, "ALTER TABLE prices "+strings.Join(changes, ", "))
	})
}

// showsDecimals reports whether the table shows prices in a form.
func (m *migration) showsDecimals(ctx context.Context, decimals string) (bool, error) {
	const fixed = `SELECT attname FROM pg_attribute WHERE attrelid = 'prices'::regclass
		AND attname = ANY(string_to_array($1, ' ')) AND format_type(atttypid, atttypmod) = $2`
	columns, err := m.texts(ctx, fixed, strings.Join(priceColumns, " "), fixedType)
	if err != nil {
		return false, fmt.Errorf("read the types of prices: %w", err)
	}
	if decimals == allDecimals {
		checked, err := m.hasDigitsCheck(ctx)
		return len(columns) == len(priceColumns) && !checked, err
	}
	if len(columns) > 0 {
		return false, nil
	}
	// Rows that were copied from a table of the first release still have all decimals.
	const long = `SELECT id FROM prices WHERE scale(price) > min_scale(price)
		OR scale(lowest) > min_scale(lowest) OR scale(highest) > min_scale(highest) LIMIT 1`
	rows, err := m.texts(ctx, long)
	if err != nil {
		return false, fmt.Errorf("look for prices with needless zeros: %w", err)
	}
	return len(rows) == 0, nil
}

// hasDigitsCheck reports whether the table has a check on digits.
func (m *migration) hasDigitsCheck(ctx context.Context) (bool, error) {
	const query = "SELECT conname FROM pg_constraint WHERE conrelid = 'prices'::regclass AND conname = $1"
	found, err := m.texts(ctx, query, digitsCheck)
	if err != nil {
		return false, fmt.Errorf("look for check %s: %w", digitsCheck, err)
	}
	return len(found) > 0, nil
}

// digitsExpression returns what the check on digits demands, or nothing if the schema has no such check.
func digitsExpression(wanted *schema.Schema) string {
	prices, exists := wanted.Table("prices")
	if !exists {
		return ""
	}
	for _, attribute := range prices.Attrs {
		check, is := attribute.(*schema.Check)
		if is && check.Name == digitsCheck {
			return strings.TrimSpace(check.Expr)
		}
	}
	return ""
}
