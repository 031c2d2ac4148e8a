package migrations

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// speller compares the SQL in a table's definition by its meaning. Atlas compares it as text, but Postgres has its own
// spelling: pair = 'A' comes back as (pair = 'A'::text), and may change again in a conversion or a restore.
type speller struct {
	m           *migration
	table, name string // quoted, with and without the schema
	err         error  // the first failure, after which the results are meaningless
}

func (m *migration) speller(schemaName, table string) *speller {
	return &speller{m: m, table: pgx.Identifier{schemaName, table}.Sanitize(), name: pgx.Identifier{table}.Sanitize()}
}

// same reports whether Postgres reduces two expressions over the table's columns to the same one. An invalid
// expression equals no other. Unlike a scratch table, EXPLAIN needs neither TEMP nor CREATE.
func (s *speller) same(ctx context.Context, a, b string) bool {
	if a == b || s.err != nil {
		return true
	}
	query := fmt.Sprintf("EXPLAIN (VERBOSE, FORMAT JSON) SELECT (%s), (%s) FROM json_populate_recordset(NULL::%s, '[]') %s",
		a, b, s.table, s.name)
	var text []byte
	var failure *pgconn.PgError
	failure, s.err = s.m.attempt(ctx, func() error { return s.m.tx.QueryRowContext(ctx, query).Scan(&text) })
	if failure != nil || s.err != nil {
		return false
	}
	var plans [1]struct{ Plan struct{ Output [2]string } }
	s.err = json.Unmarshal(text, &plans)
	return plans[0].Plan.Output[0] == plans[0].Plan.Output[1]
}

// respell gives the stored table the wanted table's spelling wherever the two mean the same, so that Atlas finds only
// real differences.
func (s *speller) respell(ctx context.Context, stored, wanted *schema.Table) error {
	for _, to := range wanted.Columns {
		if from, exists := stored.Column(to.Name); exists {
			s.respellColumn(ctx, from, to)
		}
	}
	for _, to := range wanted.Indexes {
		if from, exists := stored.Index(to.Name); exists {
			s.respellIndex(ctx, from, to)
		}
	}
	for _, to := range wanted.Checks() {
		for _, from := range stored.Checks() {
			if (to.Name == from.Name || to.Name == "") && s.same(ctx, from.Expr, to.Expr) {
				from.Expr, to.Name = to.Expr, from.Name
			}
		}
	}
	from, to := attribute[*postgres.Partition](stored.Attrs), attribute[*postgres.Partition](wanted.Attrs)
	sameKey := func(a, b *postgres.PartitionPart) bool { return s.sameKey(ctx, keySQL(a.C, a.X), keySQL(b.C, b.X)) }
	if from != nil && to != nil && strings.EqualFold(from.T, to.T) && slices.EqualFunc(from.Parts, to.Parts, sameKey) {
		stored.Attrs = append(schema.RemoveAttr[*postgres.Partition](stored.Attrs), to)
	}
	return s.err
}

func (s *speller) respellColumn(ctx context.Context, stored, wanted *schema.Column) {
	// Atlas's inspection loses details of both the type and the default.
	const query = `SELECT format_type(atttypid, atttypmod), coalesce(pg_get_expr(adbin, adrelid), 'NULL'),
			coalesce(' COLLATE ' || nullif(attcollation, typcollation)::regcollation, '')
		FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
		WHERE attrelid = $1::regclass AND attname = $2`
	var kind, value, collation string
	wantedKind, err := postgres.FormatType(wanted.Type.Type)
	s.err = cmp.Or(s.err, err, s.m.tx.QueryRowContext(ctx, query, s.table, stored.Name).Scan(&kind, &value, &collation))
	if serial, is := wanted.Type.Type.(*postgres.SerialType); is { // shorthand for an integer and a default
		serial.SetType(serial.IntegerType())
		return
	}
	if s.same(ctx, "NULL::"+kind+collation, "NULL::"+wantedKind) {
		stored.Type.Type = wanted.Type.Type
	}
	sameValue := func(other string) bool { return s.same(ctx, "("+value+")::"+kind, "("+other+")::"+kind) }
	switch from, to := generated(stored), generated(wanted); {
	case from != nil && to != nil && sameValue(to.Expr):
		from.Expr = to.Expr
	case from == nil && sameValue(valueSQL(wanted.Default)):
		stored.Default = wanted.Default
	case from == nil && value != "NULL":
		stored.Default = &schema.RawExpr{X: value}
	}
}

func (s *speller) respellIndex(ctx context.Context, stored, wanted *schema.Index) {
	from, to := attribute[*postgres.IndexPredicate](stored.Attrs), attribute[*postgres.IndexPredicate](wanted.Attrs)
	if from != nil && to != nil && s.same(ctx, from.P, to.P) {
		from.P = to.P
	}
	for i := range min(len(stored.Parts), len(wanted.Parts)) {
		from, to := stored.Parts[i], wanted.Parts[i]
		if s.sameKey(ctx, keySQL(from.C, from.X), keySQL(to.C, to.X)) {
			from.C, from.X = to.C, to.X
		}
	}
}

// sameKey compares parts of an index or partition key. It disregards a collation, which Atlas doesn't inspect.
func (s *speller) sameKey(ctx context.Context, a, b string) bool {
	return s.same(ctx, a, b) || s.same(ctx, "("+a+`) COLLATE "C"`, "("+b+`) COLLATE "C"`)
}

// keySQL returns a part of a key, which is either a column or an expression.
func keySQL(column *schema.Column, expression schema.Expr) string {
	if column != nil {
		return pgx.Identifier{column.Name}.Sanitize()
	}
	return valueSQL(expression)
}

func valueSQL(value schema.Expr) string {
	switch value := value.(type) {
	case *schema.RawExpr:
		return value.X
	case *schema.Literal:
		if len(value.V) > 1 && strings.HasPrefix(value.V, "'") && strings.HasSuffix(value.V, "'") {
			return value.V
		}
		return quoteLiteral(value.V)
	}
	return "NULL"
}

// quoteLiteral returns a string constant that is valid whatever standard_conforming_strings is.
func quoteLiteral(text string) string {
	quoted := "'" + strings.NewReplacer("'", "''", `\`, `\\`).Replace(text) + "'"
	if strings.Contains(text, `\`) {
		return "E" + quoted
	}
	return quoted
}

// applyImplicitRules makes the changes that Postgres makes silently when it creates a table: it truncates long names,
// and makes the columns of the primary key NOT NULL.
func applyImplicitRules(table *schema.Table) {
	const maxName = 63 // bytes
	truncate := func(name *string) { *name = strings.ToValidUTF8((*name)[:min(len(*name), maxName)], "") }
	for _, i := range table.Indexes {
		truncate(&i.Name)
	}
	for _, check := range table.Checks() {
		truncate(&check.Name)
	}
	for _, key := range table.ForeignKeys {
		truncate(&key.Symbol)
	}
	for _, column := range table.Columns {
		truncate(&column.Name)
		column.Type.Null = column.Type.Null && !slices.Contains(keyColumns(table), column.Name)
	}
}

// attribute returns the first attribute of type T, or nil.
func attribute[T schema.Attr](attributes []schema.Attr) (none T) {
	for _, a := range attributes {
		if found, is := a.(T); is {
			return found
		}
	}
	return none
}
