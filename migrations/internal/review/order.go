package review

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// An insert computes the defaults, then the fills in schemafile.FillOrder, and then the generated columns. A fill that
// uses a later column sees NULL there. That either fails the insert or, behind a coalesce, stores a wrong value.

// fillOrder reports a fill that uses a column which gets its value later.
func (r *review) fillOrder(ctx context.Context, all []column, c column, f formula) {
	for _, other := range all {
		problem := r.orderProblem(c, other)
		if problem == "" || !mentions([]string{f.fromFile}, other.Name) {
			continue
		}
		// The word may be something else, as year is in extract(year FROM ..). If it's the column, hiding that is an error.
		const undefinedColumn = "42703"
		hidden := rows(ordinary, append(slices.Clone(r.steps), without(all, other))...)
		a := r.ask(ctx, "SELECT count("+group(f.sql)+") = 0 FROM "+hidden+" "+f.alias+" WHERE false", f.fromFile)
		switch {
		case a == answer{}:
			r.caution(c.Column, "has a fill that seems to use %s", problem)
		case a.mistake != nil && a.mistake.Code == undefinedColumn:
			r.harm(c.Column, "has a fill that uses %s", problem)
			r.unknown = append(r.unknown, c.Name) // its values would only cause more reports
			return
		}
	}
}

// orderProblem says why the fill of c can't use another column, and how to fix that. It returns "" if the fill can.
func (r *review) orderProblem(c, other column) string {
	switch {
	case other.written:
		return ""
	case schemafile.Generated(other.Column) != nil:
		return fmt.Sprintf("the generated column %s, which is still null when fills run; write out its expression instead", other.Name)
	case r.file.FillOf(other.Column) != nil && schemafile.FillOrder(c.Column, other.Column) < 0:
		return fmt.Sprintf("the column %s, which is still null then, because fills run in the order of their columns' names; "+
			"write out its expression instead, or choose a name that sorts after it, such as %[1]s_%s", other.Name, c.Name)
	}
	return ""
}

// without returns a step that removes a column from the row.
func without(all []column, removed column) step {
	var kept []string
	for _, c := range all {
		if c.Column != removed.Column {
			kept = append(kept, c.quoted)
		}
	}
	return step{strings.Join(kept, ", "), "prices"}
}
