// Package verify implements the verify command, which checks exported prices against a roster.
package verify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/rows"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const verifyHelp = `Verify the signatures on exported prices against a roster of trusted signers.
Verification is offline: it needs no node, database or settings.

The input is JSON or CSV, read from FILE or stdin. Any of these will work:

  gossip-price prices --json                         # or --csv
  curl -fsS http://127.0.0.1:9000/v1/prices          # or any route with proofs
  psql -Atc 'select row_to_json(p.*) from prices p'  # or json_agg(p.*)
  psql -c '\copy prices to stdout csv header'

Pass the directory that 'org new' created as --signers, and its settings become
the defaults for --network, --quorum, --pairs, --interval and --heartbeat.

Each row is verified against the members and quorum in effect for its round.
A roster file lists one address per line, and can date changes to both:

  quorum=3
  quorum=4 from=2026-12-24T12:00:00Z
  0x... until=2026-12-26T12:00:00Z
  0x... from=2026-12-24T12:00:00Z

With --complete, verify also reports missing rounds (GAP) and duplicate prices
(DOUBLE) in a time range. Name the expected pairs with --pairs. Otherwise it
checks the pairs in the input, and can't notice that one is missing entirely.

Exits with code 1 if the input is empty, if any row is invalid or unreadable, or
if --complete finds a gap or duplicate.`

type verifyFlags struct {
	signers  string
	quorum   int
	network  string
	json     bool
	complete bool
	from     string
	to       string
	pairs    []price.Pair // sorted; empty means the pairs in the input
	expected roundRange   // zero without --complete
}

// Command returns the verify command.
func Command(env *cli.Env) *cobra.Command {
	var flags verifyFlags
	c := &cobra.Command{
		Use:   "verify --signers DIR|FILE|LIST [FILE]",
		Short: "Verify the signatures on exported prices, offline",
		Long:  verifyHelp,
		Example: `  gossip-price prices --all --json | gossip-price verify --signers roster.txt
  gossip-price verify --signers acme --complete --from 7d --to now rows.jsonl
  gossip-price verify --signers 0x...,0x...,0x... --quorum 3 rows.jsonl

  # Also check that no round in November is missing
  gossip-price verify --signers roster.txt --complete --interval 10m \
    --pairs ETH-USD,BTC-USD --from 2026-11-01 --to 2026-12-01 november.csv`,
		Args: cli.OptionalArg,
		RunE: func(c *cobra.Command, args []string) error { return runVerify(env, c, &flags, args) },
	}
	flags.register(c)
	return c
}

func (v *verifyFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&v.signers, "signers", "",
		"trusted signers (`DIR|FILE|LIST`): the network's directory, a roster file or comma-separated addresses; "+
			"follow an address with from=TIME or until=TIME to limit when it is trusted")
	cli.QuorumFlag(f, &v.quorum)
	cli.TextFlag(f, &v.network, "network",
		"accept only rows from network `NAME`; required if the input mixes networks")
	f.BoolVar(&v.json, "json", false, "print one JSON object per row, then a summary object")
	f.BoolVar(&v.complete, "complete", false, "also report missing rounds and duplicate prices")
	f.Func("pairs", "with --complete, the comma-separated `PAIRS` that must have prices", v.addPairs)
	cli.StartFlag(f, &v.from, "from", "with --complete, check rounds starting at or after `TIME`")
	cli.TimeFlag(f, &v.to, "to",
		"with --complete, check rounds starting before `TIME`; the same date as --from selects that whole day")
	cli.DurationFlag(f, &v.expected.interval, "interval", 0,
		"with --complete, the `DURATION` of a round (the network's GP_FETCHPRICEINTERVAL)")
	cli.DurationFlag(f, &v.expected.heartbeat, "heartbeat", 0,
		"with --complete, the maximum `DURATION` between updates (GP_HEARTBEAT), if the network skips unchanged prices")
}

func (v *verifyFlags) addPairs(list string) error {
	for _, name := range input.List(list) {
		pair, err := input.Pair(name)
		if err != nil {
			return err
		}
		v.pairs = append(v.pairs, pair)
	}
	slices.Sort(v.pairs)
	v.pairs = slices.Compact(v.pairs)
	return nil
}

func runVerify(env *cli.Env, c *cobra.Command, flags *verifyFlags, args []string) error {
	dir, err := cli.ExpandSigners(c.Flags())
	if err != nil {
		return err
	}
	if flags.complete && !c.Flags().Changed("pairs") {
		flags.pairs = dir.Pairs
	}
	if err := flags.validate(c.Flags()); err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if flags.complete {
		if err := setRange(env, flags, time.Now()); err != nil {
			return fmt.Errorf("%w: %w", global.ErrUsage, err)
		}
		if !c.Flags().Changed("interval") {
			fmt.Fprintf(env.Stderr, "assuming today's interval of %s; for rounds before a change, pass --interval\n",
				flags.expected.interval)
		}
	}
	signers, err := cli.ReadSigners(flags.signers, flags.quorum)
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, cli.SignersError(err))
	}
	if err := cli.CheckQuorumFlag(signers, flags.quorum); err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	differs := func(q roster.QuorumLine) bool { return q.Count != flags.quorum }
	if c.Flags().Changed("quorum") && slices.ContainsFunc(signers.QuorumLines(), differs) {
		fmt.Fprintf(env.Stderr, "ignoring --quorum %d: the roster sets the quorum for each round\n", flags.quorum)
	}
	checker := newRowChecker(flags, signers, env.Stdout)
	if len(args) == 0 || args[0] == "-" {
		return checker.checkAll(env.Stdin)
	}
	file, err := os.Open(args[0])
	if err != nil {
		return fmt.Errorf("open input: %w", err)
	}
	return errors.Join(checker.checkAll(file), file.Close())
}

func (v *verifyFlags) validate(given *pflag.FlagSet) error {
	hasRangeFlag := given.Changed("from") || given.Changed("to") || given.Changed("interval")
	switch {
	case hasRangeFlag && !v.complete:
		return errors.New("--from, --to and --interval require --complete")
	case given.Changed("pairs") && (!v.complete || len(v.pairs) == 0):
		return errors.New("--pairs requires --complete and at least one pair")
	case v.complete && v.from == "":
		return errors.New("--complete requires --from")
	case v.complete && v.to == "":
		return errors.New("--complete requires --to")
	case v.complete && v.expected.interval < time.Second:
		return errors.New("--complete requires an --interval of at least 1s")
	case v.signers == "":
		return errors.New("--signers is required: pass the network's directory, a roster file or the addresses you trust")
	default:
		return nil
	}
}

// setRange parses --from and --to, and prints a notice if part of the range won't be checked.
func setRange(env *cli.Env, flags *verifyFlags, now time.Time) error {
	from, to, err := input.Range(flags.from, flags.to, now)
	if err != nil {
		return err
	}
	if err := flags.expected.set(from, to, now); err != nil {
		return err
	}
	if flags.expected.due.Before(to) {
		fmt.Fprintf(env.Stderr, "not checking for gaps from %s onward: those rounds have not ended\n",
			input.FormatTime(flags.expected.due))
		return nil
	}
	env.NoteExcludedDay(flags.to, to)
	return nil
}

var errMixedNetworks = errors.New("the input mixes networks; select the one you trust with --network")

// rowChecker verifies a stream of rows and tallies the results. It is not safe for concurrent use.
type rowChecker struct {
	flags  *verifyFlags
	policy *consensus.Policy
	out    io.Writer

	network string                           // from --network, or else from the first row
	rounds  map[price.Pair][]consensus.Round // valid rows within the range, 8 bytes each
	quorums map[int]bool                     // quorums applied so far; at most 31 distinct values
	checked int
	failed  int
}

func newRowChecker(flags *verifyFlags, signers *roster.Roster, out io.Writer) *rowChecker {
	return &rowChecker{
		flags:   flags,
		policy:  &consensus.Policy{Dated: signers},
		out:     out,
		network: flags.network,
		rounds:  map[price.Pair][]consensus.Round{},
		quorums: map[int]bool{},
	}
}

// checkAll verifies every row and writes the summary. It returns an error if any row or round fails.
func (c *rowChecker) checkAll(in io.Reader) error {
	if err := rows.Check(in, c.policy.Verifier().Verify, c.checkRows); err != nil {
		return fmt.Errorf("verify rows: %w", err)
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
		return fmt.Errorf("%d of %d rows failed verification; gaps or duplicates: %d", c.failed, c.checked, len(gaps))
	}
	if c.failed > 0 {
		return fmt.Errorf("%d of %d rows failed verification", c.failed, c.checked)
	}
	return nil
}

// checkRows writes the results for a batch of rows. An invalid row does not stop processing.
func (c *rowChecker) checkRows(entries []*rows.Entry) (err error) {
	var text bytes.Buffer
	for i := 0; i < len(entries) && err == nil; i++ {
		err = c.checkRow(&text, entries[i])
	}
	_, writeErr := text.WriteTo(c.out)
	return cmp.Or(writeErr, err)
}

func (c *rowChecker) checkRow(out io.Writer, entry *rows.Entry) error {
	rowErr := entry.Fault
	if rowErr == nil {
		c.recordNetwork(entry.Row.Network)
		rowErr = entry.Explain(c.verifyRow(entry))
	}
	if errors.Is(rowErr, errMixedNetworks) {
		return fmt.Errorf("line %d: %w", entry.Line, rowErr)
	}
	c.recordVerdict(&entry.Row, rowErr)
	return c.writeVerdict(out, entry.Line, &entry.Row, rowErr)
}

// recordNetwork remembers the first valid network name. It is validated because the summary prints it.
func (c *rowChecker) recordNetwork(name string) {
	if c.network == "" && global.ValidNetwork(name) {
		c.network = name
	}
}

func (c *rowChecker) verifyRow(entry *rows.Entry) error {
	row, err := &entry.Row, entry.Verdict
	if err := c.verifyNetwork(row.Network); err != nil {
		return err
	}
	if errors.Is(err, global.ErrQuorum) { // the signatures are valid, so the user's roster may be at fault
		round := input.FormatTime(row.Round().Start())
		return fmt.Errorf("%w in round %s; your roster may be out of date", err, round)
	}
	return err
}

func (c *rowChecker) verifyNetwork(name string) error {
	isExcluded := c.flags.network != "" && name != c.flags.network
	if isExcluded || !global.ValidNetwork(name) {
		return fmt.Errorf("wrong network %.40q, expected %s", name, cmp.Or(c.network, global.NetworkRule))
	}
	if name != c.network {
		return fmt.Errorf("%w (found %q and %q)", errMixedNetworks, c.network, name)
	}
	return nil
}

func (c *rowChecker) recordVerdict(row *consensus.Row, rowErr error) {
	c.checked++
	if rowErr == nil || errors.Is(rowErr, global.ErrQuorum) { // other failures occur before the quorum is applied
		c.quorums[c.policy.In(row.Round()).Quorum] = true
	}
	if rowErr != nil {
		c.failed++
		return
	}
	rounds := c.rounds[row.Pair]
	if c.flags.expected.contains(row.Round()) {
		rounds = append(rounds, row.Round())
	}
	c.rounds[row.Pair] = rounds // store even if empty, so the whole range is reported as a gap
}

// pairs returns the expected pairs, or else those with at least one valid row. The result is sorted and never nil.
func (c *rowChecker) pairs() []price.Pair {
	if len(c.flags.pairs) > 0 {
		return c.flags.pairs
	}
	pairs := slices.AppendSeq([]price.Pair{}, maps.Keys(c.rounds))
	slices.Sort(pairs)
	return pairs
}

// roundRange is the range of rounds that --complete checks.
type roundRange struct {
	from      time.Time     // inclusive
	to        time.Time     // exclusive
	due       time.Time     // only rounds that start before this time must have a price
	interval  time.Duration // round length
	heartbeat time.Duration // GP_HEARTBEAT; 0 if every round has a price
}

// set sets the bounds of the range. The current round and later ones are not required to have a price.
func (r *roundRange) set(from, to, now time.Time) error {
	if from.Equal(to) {
		return errors.New("the time range is empty; use a later --to")
	}
	if from.After(now) {
		return fmt.Errorf("the range starts in the future, at %s; use an earlier --from",
			input.FormatTime(from))
	}
	r.from = from
	r.to = to
	r.due = to
	seconds := int64(r.interval / time.Second)
	if running := time.Unix(now.Unix()/seconds*seconds, 0).UTC(); running.Before(to) {
		r.due = running
	}
	return nil
}

func (r *roundRange) contains(round consensus.Round) bool {
	return !round.Start().Before(r.from) && round.Start().Before(r.to)
}

// findGaps returns a line for each gap in a pair's prices, and for each duplicate price in a round. These
// lines also appear in the JSON summary.
func (r *roundRange) findGaps(pair price.Pair, rounds []consensus.Round) (found []string) {
	longest := consensus.Round(r.maxSpacing() / time.Second)
	previous := firstSecond(r.from) - 1 // the first price may be up to one interval after the start
	for _, round := range slices.Sorted(slices.Values(rounds)) {
		switch {
		case round == previous:
			found = append(found, fmt.Sprintf("DOUBLE  %s  %s", pair, roundTime(round)))
		case round-previous > longest:
			found = append(found, r.describeGap(pair, previous, round))
		}
		previous = round
	}
	end := consensus.Round(r.due.Unix())
	if end > previous+longest {
		found = append(found, r.describeGap(pair, previous, end))
	}
	return found
}

// firstSecond rounds t up to a whole second. Rounds start on whole seconds.
func firstSecond(t time.Time) consensus.Round { return consensus.Round(t.Add(time.Second - 1).Unix()) }

// maxSpacing returns the longest time allowed between consecutive prices, rounded up to whole rounds.
func (r *roundRange) maxSpacing() time.Duration {
	rounded := (r.heartbeat + r.interval - 1).Truncate(r.interval)
	return max(r.interval, rounded)
}

// describeGap describes the missing rounds between two prices.
func (r *roundRange) describeGap(pair price.Pair, previous, next consensus.Round) string {
	interval := consensus.Round(r.interval / time.Second)
	first := (previous + interval) / interval * interval
	last := (next - 1) / interval * interval
	return fmt.Sprintf("GAP     %s  %s to %s, rounds without a price: %d",
		pair, roundTime(first), roundTime(last), (last-first)/interval+1)
}

func roundTime(round consensus.Round) string { return input.FormatTime(round.Start()) }

// rowVerdict is the output of verify --json for one row.
type rowVerdict struct {
	Line  int            `json:"line"`
	ID    signing.Digest `json:"id"`
	OK    bool           `json:"ok"`
	Error string         `json:"error,omitempty"`
}

func (c *rowChecker) writeVerdict(out io.Writer, line int, row *consensus.Row, rowErr error) (err error) {
	reason := ""
	if rowErr != nil {
		reason = rowErr.Error()
	}
	switch {
	case c.flags.json:
		err = json.NewEncoder(out).Encode(rowVerdict{Line: line, ID: row.ID, OK: rowErr == nil, Error: reason})
	case rowErr != nil:
		_, err = fmt.Fprintf(out, "FAIL  line %d  %s  %s\n", line, row.ID, reason)
	default:
		_, err = fmt.Fprintf(out, "ok    %s  %s %s  %s  signed by %d\n",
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
		cmp.Or(c.network, "(unknown)"), c.checked, c.checked-c.failed, c.failed, describeQuorums(c.appliedQuorums()))
	if c.flags.complete {
		fmt.Fprintf(&b, "gaps or duplicates: %d (pairs checked: %s)\n", len(gaps), describePairs(c.pairs()))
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
		"quorum":  quorums[0], // the lowest, so every valid row has at least this many signers
		"pairs":   c.pairs(),
		"gaps":    gaps,
	}
	if len(c.policy.Dated.Current().QuorumLines()) > 0 {
		fields["quorums"] = quorums
	}
	return fields
}

// appliedQuorums returns the quorums applied to the rows, in ascending order. If no row got that far, it
// returns the roster's initial quorum.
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
	return strings.Join(words, " or ") + ", depending on the round"
}

func describePairs(pairs []price.Pair) string {
	names := make([]string, len(pairs))
	for i, pair := range pairs {
		names[i] = string(pair)
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}
