package devnet

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

func (d *devnet) rosterFile() string { return filepath.Join(d.Data, "roster.txt") }

var quorumLine = regexp.MustCompile(`(?m)^quorum=.*\n`)

// checkRoster rejects a data directory whose roster.txt has anything that writeRoster would lose, such as the
// members of a real network.
func (d *devnet) checkRoster() error {
	text, err := os.ReadFile(d.rosterFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read roster: %w", err)
	}
	members, err := d.memberLines()
	if err == nil && !strings.HasPrefix(members, quorumLine.ReplaceAllString(string(text), "")) {
		return global.Usagef("the devnet would overwrite %s, which isn't its own; choose another directory "+
			"with --data, or move that file", d.rosterFile())
	}
	return err
}

// writeRoster writes roster.txt for use with verify.
func (d *devnet) writeRoster(started time.Time) error {
	members, err := d.memberLines()
	if err != nil {
		return err
	}
	if err := atomicfile.Write(d.rosterFile(), []byte(d.quorumLines(started)+members), 0o644); err != nil {
		return fmt.Errorf("write roster: %w", err)
	}
	return nil
}

// memberLines includes nodes from earlier runs, whose signatures may still be in the database.
func (d *devnet) memberLines() (string, error) {
	var lines strings.Builder
	for i := range MaxNodes {
		key, err := signing.LoadKey(d.keyFile(i))
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&lines, "%s # %s\n", key.Address(), nodeName(i))
	}
	return lines.String(), nil
}

// quorumLines returns the roster's quorum lines for a run that began at started. Earlier rounds keep the quorum
// from the previous roster. Either run may have signed the round in progress, so it gets the lower quorum.
func (d *devnet) quorumLines(started time.Time) string {
	quorum := roster.SafeQuorum(d.Nodes)
	text, _ := os.ReadFile(d.rosterFile()) // a missing or invalid roster is replaced

	// If it states no quorum, the run with the fewest nodes may have signed any round.
	earlier, err := roster.Parse(bytes.NewReader(text), roster.SafeQuorum(MinNodes))
	if err != nil {
		earlier = roster.Plain(nil, quorum)
	}
	round := (&consensus.Policy{Interval: d.Interval}).RoundAt(started).Start()
	dates := []time.Time{round, started.Truncate(time.Second).Add(time.Second)}
	for _, period := range earlier.Periods()[1:] {
		dates = append(dates, period.From)
	}
	slices.SortFunc(dates, time.Time.Compare)
	last := earlier.At(time.Time{}).Quorum
	lines := fmt.Sprintf("quorum=%d\n", last)
	for _, date := range dates {
		next := earlier.At(date).Quorum
		if date.After(started) || (!date.Before(round) && quorum < next) {
			next = quorum
		}
		if next != last {
			lines += fmt.Sprintf("quorum=%d from=%s\n", next, global.RFC3339(date))
		}
		last = next
	}
	return lines
}
