// Package verify implements the command verify, which checks exported prices against a roster.
package verify

import (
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
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/rows"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const verifyHelp = `Check prices by their signatures. It needs no network, database or settings: only the rows
and whose signatures count. It reads JSON or CSV, from FILE or stdin, as these write it:

  gossip-price prices --json                       # or --csv
  curl -s http://127.0.0.1:9000/v1/prices          # or another answer with proofs
  psql -Atc 'select row_to_json(p) from prices p'  # or json_agg(p)
  psql -c '\copy prices to stdout csv header'

Each row is checked by the members and the quorum of its round. A roster names them:

  quorum=3
  quorum=4 from=2026-12-24T12:00:00Z
  0x.. until=2026-12-26T12:00:00Z
  0x.. from=2026-12-24T12:00:00Z

With --complete it also names gaps and doubles of a range, for each pair in the input. The exit code is 0 if
there are rows, all of them hold, and nothing is missing or double.`

// verifyFlags are the flags of the command verify.
type verifyFlags struct {
	signers  string
	quorum   int
	network  string
	json     bool
	complete bool
	from     string
	to       string
	expected roundRange // zero without --complete
}

// Command returns the command verify.
func Command(env *cli.Env) *cobra.Command {
	var flags verifyFlags
	c := &cobra.Command{
		Use:   "verify --signers LIST|FILE [FILE]",
		Short: "Check prices by their signatures, without trusting anybody",
		Long:  verifyHelp,
		Example: `  gossip-price prices --all --json | gossip-price verify --signers roster.txt
  gossip-price verify --signers 0x..,0x..,0x.. --quorum 3 --network gossip-price rows.jsonl
  gossip-price verify --signers roster.txt --complete --from 2026-11-01 --to 2026-12-01 --interval 10m a.csv`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return runVerify(env, c, &flags, args) },
	}
	flags.register(c)
	return c
}

func (v *verifyFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&v.signers, "signers", "",
		"whose signatures count, `LIST|FILE`: a comma list of addresses, or a file with one a line; "+
			"from=TIME and until=TIME behind an address say when it was a member")
	cli.IntFlag(f, &v.quorum, "quorum", 3,
		"at least `N` of them must have signed; not used if the file has quorum=")
	cli.TextFlag(f, &v.network, "network",
		"`NAME` of the only network to accept; needed if the rows are of several")
	f.BoolVar(&v.json, "json", false, "one JSON object a row, and one for the summary")
	f.BoolVar(&v.complete, "complete", false, "find rounds without a price, and with several")
	cli.StartFlag(f, &v.from, "from", "with --complete: check rounds that begin at this `TIME` or later")
	cli.TimeFlag(f, &v.to, "to",
		"with --complete: check rounds that begin before this `TIME`; the same day as --from means that whole day")
	cli.DurationFlag(f, &v.expected.interval, "interval", 0,
		"`TIME` from a round to the next: GP_FETCHPRICEINTERVAL")
	cli.DurationFlag(f, &v.expected.maxQuiet, "heartbeat", 0,
		"GP_HEARTBEAT, a `TIME`, if prices that did not move are left out")
}

func runVerify(env *cli.Env, c *cobra.Command, flags *verifyFlags, args []string) error {
	if err := flags.validate(c.Flags()); err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if flags.complete {
		if err := setRange(env, flags, time.Now()); err != nil {
			return fmt.Errorf("%w: %w", global.ErrUsage, err)
		}
	}
	signers, err := cli.ReadSigners(flags.signers, flags.quorum)
	if err != nil {
		return fmt.Errorf("%w: --signers: %w", global.ErrUsage, err)
	}
	if c.Flags().Changed("quorum") && len(signers.QuorumLines()) > 0 {
		fmt.Fprintf(env.Stderr, "--quorum %d is not used: the roster names the quorum of each round\n", flags.quorum)
	}
	checker := newRowChecker(flags, signers, env.Stdout)
	if len(args) == 0 || args[0] == "-" {
		return checker.checkAll(env.Stdin)
	}
	file, err := os.Open(args[0])
	if err != nil {
		return fmt.Errorf("open rows: %w", err)
	}
	return errors.Join(checker.checkAll(file), file.Close())
}

func (v *verifyFlags) validate(given *pflag.FlagSet) error {
	wantsRange := v.complete || given.Changed("from") || given.Changed("to") || given.Changed("interval")
	hasRange := v.complete && v.from != "" && v.to != "" && v.expected.interval >= time.Second
	switch {
	case wantsRange && !hasRange:
		return errors.New("--complete needs --from, a later --to, and --interval of 1s or more")
	case v.signers == "":
		return errors.New("--signers is missing: say whose signatures you trust")
	case v.quorum < 1:
		return fmt.Errorf("--quorum %d, want at least 1", v.quorum)
	default:
		return nil
	}
}

// setRange reads --from and --to, and tells which part of the range is not checked.
func setRange(env *cli.Env, flags *verifyFlags, now time.Time) error {
	from, to, err := input.Range(flags.from, flags.to, now)
	if err != nil {
		return err
	}
	if err := flags.expected.set(from, to, now); err != nil {
		return err
	}
	if flags.expected.due.Before(to) {
		fmt.Fprintf(env.Stderr, "rounds from %s on need no price: they have not ended\n",
			input.FormatTime(flags.expected.due))
		return nil
	}
	env.NoteExcludedDay(flags.to, to)
	return nil
}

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

// roundRange says which rounds must have a price.
type roundRange struct {
	from     time.Time     // included
	to       time.Time     // excluded
	due      time.Time     // only rounds that begin before it must have a price
	interval time.Duration // from a round to the next
	maxQuiet time.Duration // GP_HEARTBEAT; 0 if every round has a price
}

// set sets the begin and the end. The running round and later ones are not due.
func (r *roundRange) set(from, to, now time.Time) error {
	if from.Equal(to) {
		return errors.New("the range ends where it begins: want a later --to")
	}
	if from.After(now) {
		return fmt.Errorf("the range begins at %s, in the future: want an earlier --from",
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

// findGaps returns a line for each time that a pair has no price for too long, and for each second price of a
// round.
func (r *roundRange) findGaps(pair price.Pair, rounds []consensus.Round) (found []string) {
	longest := consensus.Round(r.longestPause() / time.Second)
	previous := firstSecond(r.from) - 1 // so the first price may come up to an interval later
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

// firstSecond returns the first whole second from a time on. Rounds begin at whole seconds.
func firstSecond(t time.Time) consensus.Round { return consensus.Round(t.Add(time.Second - 1).Unix()) }

// longestPause returns the longest time from a price to the next, rounded up to whole rounds.
func (r *roundRange) longestPause() time.Duration {
	rounded := (r.maxQuiet + r.interval - 1).Truncate(r.interval)
	return max(r.interval, rounded)
}

// describeGap names the rounds between two prices.
func (r *roundRange) describeGap(pair price.Pair, previous, next consensus.Round) string {
	interval := consensus.Round(r.interval / time.Second)
	first := (previous + interval) / interval * interval
	last := (next - 1) / interval * interval
	return fmt.Sprintf("GAP     %s  %s to %s, rounds without a price: %d",
		pair, roundTime(first), roundTime(last), (last-first)/interval+1)
}

func roundTime(round consensus.Round) string { return input.FormatTime(round.Start()) }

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
