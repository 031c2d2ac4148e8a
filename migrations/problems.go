package migrations

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/migrations/internal/review"
)

// One rule decides what follows from the problems of schema.hcl: a harmful object is never created, and its SQL is never
// advised. If the migration can do without that, because the object exists or is optional, it only warns.

// admit is called for the objects that the migration is about to create. It fails if any of them is harmful, and
// otherwise warns about their lesser problems.
func (m *migration) admit(objects ...any) error {
	var harms []string
	m.problems = slices.DeleteFunc(m.problems, func(p review.Problem) (reported bool) {
		switch {
		case !slices.Contains(objects, p.Object):
		case p.Harmful:
			harms = append(harms, p.Text)
		default:
			m.note(p.Text)
			return true
		}
		return false
	})
	if len(harms) == 0 {
		return nil
	}
	return m.file.Explain(fmt.Errorf("nothing was changed; correct schema.hcl, rebuild, and run migrate again:\n%s",
		strings.Join(harms, "\n")))
}

// harmful reports whether an object of schema.hcl would spoil rows.
func (m *migration) harmful(object any) bool {
	return slices.ContainsFunc(m.problems, func(p review.Problem) bool { return p.Harmful && p.Object == object })
}

// admitOptional is like admit, for an index that the migration can skip. It removes the index's problems, so that they
// aren't reported twice.
func (m *migration) admitOptional(object any) (harm error) {
	m.problems = slices.DeleteFunc(m.problems, func(p review.Problem) bool {
		switch {
		case p.Object != object:
			return false
		case p.Harmful:
			harm = errors.Join(harm, errors.New(p.Text))
		default:
			m.note(p.Text)
		}
		return true
	})
	return harm
}

// explainViolation names the check of schema.hcl that a stored row violates. Other errors are returned unchanged.
func (m *migration) explainViolation(err error) error {
	const checkViolation = "23514"
	failure, is := errors.AsType[*pgconn.PgError](err)
	if !is || failure.Code != checkViolation {
		return err
	}
	for _, check := range m.file.Prices.Checks() {
		if check.Name == failure.ConstraintName {
			return fmt.Errorf("nothing was changed; %s rejects a row that is already stored; correct its expr, rebuild, "+
				"and run migrate again: %w", m.file.Describe(check), failure)
		}
	}
	return err
}

// warnAboutFile reports what has no effect, and the harmful objects that the migration didn't have to create.
func (m *migration) warnAboutFile() {
	for _, text := range m.file.Ignored {
		m.note(text)
	}
	for _, p := range m.problems {
		if p.Harmful {
			m.warn("%s. migrate left the database as it is, so if this was applied earlier, also undo it there", p.Text)
		}
	}
}

// subjects returns the objects of schema.hcl that changes would create or alter.
func subjects(changes ...schema.Change) (objects []any) {
	for _, change := range changes {
		switch change := change.(type) {
		case *schema.AddTable:
			t := change.T
			objects = slices.Concat(objects, []any{t, t.PrimaryKey},
				asAny(t.Columns), asAny(t.Indexes), asAny(t.Checks()), asAny(t.ForeignKeys))
		case *schema.ModifyTable:
			objects = append(objects, subjects(change.Changes...)...)
		case *schema.AddColumn:
			objects = append(objects, change.C)
		case *schema.ModifyColumn:
			objects = append(objects, change.To)
		case *schema.AddIndex:
			objects = append(objects, change.I)
		case *schema.ModifyIndex:
			objects = append(objects, change.To)
		case *schema.AddCheck:
			objects = append(objects, change.C)
		case *schema.ModifyCheck:
			objects = append(objects, change.To)
		case *schema.AddPrimaryKey:
			objects = append(objects, change.P)
		case *schema.ModifyPrimaryKey:
			objects = append(objects, change.To)
		case *schema.AddForeignKey:
			objects = append(objects, change.F)
		}
	}
	return objects
}

func asAny[T any](objects []T) []any {
	result := make([]any, len(objects))
	for i, object := range objects {
		result[i] = object
	}
	return result
}
