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
}

// inputs returns the columns of the file, and those that only the database has.
func (r *review) inputs(ctx context.Context, all []column) (inputs []input) {
	for _, c := range all {
		inputs = append(inputs, input{
			name: c.Name, kind: c.kind, generated: schemafile.Generated(c.Column) != nil,
			filled: r.file.FillOf(c.Column) != nil && !c.written, // if nodes write it, it has a value from the start
		})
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

// fillOrder reports a fill that uses a column which gets its value later. It needs all steps of the insert.
//
// That is harmful unless the fill has a fallback, as in coalesce(spread, highest - lowest). To tell, it computes the fill
// again for the finished samples, where no column is missing, and compares that with the value that the insert stored.
func (r *review) fillOrder(ctx context.Context, inputs []input, c column, f formula) {
	for _, in := range inputs {
		problem := orderProblem(c.Name, in)
		if problem == "" || !r.uses(ctx, f, inputs, in) {
			continue
		}
		query := fmt.Sprintf("SELECT bool_and(to_jsonb(%s) IS NOT DISTINCT FROM to_jsonb(%s::%s)) FROM %s %s",
			c.quoted, group(f.sql), c.kind, rows(varied, r.steps...), f.alias)
		if r.ask(ctx, query, c.Name, f.fromFile).yes {
			r.caution(c.Column, "has a fill that uses %s", problem)
			return
		}
		r.problems = slices.DeleteFunc(r.problems, func(p Problem) bool { return p.Object == c.Column }) // only symptoms
		r.harm(c.Column, "has a fill that uses %s", problem)
		return
	}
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
