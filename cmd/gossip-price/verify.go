package main

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
)

func (p *program) verifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "verify --signers LIST|FILE [FILE]",
		Short: "Check prices by their signatures, without trusting anybody",
		Long: `Check prices by their signatures. It needs no network, database or settings: only the rows and whose
signatures count. It reads JSON or CSV, from FILE or stdin, as these write it:

  gossip-price prices --json                       # or --csv
  curl -s http://127.0.0.1:9000/v1/prices          # or another answer with proofs
  psql -Atc 'select row_to_json(p) from prices p'  # or json_agg(p)
  psql -c '\copy prices to stdout csv header'

With --complete it also names gaps and doubles of a range, for each pair in the input. The exit code is 0 if there are
rows, all of them hold, and nothing is missing or double.`,
		Example: `  gossip-price prices --all --json | gossip-price verify --signers roster.txt --quorum 3
  gossip-price verify --signers 0x..,0x..,0x.. --network gossip-price rows.jsonl
  gossip-price verify --signers roster.txt --complete --from 2026-11-01 --to 2026-12-01 --interval 10m month.csv`,
		Args: cobra.MaximumNArgs(1),
	}
	v := &verifier{out: p.stdout}
	f := c.Flags()
	signers := f.String("signers", "", "whose signatures count, `LIST|FILE`: a comma list of addresses, or a file "+
		"with one a line; from=TIME and until=TIME behind an address say when it was a member")
	f.IntVar(&v.quorum, "quorum", 3, "at least `N` of them must have signed")
	f.StringVar(&v.network, "network", "", "`NAME` of the only network to accept; needed if the rows are of several")
	f.BoolVar(&v.json, "json", false, "one JSON object a row, and one for the summary")
	complete := f.Bool("complete", false, "find rounds without a price, and with several")
	timeFlag(c, &v.from, "from", "of a complete range: the first round begins at this `TIME` or later")
	timeFlag(c, &v.to, "to", "and the last one before this `TIME`")
	f.DurationVar(&v.interval, "interval", 0, "`TIME` from a round to the next: GP_FETCHPRICEINTERVAL")
	heartbeat := f.Duration("heartbeat", 0, "GP_HEARTBEAT, a `TIME`, if prices that did not move are left out")
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		ranged := *complete || f.Changed("from") || f.Changed("to") || f.Changed("interval")
		if ranged && (!*complete || v.from.IsZero() || !v.from.Before(v.to) || v.interval < time.Second) {
			return fmt.Errorf("%w: --complete needs --from, a later --to, and --interval of 1s or more", global.ErrUsage)
		}
		if *signers == "" {
			return fmt.Errorf("%w: --signers is missing: say whose signatures you trust", global.ErrUsage)
		}
		if v.quorum < 1 {
			return fmt.Errorf("%w: --quorum %d, want at least 1", global.ErrUsage, v.quorum)
		}
		if v.roster, err = readRoster(*signers); err != nil {
			return fmt.Errorf("%w: --signers: %w", global.ErrUsage, err)
		}
		rounded := (*heartbeat + v.interval - 1).Truncate(v.interval) // up: the next price is of a whole round
		v.longest = max(v.interval, rounded)
		v.fixed = v.network != ""
		if len(args) == 0 || args[0] == "-" {
			return v.all(p.stdin)
		}
		file, err := os.Open(args[0])
		if err != nil {
			return fmt.Errorf("open rows: %w", err)
		}
		return errors.Join(v.all(file), file.Close())
	}
	return c
}

// verifier checks rows one after the other and counts them.
type verifier struct {
	roster  roster
	quorum  int
	network string // of the rows; empty until the first one
	fixed   bool   // the network was named, so rows of others fail
	json    bool
	out     io.Writer

	from, to time.Time                        // the range that must be complete; zero: none
	interval time.Duration                    // from a round to the next
	longest  time.Duration                    // from a price to the next
	rounds   map[price.Pair][]consensus.Round // of the rows that hold: 8 bytes each

	checked, failed int
}

