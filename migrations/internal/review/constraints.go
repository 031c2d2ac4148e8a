package review

import (
	"context"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// checkConstraints looks for check constraints and foreign keys that reject the samples.
//
// Rejecting rows is their purpose: price < 2 rejects every sample, and suits a network of stablecoins. So they are only
// risky, unless their SQL is invalid. Postgres itself tries a new constraint on the stored rows.
func (r *review) checkConstraints(ctx context.Context) {
	for _, check := range r.file.Prices.Checks() {
		accepts := r.query(ctx, "SELECT bool_and("+parenthesize(check.Expr)+" IS NOT FALSE) FROM "+r.storedRows(), check.Expr)
		switch {
		case accepts.outcome == failed && errorClass(accepts.err) == classInvalidSQL:
			r.reportFailedInsert(accepts.severity, check, "an expr", accepts.err.Message)
		case accepts.outcome == failed:
			r.reportFailedInsert(Risky, check, "an expr", accepts.err.Message)
		case accepts.outcome == isFalse:
			r.report(Risky, check, "rejects some rows that nodes can write, and those prices will be missing; "+
				"make sure that it accepts all of your network's rows")
		}
	}
	for _, key := range r.file.Prices.ForeignKeys {
		if slices.ContainsFunc(key.Columns, func(c *schema.Column) bool { return !c.Type.Null }) {
			r.report(Risky, key, "rejects each row without a match in table %s, so fill that table before nodes write",
				key.RefTable.Name)
		}
	}
}

// checkKeys checks the indexes and the primary key. Every node inserts every price, and skips a row that conflicts with
// any unique key. So one key must make the copies of a price conflict, and no key may do that for different prices.
func (r *review) checkKeys(ctx context.Context) {
	prices := r.file.Prices
	all := slices.Clone(prices.Indexes)
	if prices.PrimaryKey != nil {
		all = append(all, prices.PrimaryKey)
	}
	for _, index := range all {
		r.checkIndex(ctx, index)
	}
	if slices.ContainsFunc(all, r.dropsCopies) {
		return
	}
	const effect = "so each node would store its own copy of a price; use primary_key { columns = [column.id] }"
	if prices.PrimaryKey == nil {
		r.report(Harmful, prices, "has no primary key, "+effect)
	} else {
		r.report(Harmful, prices.PrimaryKey, "has a column that differs between nodes, "+effect)
	}
}

// sameInEveryNode are the columns in which the nodes' copies of a price are equal.
var sameInEveryNode = []string{"id", "network", "pair", "price", "round_time", "observed_time"}

// dropsCopies reports whether an index makes all copies of a price conflict, so that only the first is stored.
func (r *review) dropsCopies(index *schema.Index) bool {
	mayDiffer := func(p *schema.IndexPart) bool { return p.C == nil || !slices.Contains(sameInEveryNode, p.C.Name) }
	isPartial := schemafile.Attribute[*postgres.IndexPredicate](index.Attrs) != nil
	return r.isUnique(index) && !isPartial && !slices.ContainsFunc(index.Parts, mayDiffer)
}

func (r *review) isUnique(index *schema.Index) bool {
	return index.Unique || index == r.file.Prices.PrimaryKey
}

// checkIndex checks that an index can be computed for the samples, and that it makes none of them conflict.
//
// For example, a unique index on pair is harmful, because every network has many rounds of a pair. One on round_time is
// risky, because it works for a network with a single pair.
func (r *review) checkIndex(ctx context.Context, index *schema.Index) {
	key, where := indexSQL(index)
	from := " FROM " + r.storedRows() + " WHERE " + where
	if computed := r.query(ctx, "SELECT sum(num_nulls("+key+")) = 0"+from, key, where); computed.outcome == failed {
		r.reportFailedInsert(computed.severity, index, "an expression", computed.err.Message)
		return
	}
	if !r.isUnique(index) {
		return
	}
	if distinct := schemafile.Attribute[*postgres.IndexNullsDistinct](index.Attrs); distinct == nil || distinct.V {
		from += " AND num_nulls(" + key + ") = 0" // a key with a null conflicts with no other
	}
	samplesShare := func(values string) bool {
		return r.query(ctx, "SELECT EXISTS (SELECT"+from+" GROUP BY "+values+" HAVING count(*) > 1)", key, where).outcome == isTrue
	}
	const fix = "add column.id to it, or use network, pair and round_time"
	if samplesShare(key + ", pair") {
		r.report(Harmful, index, "is unique, but rounds can share its value, and all but the first would be lost; "+fix)
	} else if samplesShare(key) {
		r.report(Risky, index, "is unique, but pairs can share its value, so only one pair can be stored; if you have more, "+fix)
	}
}

// indexSQL returns the comma-separated parts of an index's key, and the condition for the rows that it covers.
func indexSQL(index *schema.Index) (key, where string) {
	var parts []string
	for _, part := range index.Parts {
		parts = append(parts, parenthesize(schemafile.KeySQL(part.C, part.X)))
	}
	where = "true"
	if predicate := schemafile.Attribute[*postgres.IndexPredicate](index.Attrs); predicate != nil {
		where = parenthesize(predicate.P)
	}
	return strings.Join(parts, ", "), where
}
