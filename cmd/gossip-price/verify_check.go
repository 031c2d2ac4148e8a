package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/rows"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

var errNetworks = errors.New("rows of several networks: name the one that you trust with --network")

// rowChecker checks rows one after the other and counts them. One goroutine uses it.
type rowChecker struct {
	flags    *verifyFlags
	policy   *consensus.Policy
	verifier *consensus.Verifier
	out      io.Writer

	network string                           // of --network, or else of the first row
	rounds  map[price.Pair][]consensus.Round // of the rows that hold and are in the range: 8 bytes each
	quorums map[int]bool                     // that were applied to a row; a roster has at most 31
	checked int
	failed  int
}

func newRowChecker(flags *verifyFlags, signers *roster.Roster, out io.Writer) *rowChecker {
	policy := &consensus.Policy{Dated: signers}
	return &rowChecker{
		flags:    flags,
		policy:   policy,
		verifier: policy.Verifier(),
		out:      out,
		network:  flags.network,
		rounds:   map[price.Pair][]consensus.Round{},
		quorums:  map[int]bool{},
	}
}

// checkAll checks every row and writes the summary. The error says how many rows fail.
func (c *rowChecker) checkAll(in io.Reader) error {
	if err := rows.Read(in, c.checkRow); err != nil {
		return fmt.Errorf("check rows: %w", err)
	}
	if c.checked == 0 {
		return errors.New("no rows in the input")
	}
	gaps := []string{} // not null in JSON
	if c.flags.complete {
		for _, pair := range c.pairs() {
			gaps = append(gaps, c.flags.expected.findGaps(pair, c.rounds[pair])...)
		}
	}
	if err := c.writeSummary(gaps); err != nil {
		return fmt.Errorf("write summary: %w", err)
	}
	if len(gaps) > 0 {
		return fmt.Errorf("%d of %d rows fail, %d gaps and doubles", c.failed, c.checked, len(gaps))
	}
	if c.failed > 0 {
		return fmt.Errorf("%d of %d rows fail", c.failed, c.checked)
	}
	return nil
}

// checkRow writes a verdict on a row. A row that fails does not end the reading.
func (c *rowChecker) checkRow(entry *rows.Entry) error {
	fault := entry.Fault
	if fault == nil {
		c.recordNetwork(entry.Row.Network)
		fault = entry.Explain(c.verifyRow(&entry.Row))
	}
	if errors.Is(fault, errNetworks) {
		return fmt.Errorf("line %d: %w", entry.Line, fault)
	}
	c.recordVerdict(&entry.Row, fault)
	return c.writeVerdict(entry.Line, &entry.Row, fault)
}

// recordNetwork remembers the first valid name. The summary shows it, so it can't be just any text.
func (c *rowChecker) recordNetwork(name string) {
	if c.network == "" && config.ValidNetwork(name) {
		c.network = name
	}
}

func (c *rowChecker) verifyRow(row *consensus.Row) error {
	if err := c.verifyNetwork(row.Network); err != nil {
		return err
	}
	err := c.verifier.Verify(row)
	if errors.Is(err, global.ErrQuorum) { // all signatures are true, so the fault may be the reader's
		round := input.FormatTime(row.Round().Start())
		return fmt.Errorf("%w in the round of %s; your roster may be out of date", err, round)
	}
	return err
}

func (c *rowChecker) verifyNetwork(name string) error {
	isExcluded := c.flags.network != "" && name != c.flags.network
	if isExcluded || !config.ValidNetwork(name) {
		return fmt.Errorf("network %.40q, want %s", name, cmp.Or(c.network, config.NetworkRule))
	}
	if name != c.network {
		return fmt.Errorf("%w: %q after %q", errNetworks, name, c.network)
	}
	return nil
}

func (c *rowChecker) recordVerdict(row *consensus.Row, fault error) {
	c.checked++
	if fault == nil || errors.Is(fault, global.ErrQuorum) { // other rows fail before their signers are counted
		c.quorums[c.policy.In(row.Round()).Quorum] = true
	}
	if fault != nil {
		c.failed++
		return
	}
	rounds := c.rounds[row.Pair]
	if c.flags.expected.contains(row.Round()) {
		rounds = append(rounds, row.Round())
	}
	c.rounds[row.Pair] = rounds // even if empty: the whole range is then a gap of this pair
}

// pairs returns the pairs with a row that holds, ascending. The result is never nil.
func (c *rowChecker) pairs() []price.Pair {
	pairs := slices.AppendSeq([]price.Pair{}, maps.Keys(c.rounds))
	slices.Sort(pairs)
	return pairs
}
