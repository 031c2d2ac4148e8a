package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// This file has the command. internal/rows reads the rows, verify_check.go checks them, verify_gaps.go finds
// the missing ones, and verify_output.go writes the results.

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

func (p *program) verifyCommand() *cobra.Command {
	var flags verifyFlags
	c := &cobra.Command{
		Use:   "verify --signers LIST|FILE [FILE]",
		Short: "Check prices by their signatures, without trusting anybody",
		Long:  verifyHelp,
		Example: `  gossip-price prices --all --json | gossip-price verify --signers roster.txt
  gossip-price verify --signers 0x..,0x..,0x.. --quorum 3 --network gossip-price rows.jsonl
  gossip-price verify --signers roster.txt --complete --from 2026-11-01 --to 2026-12-01 --interval 10m a.csv`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return p.verify(c, &flags, args) },
	}
	flags.register(c)
	return c
}

func (v *verifyFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&v.signers, "signers", "",
		"whose signatures count, `LIST|FILE`: a comma list of addresses, or a file with one a line; "+
			"from=TIME and until=TIME behind an address say when it was a member")
	intFlag(f, &v.quorum, "quorum", 3, "at least `N` of them must have signed; not used if the file has quorum=")
	textFlag(f, &v.network, "network",
		"`NAME` of the only network to accept; needed if the rows are of several")
	f.BoolVar(&v.json, "json", false, "one JSON object a row, and one for the summary")
	f.BoolVar(&v.complete, "complete", false, "find rounds without a price, and with several")
	startFlag(f, &v.from, "from", "with --complete: check rounds that begin at this `TIME` or later")
	timeFlag(f, &v.to, "to",
		"with --complete: check rounds that begin before this `TIME`; the same day as --from means that whole day")
	durationFlag(f, &v.expected.interval, "interval", 0,
		"`TIME` from a round to the next: GP_FETCHPRICEINTERVAL")
	durationFlag(f, &v.expected.maxQuiet, "heartbeat", 0,
		"GP_HEARTBEAT, a `TIME`, if prices that did not move are left out")
}

func (p *program) verify(c *cobra.Command, flags *verifyFlags, args []string) error {
	if err := flags.validate(c.Flags()); err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if flags.complete {
		if err := p.setRange(flags, time.Now()); err != nil {
			return fmt.Errorf("%w: %w", global.ErrUsage, err)
		}
	}
	signers, err := readSigners(flags.signers, flags.quorum)
	if err != nil {
		return fmt.Errorf("%w: --signers: %w", global.ErrUsage, err)
	}
	if c.Flags().Changed("quorum") && len(signers.QuorumLines()) > 0 {
		fmt.Fprintf(p.stderr, "--quorum %d is not used: the roster names the quorum of each round\n", flags.quorum)
	}
	checker := newRowChecker(flags, signers, p.stdout)
	if len(args) == 0 || args[0] == "-" {
		return checker.checkAll(p.stdin)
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
func (p *program) setRange(flags *verifyFlags, now time.Time) error {
	from, to, err := input.Range(flags.from, flags.to, now)
	if err != nil {
		return err
	}
	if err := flags.expected.set(from, to, now); err != nil {
		return err
	}
	if flags.expected.due.Before(to) {
		fmt.Fprintf(p.stderr, "rounds from %s on need no price: they have not ended\n",
			input.FormatTime(flags.expected.due))
		return nil
	}
	p.noteExcludedDay(flags.to, to)
	return nil
}
