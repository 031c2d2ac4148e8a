package review

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
	"github.com/gossip-price/gossip-price/migrations/internal/sqlrows"
)

// An insert computes the defaults, then the fills in schemafile.FillOrder, and then the generated columns. A fill that
// uses a later column sees NULL there. That either fails the insert or, behind a coalesce, stores a wrong value.

// input is a column that a fill could use.
type input struct {
	name, kind        string
	filled, generated bool
	expression        string // of its fill or generation, if schema.hcl has it
}

// inputs returns the columns of the file, and those that only the database has.
func (r *review) inputs(ctx context.Context, all []column) (inputs []input) {
	for _, c := range all {
		in := input{name: c.Name, kind: c.kind}
		if fill := r.file.FillOf(c.Column); fill != nil && !c.written { // if nodes write it, it has a value from the start
			in.filled, in.expression = true, fill.Expression
		} else if generated := schemafile.Generated(c.Column); generated != nil {
			in.generated, in.expression = true, generated.Expr
		}
		inputs = append(inputs, in)
	}
	if len(r.file.Fills) == 0 || r.err != nil {
		return inputs
	}
	const query = `SELECT attname, format_type(atttypid, atttypmod), attgenerated <> '',
			EXISTS (SELECT FROM pg_trigger WHERE tgrelid = attrelid AND tgname = ($1 || attname)::name AND tgenabled <> 'D')
		FROM pg_attribute WHERE attrelid = to_regclass(quote_ident(current_schema()) || '.prices') AND attnum > 0 AND NOT attisdropped`
	fields := func(in *input) []any { return []any{&in.name, &in.kind, &in.generated, &in.filled} }
	var stored []input
	stored, r.err = sqlrows.Collect(ctx, r.tx, fields, query, schemafile.FillPrefix(r.file.Prices))
	return append(inputs, slices.DeleteFunc(stored, func(in input) bool {
		_, inFile := r.file.Prices.Column(in.name)
		return inFile
	})...)
}

// fillOrder reports a fill that uses a column which gets its value later.
func (r *review) fillOrder(ctx context.Context, all []column, inputs []input, c column, f formula) {
	for _, in := range inputs {
		problem := orderProblem(c.Name, in)
		if problem == "" || !r.uses(ctx, f, inputs, in) {
			continue
		}
		if r.hasFallback(ctx, all, f, in) {
			r.caution(c.Column, "has a fill that uses %s", problem)
			continue
		}
		r.harm(c.Column, "has a fill that uses %s", problem)
		r.unknown = append(r.unknown, c.Name) // skips its other checks, which would report the same mistake
		return
	}
}

// hasFallback reports whether a formula seems to compute an input itself while that is null, as
// coalesce(spread, highest - lowest) does. It must contain the input's expression, and give the same results for the
// samples with and without the input's value. The samples alone would miss a threshold that none of them reaches.
func (r *review) hasFallback(ctx context.Context, all []column, f formula, in input) bool {
	normalize := func(text string) string { return strings.ToLower(strings.Join(strings.Fields(text), "")) }
	if in.expression == "" || !strings.Contains(normalize(f.fromFile), normalize(in.expression)) {
		return false
	}
	results := func(steps ...step) string {
		return fmt.Sprintf("(SELECT array_agg(%s ORDER BY id) FROM %s %s)", group(f.sql), rows(ordinary, steps...), f.alias)
	}
	withValue := slices.Concat(r.steps, []step{assign(all, in.name, group(in.expression)+"::"+in.kind, f.alias)})
	return r.ask(ctx, "SELECT "+results(r.steps...)+" = "+results(withValue...), f.fromFile, in.expression).yes
}

// orderProblem says why the fill of the named column can't use an input, and how to fix that. It returns "" if it can.
func orderProblem(name string, in input) string {
	switch {
	case in.generated:
		return fmt.Sprintf("the generated column %s, which is still null when fills run; write out its expression instead", in.name)
	case in.filled && schemafile.FillOrder(name, in.name) < 0:
		return fmt.Sprintf("the column %s, which is still null then, because fills run in the order of their columns' names; "+
			"write out its expression instead, or choose a name that sorts after it, such as %[1]s_%s", in.name, name)
	}
	return ""
}

// uses reports whether a formula refers to an input. Containing its name isn't enough, as year in extract(year FROM ..)
// shows. So Postgres parses the formula for a row that has every other input, and says whether a column is missing.
func (r *review) uses(ctx context.Context, f formula, inputs []input, used input) bool {
	const undefinedColumn = "42703"
	if !mentions([]string{f.fromFile}, used.name) {
		return false
	}
	var others []string
	for _, in := range inputs {
		if in.name != used.name && mentions([]string{f.fromFile}, in.name) {
			others = append(others, "NULL::"+in.kind+" AS "+pgx.Identifier{in.name}.Sanitize())
		}
	}
	a := r.ask(ctx, fmt.Sprintf("SELECT count(%s) = 0 FROM (SELECT %s) %s WHERE false", group(f.sql), strings.Join(others, ", "), f.alias))
	return a.mistake != nil && a.mistake.Code == undefinedColumn
}
