package store

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// This file has the SELECT of Read for Postgres.

// entriesText looks up each pair in its own round, with one probe of an index for each. The window function
// keeps the planner from making a join of that, which might read the whole table.
const entriesText = `(SELECT %[1]s FROM %[3]s,
		LATERAL (
			SELECT %[2]s, row_number() OVER (ORDER BY id = own_id DESC, created_time, id) AS own_rank
			FROM prices WHERE network = $1 AND round_time = own_round AND pair = own_pair
		) AS ranked
		ORDER BY own_rank, own_place LIMIT %[4]s)
	UNION ALL
	(SELECT %[2]s FROM prices WHERE id = ANY($2::text[]) LIMIT %[5]d)`

// placesOfRows is the table of places for entriesText, from a line for each row.
const placesOfRows = `unnest(
		string_to_array($3, E'\n'), string_to_array($4, E'\n')::timestamptz[], string_to_array($5, E'\n')
	) WITH ORDINALITY AS own (own_id, own_round, own_pair, own_place)`

func (p *postgres) readStatement(own []consensus.Row, also []string, selected *columns.Set) statement {
	ids := make([]string, len(own))
	rounds := make([]string, len(own))
	pairs := make([]string, len(own))
	for i := range own {
		ids[i] = own[i].ID.String()
		pairs[i] = string(own[i].Pair)
		if i > 0 && own[i].RoundTime.Equal(own[i-1].RoundTime.Time) {
			rounds[i] = rounds[i-1]
		} else {
			rounds[i] = timeText(own[i].RoundTime.Time)
		}
	}
	entries := selectEntries(selected, placesOfRows, strconv.Itoa(2*len(own)), len(also))
	result, repeating := p.selectWithoutRepeats(selected)
	return statement{
		text:      fmt.Sprintf("SELECT %s FROM (%s) AS found", result, entries),
		arguments: []any{networkOf(own), also, joinLines(ids), joinLines(rounds), joinLines(pairs)},
		repeating: repeating,
	}
}

// selectEntries returns SQL for the entries of some places of the network $1, up to a limit, and for those
// with the ids of $2.
func selectEntries(selected *columns.Set, places, limit string, ids int) string {
	return fmt.Sprintf(entriesText, selected, withProofAsText(selected), places, limit, ids)
}

// withProofAsText lists columns so that proofs become text before a sort. The server then sends all rows in
// one burst, and the node does not wake up for each few of them.
func withProofAsText(selected *columns.Set) string {
	expressions := make([]string, len(selected.Columns))
	for i, column := range selected.Columns {
		expressions[i] = column.Name
		if column.Name == "proof" {
			expressions[i] += "::text"
		}
	}
	return strings.Join(expressions, ", ")
}

// selectWithoutRepeats is selectList, but signatures and times are NULL if the row before has the same. The
// rows of a certificate share them, and they are almost half of a row. It also returns their positions.
func (p *postgres) selectWithoutRepeats(selected *columns.Set) (list string, repeating []int) {
	const unlessRepeated = "CASE WHEN %[1]s = lag(%[1]s) OVER () THEN NULL ELSE coalesce(%[2]s, '') END"
	expressions := make([]string, len(selected.Columns))
	for i, column := range selected.Columns {
		switch {
		case column.Name == "sign_data":
			expressions[i] = fmt.Sprintf(unlessRepeated, "sign_data::text", "sign_data::text") // json has no =
			repeating = append(repeating, i)
		case column.Type == "timestamptz":
			expressions[i] = fmt.Sprintf(unlessRepeated, column.Name, p.timeAsText(column.Name))
			repeating = append(repeating, i)
		default:
			expressions[i] = column.Name
		}
	}
	return strings.Join(expressions, ", "), repeating
}

// fillRepeats returns a visitor that gives visit whole rows.
func fillRepeats(repeating []int, visit visitor) visitor {
	last := make([][]byte, len(repeating))
	return func(values [][]byte) error {
		for i, position := range repeating {
			if values[position] != nil {
				last[i] = append([]byte(nil), values[position]...) // an empty text is NULL again
			}
			values[position] = last[i]
		}
		return visit(values)
	}
}
