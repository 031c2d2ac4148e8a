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

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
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
	from, to := schemafile.Attribute[*postgres.Partition](stored.Attrs), schemafile.Attribute[*postgres.Partition](wanted.Attrs)
	sameKey := func(a, b *postgres.PartitionPart) bool {
		return s.sameKey(ctx, schemafile.KeySQL(a.C, a.X), schemafile.KeySQL(b.C, b.X))
	}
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
	switch from, to := schemafile.Generated(stored), schemafile.Generated(wanted); {
	case from != nil && to != nil && sameValue(to.Expr):
		from.Expr = to.Expr
	case from == nil && sameValue(schemafile.DefaultSQL(wanted)):
		stored.Default = wanted.Default
	case from == nil && value != "NULL":
		stored.Default = &schema.RawExpr{X: value}
	}
}

func (s *speller) respellIndex(ctx context.Context, stored, wanted *schema.Index) {
	from, to := schemafile.Attribute[*postgres.IndexPredicate](stored.Attrs), schemafile.Attribute[*postgres.IndexPredicate](wanted.Attrs)
	if from != nil && to != nil && s.same(ctx, from.P, to.P) {
		from.P = to.P
	}
	for i := range min(len(stored.Parts), len(wanted.Parts)) {
		from, to := stored.Parts[i], wanted.Parts[i]
		if s.sameKey(ctx, schemafile.KeySQL(from.C, from.X), schemafile.KeySQL(to.C, to.X)) {
			from.C, from.X = to.C, to.X
		}
	}
}

// sameKey compares parts of an index or partition key. It disregards a collation, which Atlas doesn't inspect.
func (s *speller) sameKey(ctx context.Context, a, b string) bool {
	return s.same(ctx, a, b) || s.same(ctx, "("+a+`) COLLATE "C"`, "("+b+`) COLLATE "C"`)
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