var errNetworks = errors.New("rows of several networks: name the one that you trust with --network")

// all checks every row and writes the summary. The error says how many rows fail.
func (v *verifier) all(in io.Reader) error {
	var at time.Time // the time of the row that is checked
	rows := consensus.NewVerifier(func(a signing.Address) bool { return v.roster.member(a, at) }, v.quorum)
	v.rounds = map[price.Pair][]consensus.Round{}
	err := readRows(in, func(number int, text []byte, err error) error {
		var row consensus.Row
		if err == nil {
			err = json.Unmarshal(text, &row)
		}
		if err == nil {
			at = row.RoundTime.Time
			if err = v.sameNetwork(row.Network); errors.Is(err, errNetworks) {
				return fmt.Errorf("line %d: %w", number, err)
			}
		}
		if err == nil {
			err = rows.Verify(&row)
		}
		if err == nil {
			rounds := v.rounds[row.Pair]
			if !at.Before(v.from) && at.Before(v.to) {
				rounds = append(rounds, row.Round())
			}
			v.rounds[row.Pair] = rounds
		}
		return v.report(number, &row, err)
	})
	if err != nil {
		return fmt.Errorf("check rows: %w", err)
	}
	if v.checked == 0 {
		return errors.New("no rows in the input")
	}
	gaps := []string{} // not null in JSON
	if !v.to.IsZero() {
		gaps = append(gaps, v.gaps()...)
	}
	if err := v.summary(gaps); err != nil {
		return fmt.Errorf("write summary: %w", err)
	}
	if len(gaps) > 0 {
		return fmt.Errorf("%d of %d rows fail, %d gaps and doubles", v.failed, v.checked, len(gaps))
	}
	if v.failed > 0 {
		return fmt.Errorf("%d of %d rows fail", v.failed, v.checked)
	}
	return nil
}

// gaps returns the rounds without a price where a pair has none for too long, and those where it has several.
func (v *verifier) gaps() (found []string) {
	begin, end := consensus.Round(v.from.Unix()), consensus.Round(v.to.Unix())
	interval := consensus.Round(v.interval / time.Second)
	for _, pair := range slices.Sorted(maps.Keys(v.rounds)) {
		last := begin - 1 // so the first price may come up to an interval after the begin
		for _, round := range append(slices.Sorted(slices.Values(v.rounds[pair])), end) {
			if round == last {
				found = append(found, fmt.Sprintf("DOUBLE  %s  %s", pair, round.Start().Format(timeFormat)))
			} else if round-last > consensus.Round(v.longest/time.Second) {
				from, to := (last+interval)/interval*interval, (round-1)/interval*interval // the first and last one missing
				found = append(found, fmt.Sprintf("GAP     %s  %s to %s, rounds without a price: %d", pair,
					from.Start().Format(timeFormat), to.Start().Format(timeFormat), (to-from)/interval+1))
			}
			last = round
		}
	}
	return found
}

func (v *verifier) sameNetwork(name string) error {
	if !config.ValidNetwork(name) || (v.fixed && name != v.network) { // the summary shows the name
		return fmt.Errorf("network %.40q, want %s", name, cmp.Or(v.network, config.NetworkRule))
	}
	if v.network = cmp.Or(v.network, name); name != v.network {
		return fmt.Errorf("%w: %q after %q", errNetworks, name, v.network)
	}
	return nil
}

// report writes the verdict on a row.
func (v *verifier) report(number int, row *consensus.Row, fault error) (err error) {
	v.checked++
	text := ""
	if fault != nil {
		v.failed++
		text = fault.Error()
	}
	switch {
	case v.json:
		err = json.NewEncoder(v.out).Encode(struct {
			Line  int            `json:"line"`
			ID    signing.Digest `json:"id"`
			OK    bool           `json:"ok"`
			Error string         `json:"error,omitempty"`
		}{number, row.ID, fault == nil, text})
	case fault != nil:
		_, err = fmt.Fprintf(v.out, "FAIL  line %d  %s  %s\n", number, row.ID, text)
	default:
		_, err = fmt.Fprintf(v.out, "ok    %s  %s %s  %s  signed by %d\n",
			row.ID, row.Pair, row.Price, row.RoundTime.Format(timeFormat), len(row.SignData))
	}
	return err
}

