// Package verify implements the verify command, which checks exported prices against a roster. It only parses flags
// and prints, and may use packages cli and audit for the rest.
package verify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/audit"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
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
	audit.Options
	signers string
	quorum  int
	json    bool
	from    string
	to      string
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
	cli.TextFlag(f, &v.Network, "network",
		"accept only rows from network `NAME`; required if the input mixes networks")
	f.BoolVar(&v.json, "json", false, "print one JSON object per row, then a summary object")
	f.BoolVar(&v.Complete, "complete", false, "also report missing rounds and duplicate prices")
	f.Func("pairs", "with --complete, the comma-separated `PAIRS` that must have prices", v.addPairs)
	cli.StartFlag(f, &v.from, "from", "with --complete, check rounds starting at or after `TIME`")
	cli.TimeFlag(f, &v.to, "to",
		"with --complete, check rounds starting before `TIME`; the same date as --from selects that whole day")
	cli.DurationFlag(f, &v.Expected.Interval, "interval", 0,
		"with --complete, the `DURATION` of a round (the network's GP_FETCHPRICEINTERVAL)")
	cli.DurationFlag(f, &v.Expected.Heartbeat, "heartbeat", 0,
		"with --complete, the maximum `DURATION` between updates (GP_HEARTBEAT), if the network skips unchanged prices")
}

func (v *verifyFlags) addPairs(list string) error {
	for _, name := range input.List(list) {
		pair, err := input.Pair(name)
		if err != nil {
			return err
		}
		v.Pairs = append(v.Pairs, pair)
	}
	slices.Sort(v.Pairs)
	v.Pairs = slices.Compact(v.Pairs)
	return nil
}

func runVerify(env *cli.Env, c *cobra.Command, flags *verifyFlags, args []string) error {
	dir, err := cli.ExpandSigners(c.Flags())
	if err != nil {
		return err
	}
	if flags.Complete && !c.Flags().Changed("pairs") {
		flags.Pairs = dir.Pairs
	}
	if err := flags.validate(c.Flags()); err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if flags.Complete {
		if err := setRange(env, flags, time.Now()); err != nil {
			return fmt.Errorf("%w: %w", global.ErrUsage, err)
		}
		if !c.Flags().Changed("interval") {
			fmt.Fprintf(env.Stderr, "assuming today's interval of %s; for rounds before a change, pass --interval\n",
				flags.Expected.Interval)
		}
	}
	signers, err := cli.ReadSigners(flags.signers, flags.quorum)
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, cli.SignersError(err))
	}
	if err := cli.CheckQuorumFlag(signers, flags.quorum); err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if c.Flags().Changed("quorum") { // a directory's setting is only the first quorum
		signers = signers.AtLeast(flags.quorum)
	}
	flags.Signers = signers
	if len(args) == 0 || args[0] == "-" {
		return flags.verify(env.Stdin, env.Stdout)
	}
	file, err := os.Open(args[0])
	if err != nil {
		return fmt.Errorf("open input: %w", err)
	}
	return errors.Join(flags.verify(file, env.Stdout), file.Close())
}

func (v *verifyFlags) validate(given *pflag.FlagSet) error {
	hasRangeFlag := given.Changed("from") || given.Changed("to") || given.Changed("interval")
	switch {
	case hasRangeFlag && !v.Complete:
		return errors.New("--from, --to and --interval require --complete")
	case given.Changed("pairs") && (!v.Complete || len(v.Pairs) == 0):
		return errors.New("--pairs requires --complete and at least one pair")
	case v.Complete && v.from == "":
		return errors.New("--complete requires --from")
	case v.Complete && v.to == "":
		return errors.New("--complete requires --to")
	case v.Complete && v.Expected.Interval < time.Second:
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
	if from.Equal(to) {
		return errors.New("the time range is empty; use a later --to")
	}
	if from.After(now) {
		return fmt.Errorf("the range starts in the future, at %s; use an earlier --from", input.FormatTime(from))
	}
	flags.Expected.SetBounds(from, to, now)
	if flags.Expected.Due.Before(to) {
		fmt.Fprintf(env.Stderr, "not checking for gaps from %s onward: those rounds have not ended\n",
			input.FormatTime(flags.Expected.Due))
		return nil
	}
	env.NoteExcludedDay(flags.to, to)
	return nil
}

// verify prints a line for each row, and the summary. It returns an error if any row or round fails.
func (v *verifyFlags) verify(in io.Reader, out io.Writer) error {
	report := func(verdicts []audit.Verdict) error { return v.writeVerdicts(out, verdicts) }
	summary, err := audit.Run(in, v.Options, report)
	if err != nil {
		return err
	}
	if err := v.writeSummary(out, summary); err != nil {
		return fmt.Errorf("write summary: %w", err)
	}
	return summary.Err()
}

func (v *verifyFlags) writeVerdicts(out io.Writer, verdicts []audit.Verdict) error {
	var text bytes.Buffer
	for _, verdict := range verdicts {
		switch row := verdict.Row; {
		case v.json:
			if err := json.NewEncoder(&text).Encode(verdict); err != nil {
				return err
			}
		case verdict.OK:
			fmt.Fprintf(&text, "ok    %s  %s %s  %s  signed by %d\n",
				row.ID, row.Pair, row.Price, input.FormatTime(row.RoundTime.Time), len(row.SignData))
		default:
			fmt.Fprintf(&text, "FAIL  line %d  %s  %s\n", verdict.Line, row.ID, verdict.Error)
		}
	}
	_, err := text.WriteTo(out)
	return err
}

func (v *verifyFlags) writeSummary(out io.Writer, s *audit.Summary) error {
	if v.json {
		return json.NewEncoder(out).Encode(s)
	}
	var text bytes.Buffer
	for _, gap := range s.Gaps {
		fmt.Fprintln(&text, gap)
	}
	quorum := strconv.Itoa(s.Quorum)
	if len(s.Quorums) > 1 {
		quorum = join(s.Quorums, " or ") + ", depending on the round"
	}
	fmt.Fprintf(&text, "network %s: %d checked, %d ok, %d failed (quorum %s)\n",
		cmp.Or(s.Network, "(unknown)"), s.Checked, s.OK, s.Failed, quorum)
	if v.Complete {
		fmt.Fprintf(&text, "gaps or duplicates: %d (pairs checked: %s)\n", len(s.Gaps), cmp.Or(join(s.Pairs, ", "), "none"))
	}
	_, err := text.WriteTo(out)
	return err
}

func join[T any](items []T, separator string) string {
	words := make([]string, len(items))
	for i, item := range items {
		words[i] = fmt.Sprint(item)
	}
	return strings.Join(words, separator)
}
