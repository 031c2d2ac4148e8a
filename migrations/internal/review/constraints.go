package review

import (
	"context"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// checks looks for constraints that reject the nodes' rows. That is their purpose, and the samples can't tell whether
// they accept the network's own rows, so only invalid SQL is harmful. Postgres tries a new check on the stored rows.
func (r *review) checks(ctx context.Context) {
	for _, check := range r.file.Prices.Checks() {
		query := "SELECT bool_and(" + group(check.Expr) + " IS NOT FALSE) FROM " + r.stored()
		switch a := r.ask(ctx, query, check.Expr); {
		case a.mistake != nil:
			isInvalidSQL := strings.HasPrefix(a.mistake.Code, "42")
			r.fails(check, a.certain && isInvalidSQL, "has an expr that", a.mistake.Message)
		case a.no:
			r.caution(check, "rejects some rows that nodes can write, and those prices will be missing; "+
				"make sure that it accepts all of your network's rows")
		}
	}
	for _, key := range r.file.Prices.ForeignKeys {
		if slices.ContainsFunc(key.Columns, func(c *schema.Column) bool { return !c.Type.Null }) {
			r.caution(key, "rejects each row without a match in table %s, so fill that table before nodes write", key.RefTable.Name)
		}
	}
}

// sameInEveryNode are the columns in which the nodes' copies of a price are equal.
var sameInEveryNode = []string{"id", "network", "pair", "price", "round_time", "observed_time"}

// keys checks the indexes and the primary key. Every node inserts every price, and skips a row that conflicts with any
// unique key. So one key must make the copies of a price conflict, and none may do that for different prices.
func (r *review) keys(ctx context.Context) {
	prices := r.file.Prices
	all := slices.Clone(prices.Indexes)
	if prices.PrimaryKey != nil {
		all = append(all, prices.PrimaryKey)
	}
	var dropsCopies bool
	for _, index := range all {
		unique := index.Unique || index == prices.PrimaryKey
		r.index(ctx, index, unique)
		differs := func(p *schema.IndexPart) bool { return p.C == nil || !slices.Contains(sameInEveryNode, p.C.Name) }
		partial := schemafile.Attribute[*postgres.IndexPredicate](index.Attrs) != nil
		dropsCopies = dropsCopies || unique && !partial && !slices.ContainsFunc(index.Parts, differs)
	}
	const effect = "so each node would store its own copy of a price; use primary_key { columns = [column.id] }"
	switch {
	case dropsCopies:
	case prices.PrimaryKey == nil:
		r.harm(prices, "has no primary key, "+effect)
	default:
		r.harm(prices.PrimaryKey, "has a column that differs between nodes, "+effect)
	}
}

func (r *review) index(ctx context.Context, index *schema.Index, unique bool) {
	where := "true"
	if predicate := schemafile.Attribute[*postgres.IndexPredicate](index.Attrs); predicate != nil {
		where = group(predicate.P)
	}
	var parts []string
	for _, part := range index.Parts {
		parts = append(parts, group(schemafile.KeySQL(part.C, part.X)))
	}
	key := strings.Join(parts, ", ")
	from := " FROM " + r.stored() + " WHERE " + where
	if a := r.ask(ctx, "SELECT sum(num_nulls("+key+")) = 0"+from, key, where); a.mistake != nil {
		r.fails(index, a.certain, "has an expression that", a.mistake.Message)
		return
	}
	if !unique {
		return
	}
	if nulls := schemafile.Attribute[*postgres.IndexNullsDistinct](index.Attrs); nulls == nil || nulls.V {
		from += " AND num_nulls(" + key + ") = 0"
	}
	repeats := func(groups string) bool {
		return r.ask(ctx, "SELECT EXISTS (SELECT"+from+" GROUP BY "+groups+" HAVING count(*) > 1)", key, where).yes
	}
	const fix = "add column.id to it, or use network, pair and round_time"
	if repeats(key + ", pair") {
		r.harm(index, "is unique, but rounds can share its value, and all but the first would be lost; "+fix)
	} else if repeats(key) {
		r.caution(index, "is unique, but pairs can share its value, so only one pair can be stored; if you have more, "+fix)
	}
}
