//go:build slow

package store

import "context"

// Explain makes a database pass the plan of each SELECT to visit, line by line. Postgres also executes the plan.
func Explain(db Prices, visit func(line string)) {
	if p, ok := db.(*prices); ok {
		p.database = explainer{p.database, visit}
	}
}

type explainer struct {
	database
	visit func(line string)
}

func (e explainer) query(ctx context.Context, st statement, visit visitor) error {
	explain := statement{text: "EXPLAIN QUERY PLAN " + st.text, arguments: st.arguments}
	if _, isPostgres := e.database.(*postgres); isPostgres {
		explain.text = "EXPLAIN (ANALYZE, BUFFERS, TIMING OFF) " + st.text
	}
	err := e.database.query(ctx, explain, func(values [][]byte) {
		e.visit(string(values[len(values)-1]))
	})
	if err != nil {
		return err
	}
	return e.database.query(ctx, st, visit)
}
