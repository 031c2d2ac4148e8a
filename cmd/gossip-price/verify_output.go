package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

// rowVerdict is what verify --json writes for a row.
type rowVerdict struct {
	Line  int            `json:"line"`
	ID    signing.Digest `json:"id"`
	OK    bool           `json:"ok"`
	Error string         `json:"error,omitempty"`
}

func (c *rowChecker) writeVerdict(line int, row *consensus.Row, fault error) (err error) {
	reason := ""
	if fault != nil {
		reason = fault.Error()
	}
	switch {
	case c.flags.json:
		err = json.NewEncoder(c.out).Encode(rowVerdict{Line: line, ID: row.ID, OK: fault == nil, Error: reason})
	case fault != nil:
		_, err = fmt.Fprintf(c.out, "FAIL  line %d  %s  %s\n", line, row.ID, reason)
	default:
		_, err = fmt.Fprintf(c.out, "ok    %s  %s %s  %s  signed by %d\n",
			row.ID, row.Pair, row.Price, input.FormatTime(row.RoundTime.Time), len(row.SignData))
	}
	return err
}

func (c *rowChecker) writeSummary(gaps []string) error {
	if c.flags.json {
		return json.NewEncoder(c.out).Encode(c.summaryFields(gaps))
	}
	var b strings.Builder
	for _, gap := range gaps {
		fmt.Fprintln(&b, gap)
	}
	fmt.Fprintf(&b, "network %s: %d checked, %d ok, %d failed (quorum %s)\n",
		c.network, c.checked, c.checked-c.failed, c.failed, describeQuorums(c.appliedQuorums()))
	if c.flags.complete {
		fmt.Fprintf(&b, "%d gaps and doubles of the pairs %s\n", len(gaps), c.pairs())
	}
	_, err := io.WriteString(c.out, b.String())
	return err
}

func (c *rowChecker) summaryFields(gaps []string) map[string]any {
	quorums := c.appliedQuorums()
	fields := map[string]any{
		"network": c.network,
		"checked": c.checked,
		"ok":      c.checked - c.failed,
		"failed":  c.failed,
		"quorum":  quorums[0], // the lowest, so every row that holds has at least this many
		"pairs":   c.pairs(),
		"gaps":    gaps,
	}
	if len(c.policy.Dated.Current().QuorumLines()) > 0 {
		fields["quorums"] = quorums
	}
	return fields
}

// appliedQuorums returns the quorums of the rows, ascending. If all rows are false, it returns the roster's
// first quorum.
func (c *rowChecker) appliedQuorums() []int {
	if len(c.quorums) == 0 {
		return []int{c.policy.In(0).Quorum}
	}
	return slices.Sorted(maps.Keys(c.quorums))
}

func describeQuorums(quorums []int) string {
	words := make([]string, len(quorums))
	for i, quorum := range quorums {
		words[i] = strconv.Itoa(quorum)
	}
	if len(words) == 1 {
		return words[0]
	}
	return strings.Join(words, " or ") + ", by round"
}