func (v *verifier) summary(gaps []string) error {
	pairs := slices.AppendSeq([]price.Pair{}, maps.Keys(v.rounds)) // not null in JSON
	slices.Sort(pairs)
	if v.json {
		return json.NewEncoder(v.out).Encode(map[string]any{
			"network": v.network, "checked": v.checked, "ok": v.checked - v.failed, "failed": v.failed, "quorum": v.quorum,
			"pairs": pairs, "gaps": gaps,
		})
	}
	var b strings.Builder
	for _, gap := range gaps {
		fmt.Fprintln(&b, gap)
	}
	fmt.Fprintf(&b, "network %s: %d checked, %d ok, %d failed (quorum %d)\n",
		v.network, v.checked, v.checked-v.failed, v.failed, v.quorum)
	if !v.to.IsZero() {
		fmt.Fprintf(&b, "%d gaps and doubles of the pairs %s\n", len(gaps), pairs)
	}
	_, err := io.WriteString(v.out, b.String())
	return err
}

// maxLine bounds a line of JSON and a row of CSV, in bytes: a row has less than 8 KiB, an answer of the API some MiB.
const maxLine = 64 << 20

var errLine = errors.New("a line of more than 64 MiB: write a row a line")

// readRows reads what 'prices', the API and psql print: JSON in lines, or CSV. It calls take with each row's JSON and
// line, or with the reason why there is none. An error of take ends it.
func readRows(in io.Reader, take func(line int, row []byte, err error) error) error {
	input, err := global.Text(in)
	if err != nil {
		return fmt.Errorf("read input: %w", err)
	}
	if first, _ := input.Peek(1); len(first) > 0 && !bytes.ContainsAny(first, "{[ \t\r\n") {
		return readTable(input, take)
	}
	lines := bufio.NewScanner(input)
	lines.Buffer(nil, maxLine)
	begun := false
	for number := 1; lines.Scan(); number++ {
		line := bytes.TrimSpace(lines.Bytes())
		if !json.Valid(line) { // json_agg of Postgres writes one list, with a row a line
			line = bytes.TrimRight(bytes.TrimPrefix(line, []byte{'['}), ",]")
		}
		if len(line) == 0 {
			continue
		}
		if !begun && !json.Valid(line) {
			return fmt.Errorf("line %d is no whole JSON text: write a row a line, as jq -c does", number)
		}
		begun = true
		rows, err := rowsIn(line)
		if err != nil {
			rows = []json.RawMessage{nil}
		}
		for _, row := range rows {
			if err := take(number, row, err); err != nil {
				return err
			}
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return errLine
	}
	return lines.Err()
}

// rowsIn returns the rows of a JSON text: a row, a list of rows, or an answer of the API. What that says beside its
// proof must be what the proof says.
func rowsIn(text json.RawMessage) (rows []json.RawMessage, err error) {
	type price struct {
		Pair, Price any
		RoundTime   any `json:"round_time"`
	}
	var proven price
	var answer struct {
		price
		Prices []json.RawMessage
		Proof  json.RawMessage
	}
	if text[0] == '[' {
		err = json.Unmarshal(text, &answer.Prices)
	} else {
		err = json.Unmarshal(text, &answer)
	}
	if err != nil {
		return nil, err
	}
	rows = answer.Prices
	if bytes.HasPrefix(answer.Proof, []byte{'{'}) {
		rows, err = append(rows, answer.Proof), json.Unmarshal(answer.Proof, &proven)
	} else if rows == nil {
		return []json.RawMessage{text}, nil
	}
	if !reflect.DeepEqual(proven, answer.price) {
		err = errors.New("pair, price or round_time are not those of the proof")
	}
	return rows, errors.Join(err, consensus.CheckJSON(text))
}

// readTable reads CSV with the names of the columns in its first line.
func readTable(in io.Reader, take func(line int, row []byte, err error) error) error {
	bounded := &io.LimitedReader{R: in} // csv.Reader has no bound of its own
	table := csv.NewReader(bounded)
	read := func() ([]string, error) {
		bounded.N = maxLine
		record, err := table.Read()
		if bounded.N == 0 {
			return nil, errLine
		}
		return record, err
	}
	columns, err := read()
	if err != nil || !slices.Contains(columns, "sign_data") {
		return errors.Join(errors.New("the first line is neither JSON nor the names of the columns, with sign_data"), err)
	}
	short := regexp.MustCompile(`:\d\d(\.\d+)?[+-]\d\d$`)
	for {
		record, err := read()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err // with its line
		}
		row := map[string]any{}
		for i, name := range columns {
			switch {
			case record[i] == "":
				row[name] = nil
			case name == "sign_data", name == "proof", name == "observers":
				row[name] = json.RawMessage(record[i])
			case strings.HasSuffix(name, "_time"): // Postgres writes 2026-11-27 18:34:00+00
				row[name] = short.ReplaceAllString(strings.Replace(record[i], " ", "T", 1), "$0:00")
			default:
				row[name] = record[i]
			}
		}
		text, err := json.Marshal(row)
		if len(row) < len(columns) {
			err = errors.New("a column is there twice")
		}
		line, _ := table.FieldPos(0)
		if err := take(line, text, err); err != nil {
			return err
		}
	}
}

