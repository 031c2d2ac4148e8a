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

// The review finds the problems of schema.hcl before anything is changed. What follows from a problem depends on its
// severity, and on what the migration has to do with the object:
//
//	the object                     harmful                                   risky
//	must be created                the migration fails                       it is created, with a warning
//	differs from the database      a warning, without the SQL to apply it    a warning, and the SQL
//	is in the database already     a warning at every run                    no warning
//
// A difference that endangers the nodes' rows fails the migration in any case: see endangersRows.

// admit is called for the objects that the migration is about to create, or to advise SQL for. It warns about their
// risky problems, and fails if any of them is harmful. A harmful problem stays in m.problems, for warnAboutFile.
func (m *migration) admit(objects ...any) error {
	createsPrices := slices.Contains(objects, any(m.file.Prices)) // with all of its objects
	var harms []string
	var remaining []review.Problem
	for _, p := range m.problems {
		switch {
		case !createsPrices && !slices.Contains(objects, p.Object):
			remaining = append(remaining, p)
		case p.Severity == review.Harmful:
			harms, remaining = append(harms, p.Text), append(remaining, p)
		default:
			m.note(p.Text)
		}
	}
	m.problems = remaining
	if len(harms) == 0 {
		return nil
	}
	return m.file.Explain(fmt.Errorf("nothing was changed; correct schema.hcl, rebuild, and run migrate again:\n%s",
		strings.Join(harms, "\n")))
}

// harmful reports whether an object of schema.hcl would alter, lose or duplicate rows.
func (m *migration) harmful(object any) bool {
	return slices.ContainsFunc(m.problems, func(p review.Problem) bool {
		return p.Object == object && p.Severity == review.Harmful
	})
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
		if p.Severity == review.Harmful {
			m.warn("%s. migrate left the database as it is, so if this was applied earlier, also undo it there", p.Text)
		}
	}
}

// subjects returns the objects of schema.hcl that changes would create or alter, and the indexes that they would drop.
func subjects(changes ...schema.Change) (objects []any) {
	for _, change := range changes {
		switch change := change.(type) {
		case *schema.AddTable:
			objects = append(objects, change.T)
		case *schema.ModifyTable:
			objects = append(objects, subjects(change.Changes...)...)
		case *schema.AddColumn:
			objects = append(objects, change.C)
		case *schema.ModifyColumn:
			objects = append(objects, change.To)
		case *schema.AddIndex:
			objects = append(objects, change.I)
		case *schema.ModifyIndex:
			objects = append(objects, change.From, change.To)
		case *schema.DropIndex:
			objects = append(objects, change.I)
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
