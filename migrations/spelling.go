package migrations

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// speller compares the SQL in a table's definition by its meaning. Atlas compares it as text, but Postgres has its own
// spelling: pair = 'A' comes back as (pair = 'A'::text), and may change again in a conversion or a restore.
type speller struct {
	m      *migration
	table  *schema.Table // as schema.hcl has it
	action string        // for errors
}

func (m *migration) speller(table *schema.Table) *speller {
	return &speller{m: m, table: table, action: "compare table " + table.Name}
}

// same reports whether Postgres reduces two expressions over the table's columns to the same one. An invalid
// expression equals no other. Unlike a scratch table, EXPLAIN needs neither TEMP nor CREATE.
func (s *speller) same(ctx context.Context, a, b string) bool {
	if a == b {
		return true
	}
	query := fmt.Sprintf("EXPLAIN (VERBOSE, FORMAT JSON) SELECT (%s), (%s) FROM json_populate_recordset(NULL::%s, '[]') %s",
		a, b, qualified(s.table), quote(s.table.Name))
	var text []byte
	if failure := s.m.attempt(ctx, func() { s.m.scan(ctx, s.action, []any{&text}, query) }); failure != nil {
		return false
	}
	var plans [1]struct{ Plan struct{ Output [2]string } }
	s.m.do(s.action, func() error { return json.Unmarshal(text, &plans) })
	return plans[0].Plan.Output[0] == plans[0].Plan.Output[1]
}

// respell gives the stored table the wanted table's spelling wherever the two mean the same, so that Atlas finds only
// real differences.
func (s *speller) respell(ctx context.Context, stored, wanted *schema.Table) {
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
}

func (s *speller) respellColumn(ctx context.Context, stored, wanted *schema.Column) {
	// Atlas's inspection loses details of both the type and the default.
	const query = `SELECT format_type(atttypid, atttypmod), coalesce(pg_get_expr(adbin, adrelid), 'NULL'),
			coalesce(' COLLATE ' || nullif(attcollation, typcollation)::regcollation, '')
		FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
		WHERE attrelid = $1::regclass AND attname = $2`
	var kind, value, collation string
	s.m.scan(ctx, s.action, []any{&kind, &value, &collation}, query, qualified(s.table), stored.Name)
	wantedKind, err := postgres.FormatType(wanted.Type.Type)
	s.m.do(s.action, func() error { return err })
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
