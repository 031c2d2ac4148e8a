// Package audit verifies exported price rows against a roster, and finds missing rounds and duplicate prices. It may
// use consensus, the roster and rows, but no network or disk.
package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/rows"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Options says what the rows must satisfy.
type Options struct {
	Signers  *roster.Roster
	Network  string       // if empty, the rows may be from any one network
	Complete bool         // also look for gaps and duplicates in Expected
	Expected Range        // zero without Complete
	Pairs    []price.Pair // that must have prices, sorted; empty means the pairs in the input
}

// Verdict is the result for one row.
type Verdict struct {
	Line  int            `json:"line"`
	ID    signing.Digest `json:"id"`
	OK    bool           `json:"ok"`
	Error string         `json:"error,omitempty"`
	Row   *consensus.Row `json:"-"`
}

// Summary is the result for the whole input.
type Summary struct {
	Checked int          `json:"checked"`
	Failed  int          `json:"failed"`
	Gaps    []string     `json:"gaps"`    // a line for each gap or duplicate
	Network string       `json:"network"` // from the options, or else from the first row
	OK      int          `json:"ok"`
	Pairs   []price.Pair `json:"pairs"`            // the expected pairs, or else those with a valid row; sorted
	Quorum  int          `json:"quorum"`           // the lowest, so every valid row has at least this many signers
	Quorums []int        `json:"quorums,omitzero"` // all that were applied, ascending, if the roster has quorum lines
}

// Err returns an error if any row or round failed.
func (s *Summary) Err() error {
	if len(s.Gaps) > 0 {
		return fmt.Errorf("%d of %d rows failed verification; gaps or duplicates: %d", s.Failed, s.Checked, len(s.Gaps))
	}
	if s.Failed > 0 {
		return fmt.Errorf("%d of %d rows failed verification", s.Failed, s.Checked)
	}
	return nil
}

var errMixedNetworks = errors.New("the input mixes networks; select the one you trust with --network")

// auditor tallies the results of a stream of rows.
type auditor struct {
	Options
	policy *consensus.Policy
	report func([]Verdict) error

	summary Summary
	rounds  map[price.Pair][]consensus.Round // valid rows within the range, 8 bytes each
	quorums map[int]bool                     // quorums applied so far; at most 31 distinct values
}

// Run verifies every row, and passes the verdicts to report in order, several at a time. An invalid row does not stop
// it, and is not an error: see Summary.Err.
func Run(in io.Reader, o Options, report func([]Verdict) error) (*Summary, error) {
	a := &auditor{
		Options: o,
		policy:  &consensus.Policy{Dated: o.Signers},
		report:  report,
		summary: Summary{Network: o.Network, Gaps: []string{}}, // not null in JSON
		rounds:  map[price.Pair][]consensus.Round{},
		quorums: map[int]bool{},
	}
	if err := rows.Check(in, a.policy.Verifier().Verify, a.checkRows); err != nil {
		return nil, fmt.Errorf("verify rows: %w", err)
	}
	if a.summary.Checked == 0 {
		return nil, errors.New("no rows in the input")
	}
	return a.summarize(), nil
}

func (a *auditor) checkRows(entries []*rows.Entry) error {
	verdicts := make([]Verdict, 0, len(entries))
	for _, entry := range entries {
		rowErr := entry.Fault
		if rowErr == nil {
			rowErr = entry.Explain(a.verifyRow(entry))
		}
		if errors.Is(rowErr, errMixedNetworks) {
			return cmp.Or(a.report(verdicts), fmt.Errorf("line %d: %w", entry.Line, rowErr))
		}
		verdicts = append(verdicts, a.record(entry, rowErr))
	}
	return a.report(verdicts)
}

func (a *auditor) verifyRow(entry *rows.Entry) error {
	row, err := &entry.Row, entry.Verdict
	if err := a.verifyNetwork(row.Network); err != nil {
		return err
	}
	if errors.Is(err, global.ErrQuorum) { // the signatures are valid, so the user's roster may be at fault
		round := input.FormatTime(row.Round().Start())
		return fmt.Errorf("%w in round %s; your roster may be out of date", err, round)
	}
	return err
}

// verifyNetwork also remembers the first valid network name. It is validated because the summary gets printed.
func (a *auditor) verifyNetwork(name string) error {
	isExcluded := a.Network != "" && name != a.Network
	if isExcluded || !global.ValidNetwork(name) {
		return fmt.Errorf("wrong network %.40q, expected %s", name, cmp.Or(a.summary.Network, global.NetworkRule))
	}
	a.summary.Network = cmp.Or(a.summary.Network, name)
	if name != a.summary.Network {
		return fmt.Errorf("%w (found %q and %q)", errMixedNetworks, a.summary.Network, name)
	}
	return nil
}

func (a *auditor) record(entry *rows.Entry, rowErr error) Verdict {
	row := &entry.Row
	verdict := Verdict{Line: entry.Line, ID: row.ID, OK: rowErr == nil, Row: row}
	a.summary.Checked++
	if rowErr == nil || errors.Is(rowErr, global.ErrQuorum) { // other failures occur before the quorum is applied
		a.quorums[a.policy.In(row.Round()).Quorum] = true
	}
	if rowErr != nil {
		a.summary.Failed++
		verdict.Error = rowErr.Error()
		return verdict
	}
	a.summary.OK++
	rounds := a.rounds[row.Pair]
	if a.Expected.contains(row.Round()) {
		rounds = append(rounds, row.Round())
	}
	a.rounds[row.Pair] = rounds // store even if empty, so the whole range is reported as a gap
	return verdict
}

func (a *auditor) summarize() *Summary {
	s := &a.summary
	s.Pairs = a.Pairs
	if len(s.Pairs) == 0 {
		s.Pairs = slices.AppendSeq([]price.Pair{}, maps.Keys(a.rounds)) // not null in JSON
		slices.Sort(s.Pairs)
	}
	if a.Complete {
		for _, pair := range s.Pairs {
			s.Gaps = append(s.Gaps, a.Expected.findGaps(pair, a.rounds[pair])...)
		}
	}
	if len(a.quorums) == 0 { // no row got that far, so report the roster's initial quorum
		a.quorums[a.policy.In(0).Quorum] = true
	}
	quorums := slices.Sorted(maps.Keys(a.quorums))
	s.Quorum = quorums[0]
	if len(a.Signers.QuorumLines()) > 0 {
		s.Quorums = quorums
	}
	return s
}
