package schemafile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"

	"github.com/gossip-price/gossip-price/migrations/grants"
)

// Fill defines how to compute a column for rows that were inserted without it.
type Fill struct {
	Table      *schema.Table
	Column     *schema.Column
	Type       string // the column's SQL type
	Expression string // SQL over the row's other columns
}

var fillAttribute = regexp.MustCompile(`(?m)^(\s*)fill(\s*=)`)

// readFills parses the "fill" attributes of the schema's columns. It rejects a new column that would make
// inserts from older nodes fail.
func (f *File) readFills(text []byte) error {
	// Atlas ignores unknown attributes, so parse the schema again with "fill" renamed to "default".
	asDefaults, err := evaluate(fillAttribute.ReplaceAll(text, []byte("${1}default$2")))
	if err != nil {
		return err
	}
	for t, table := range f.Schema.Tables {
		for c, column := range table.Columns {
			switch value := asDefaults.Tables[t].Columns[c].Default; {
			case column.Default == nil && value != nil:
				fill, err := newFill(table, column, value)
				if err != nil {
					return fmt.Errorf("%s: %w", f.Describe(column), err)
				}
				f.Fills = append(f.Fills, fill)
			case table == f.Prices && !AllNodesCanInsert(column):
				return fmt.Errorf("%s would break inserts from older nodes, which omit it; "+
					"give it fill = sql(\"..\"), a default, or null = true", f.Describe(column))
			}
		}
	}
	return nil
}

func newFill(table *schema.Table, column *schema.Column, value schema.Expr) (Fill, error) {
	expression, is := value.(*schema.RawExpr)
	if !is {
		return Fill{}, errors.New("fill must have the form sql(\"..\")")
	}
	if column.Type.Null {
		return Fill{}, errors.New("a column with fill must have null = false")
	}
	kind, err := postgres.FormatType(column.Type.Type)
	return Fill{table, column, kind, expression.X}, err
}

// FillOf returns the fill of a column, or nil.
func (f *File) FillOf(column *schema.Column) *Fill {
	i := slices.IndexFunc(f.Fills, func(fill Fill) bool { return fill.Column == column })
	if i < 0 {
		return nil
	}
	return &f.Fills[i]
}

// AllNodesCanInsert reports whether nodes of every version can insert rows into a table with this column.
func AllNodesCanInsert(column *schema.Column) bool {
	return column.Type.Null || column.Default != nil ||
		slices.Contains(strings.Split(grants.Written, ", "), column.Name) ||
		Attribute[*postgres.Identity](column.Attrs) != nil || Generated(column) != nil
}

// Generated returns the expression of a generated column, or nil.
func Generated(column *schema.Column) *schema.GeneratedExpr {
	return Attribute[*schema.GeneratedExpr](column.Attrs)
}