// roster says when each signer was a member. A signer may have left and come back.
type roster map[signing.Address][]membership

// membership lasts from a time (included) until another one (excluded). A zero time is without end.
type membership struct{ from, until time.Time }

func (r roster) member(a signing.Address, at time.Time) bool {
	for _, m := range r[a] {
		if !at.Before(m.from) && (m.until.IsZero() || at.Before(m.until)) {
			return true
		}
	}
	return false
}

const maxRoster = 100_000 // lines

// readRoster reads a comma list of addresses, or a file with one a line.
func readRoster(list string) (roster, error) {
	in := io.Reader(strings.NewReader(strings.ReplaceAll(list, ",", "\n")))
	if !strings.HasPrefix(list, "0x") {
		file, err := os.Open(list)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		in = file
	}
	text, err := global.Text(in)
	if err != nil {
		return nil, err
	}
	r, lines := roster{}, bufio.NewScanner(text)
	for number := 1; lines.Scan(); number++ {
		if number > maxRoster {
			return nil, fmt.Errorf("more than %d lines", maxRoster)
		}
		line, _, _ := strings.Cut(lines.Text(), "#")
		if words := strings.Fields(line); len(words) > 0 {
			a, m, err := parseMember(words)
			if err != nil {
				return nil, fmt.Errorf("line %d: %w", number, err)
			}
			r[a] = append(r[a], m)
		}
	}
	if len(r) == 0 && lines.Err() == nil {
		return nil, errors.New("it names nobody")
	}
	return r, lines.Err()
}

// parseMember reads ADDRESS [from=TIME] [until=TIME].
func parseMember(words []string) (a signing.Address, m membership, err error) {
	if a, err = signing.ParseAddress(words[0]); err != nil {
		return a, m, err
	}
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		at, err := time.Parse(time.RFC3339, value)
		switch {
		case err == nil && name == "from":
			m.from = at
		case err == nil && name == "until":
			m.until = at
		default:
			return a, m, fmt.Errorf("%q: want from= or until= and a time such as 2026-11-27T18:34:00Z", word)
		}
	}
	return a, m, nil
}
