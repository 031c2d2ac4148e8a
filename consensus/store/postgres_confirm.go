package store

import (
	"fmt"

	"github.com/gossip-price/gossip-price/migrations/columns"
)

// This file has the SELECT of ReadBack for Postgres. postgres_digest.go says what it compares.

// confirmText returns the newest row of each confirmed certificate, with the certificate's index in the last
// column, and the entries of all others as Read does.
const confirmText = `WITH judged AS MATERIALIZED (
		SELECT own_number, own_round, own_ids, own_pairs, (%[1]s) AS newest_pair
		FROM unnest(
			string_to_array($3, E'\n')::timestamptz[], string_to_array($4, E'\n')::timestamptz[],
			string_to_array($5, E'\n'), string_to_array($6, E'\n'), string_to_array($7, E'\n')
		) WITH ORDINALITY AS due (own_round, own_observed, own_digest, own_ids, own_pairs, own_number)
	)
	SELECT %[2]s, own_index FROM (
		SELECT *, NULL::bigint AS own_index FROM (%[3]s) AS entries
		UNION ALL
		SELECT newest.*, own_number - 1 FROM judged, LATERAL (
			SELECT %[4]s FROM prices WHERE network = $1 AND round_time = own_round AND pair = newest_pair LIMIT 1
		) AS newest
	) AS found`

// judgeText returns the pair of a certificate's newest row, or NULL if the certificate is not confirmed.
//
// A certificate that is not written yet costs one probe, for its first pair. A second entry for a pair is
// enough to spoil the count, and long lines are left out, so memory is bounded. The lines come in the order
// of the pairs. In another order they would only fail to match.
//
// No aggregate may have an ORDER BY: Postgres 16 and later would sort the input of all of them by it. So
// array_position finds the newest row.
const judgeText = `SELECT (array_agg(own_pair))[array_position(array_agg(created_time), max(created_time))]
	FROM (
		SELECT sign_data AS first_sign_data FROM prices
		WHERE network = $1 AND round_time = own_round AND pair = split_part(own_pairs, ' ', 1) LIMIT 1
	) AS first_row,
	unnest(string_to_array(own_pairs, ' ')) AS own_pair,
	LATERAL (
		SELECT created_time, %[1]s AS own_line
		FROM prices WHERE network = $1 AND round_time = own_round AND pair = own_pair LIMIT 2
	) AS lines
	HAVING count(*) = cardinality(string_to_array(own_pairs, ' '))
		AND count(*) = count(*) FILTER (WHERE octet_length(own_line) <= %[2]d)
		AND decode(own_digest, 'hex') = sha256(convert_to(
			string_agg(own_line, '') FILTER (WHERE octet_length(own_line) <= %[2]d), getdatabaseencoding()))`

// maxLine bounds the line of an entry in bytes. That of a true row has less than half as many.
const maxLine = 4096

// unconfirmedPlaces is the table of places for entriesText.
const unconfirmedPlaces = `(
		SELECT own_id, own_round, own_pair, (own_number << 32) + place AS own_place
		FROM judged, unnest(string_to_array(own_ids, ' '), string_to_array(own_pairs, ' '))
			WITH ORDINALITY AS places (own_id, own_pair, place)
		WHERE newest_pair IS NULL
	) AS own`

// unconfirmedLimit is what the confirmed rows leave of the limit of Read.
const unconfirmedLimit = `%d - (
	SELECT count(*) FROM judged, unnest(string_to_array(own_pairs, ' ')) WHERE newest_pair IS NOT NULL)`

func (p *postgres) confirmStatement(
	network string, due []Kept, also []string, selected *columns.Set,
) statement {
	var rounds, observed, digests, ids, pairs []string
	added := columns.Named(addedColumns()...)
	for i := range due {
		expected := expectRows(network, &due[i], added)
		rounds = append(rounds, timeText(due[i].Round.Start()))
		observed = append(observed, timeText(due[i].ObservedAt))
		digests = append(digests, expected.digest)
		ids = append(ids, expected.ids)
		pairs = append(pairs, expected.pairs)
	}
	judge := fmt.Sprintf(judgeText, lineOfEntry(selected), maxLine)
	limit := fmt.Sprintf(unconfirmedLimit, 2*countWaiting(due))
	entries := selectEntries(selected, unconfirmedPlaces, limit, len(also))
	result, repeating := p.selectWithoutRepeats(selected)
	return statement{
		text: fmt.Sprintf(confirmText, judge, result, entries, withProofAsText(selected)),
		arguments: []any{
			network, also, joinLines(rounds), joinLines(observed), joinLines(digests),
			joinLines(ids), joinLines(pairs),
		},
		repeating: repeating,
	}
}
