package store

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// Node and server each make a line of text for each row of a certificate, and compare the SHA-256 of all
// lines. Each value of a line ends with a line break, and the node's values have none. So as many lines with
// the same text have the same values.

// lineText is SQL for the line of an entry, or NULL. Times and signatures are slow to write as text, so they
// have conditions. Only CASE makes sure that no value of another type is cast, which could fail.
const lineText = `CASE WHEN %[1]s THEN CASE WHEN %[2]s
		AND observed_time::timestamptz = own_observed AND sign_data = first_sign_data
	THEN format(E'%[3]s', %[4]s) END END`

// lineColumns are the values of a line, as expectRows writes them. Those of addedColumns follow.
const lineColumns = "id network pair price lowest highest observers first_signer proof"

// addedColumns returns the columns that were added to schema.hcl, except times, which need only be readable.
func addedColumns() []string {
	var added []string
	for _, column := range columns.Written().Columns {
		isKnown := slices.Contains(strings.Fields(lineColumns), column.Name) || column.Name == "sign_data"
		if !isKnown && column.Type != "timestamptz" {
			added = append(added, column.Name)
		}
	}
	return added
}

// lineOfEntry fills in lineText. A table with another type for any column has no lines.
func lineOfEntry(selected *columns.Set) string {
	var types, readable []string
	values := append(strings.Fields(lineColumns), addedColumns()...)
	for _, column := range selected.Columns {
		types = append(types, fmt.Sprintf("pg_typeof(%s) = '%s'::regtype", column.Name, column.Type))
		switch column.Type {
		case "timestamptz":
			readable = append(readable, column.Name+" BETWEEN '1970-01-01 00:00+00' AND '9999-01-01 00:00+00'")
		case "numeric": // tables of the first release add zeros
			readable = append(readable, fmt.Sprintf("scale(%s::numeric) <= 18", column.Name))
			if i := slices.Index(values, column.Name); i >= 0 {
				values[i] = fmt.Sprintf("trim_scale(%s::numeric)", column.Name)
			}
		case "boolean": // format alone writes t and f
			if i := slices.Index(values, column.Name); i >= 0 {
				values[i] = column.Name + "::text"
			}
		}
	}
	return fmt.Sprintf(lineText, strings.Join(types, " AND "), strings.Join(readable, " AND "),
		strings.Repeat(`%s\n`, len(values)), strings.Join(values, ", "))
}

// expectedRows is what the store has of a certificate's waiting prices, if all is well.
type expectedRows struct {
	ids, pairs string // separated by spaces
	digest     string // of their lines
}

func expectRows(network string, kept *Kept, added *columns.Set) expectedRows {
	ids := make([]byte, 0, len(kept.Waiting)*len(" "+kept.Root.String()))
	proposer := kept.Proposer.String()
	hash := sha256.New()
	var pairs, line []byte
	var proof proofText
	for _, pair := range kept.Waiting {
		row := kept.Row(network, pair)
		line = hex.AppendEncode(append(line[:0], "0x"...), row.ID[:])
		ids = append(append(ids, line...), ' ')
		pairs = append(append(pairs, pair...), ' ')
		line = append(append(line, '\n'), network...)
		line = append(append(line, '\n'), pair...)
		line = row.Price.AppendText(append(line, '\n'))
		line = row.Lowest.AppendText(append(line, '\n'))
		line = row.Highest.AppendText(append(line, '\n'))
		line = strconv.AppendInt(append(line, '\n'), int64(row.Observers), 10)
		line = append(append(line, '\n'), proposer...)
		line = proof.appendText(append(line, '\n'), row.Proof)
		for _, value := range added.Encode(&row) {
			line = append(append(line, '\n'), value...)
		}
		line = append(line, '\n')
		hash.Write(line)
	}
	return expectedRows{
		ids:    strings.TrimSpace(string(ids)),
		pairs:  strings.TrimSpace(string(pairs)),
		digest: hex.EncodeToString(hash.Sum(nil)),
	}
}

// proofText writes proofs as Postgres does. It remembers the last hash at each position, because neighbours
// in a tree have most hashes in common.
type proofText []hashText

type hashText struct {
	hash   signing.Digest
	digits []byte // nil: none yet
}

func (p *proofText) appendText(text []byte, proof []signing.Digest) []byte {
	for len(*p) < len(proof) {
		*p = append(*p, hashText{})
	}
	text = append(text, '[')
	for i := range proof {
		last := &(*p)[i]
		if last.digits == nil || last.hash != proof[i] {
			*last = hashText{hash: proof[i], digits: hex.AppendEncode(last.digits[:0], proof[i][:])}
		}
		if i > 0 {
			text = append(text, ", "...)
		}
		text = append(text, `"0x`...)
		text = append(text, last.digits...)
		text = append(text, '"')
	}
	return append(text, ']')
}
