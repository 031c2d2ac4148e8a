package compose

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// notice is how long before a change the roster is written. Running nodes reload it within 10 s.
const notice = 15 * time.Second

// term is a quorum, and the members with their names.
type term struct {
	members map[signing.Address]string
	quorum  int
}

// lines is the content of a roster file.
type lines struct {
	quorums []roster.QuorumLine // earliest first
	members []roster.MemberLine
}

// updateRoster schedules a change if the roster ends with other members or another quorum than the wanted ones.
func (v Volumes) updateRoster(log io.Writer, wanted term, now time.Time) error {
	text, err := os.ReadFile(v.roster())
	if err != nil {
		return err
	}
	current, err := roster.Parse(bytes.NewReader(text), wanted.quorum)
	if err != nil {
		return fmt.Errorf("read %s: %w", v.roster(), err)
	}
	last := current.LastPeriod()
	members := slices.SortedFunc(maps.Keys(wanted.members), signing.Address.Compare)
	if last.Equal(roster.Term{Members: members, Quorum: wanted.quorum}) {
		return nil
	}
	past := lines{quorums: current.QuorumLines(), members: current.MemberLines()}
	at := later(now.Add(notice), last.From.Add(time.Second)).Truncate(time.Second)
	return v.writeRoster(log, past.followedBy(wanted, at), at)
}

// writeRoster writes a roster, if nodes can use it from the given time on.
func (v Volumes) writeRoster(log io.Writer, content lines, from time.Time) error {
	text := content.String()
	parsed, err := roster.Parse(strings.NewReader(text), 0)
	if err == nil {
		err = parsed.Check(from)
	}
	if err != nil {
		return fmt.Errorf("check GP_MINIMUMSIGNERCOUNT and the nodes' keys: %w", err)
	}
	if err := write(v.roster(), text); err != nil {
		return err
	}
	fmt.Fprintf(log, "wrote %s:\n%s", v.roster(), text)
	return nil
}

// followedBy returns lines that end with the wanted term, which starts at the given time.
func (l lines) followedBy(wanted term, at time.Time) lines {
	next := lines{quorums: slices.Clone(l.quorums)}
	if len(l.quorums) == 0 {
		next.quorums = []roster.QuorumLine{{Count: wanted.quorum}}
	} else if l.quorums[len(l.quorums)-1].Count != wanted.quorum {
		next.quorums = append(next.quorums, roster.QuorumLine{Count: wanted.quorum, From: at})
	}
	joining := maps.Clone(wanted.members)
	for _, line := range l.members {
		if _, stays := wanted.members[line.Address]; line.Until.IsZero() && stays {
			delete(joining, line.Address)
		} else if line.Until.IsZero() {
			line.Until = at
		}
		line.Comment = wanted.members[line.Address] // a former member's name passes to its successor
		next.members = append(next.members, line)
	}
	for address, name := range joining {
		next.members = append(next.members, roster.MemberLine{Address: address, From: at, Comment: name})
	}
	slices.SortFunc(next.members, func(a, b roster.MemberLine) int {
		return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.Comment, b.Comment), a.Address.Compare(b.Address))
	})
	return next
}

func (l lines) String() string {
	var text strings.Builder
	for _, q := range l.quorums {
		text.WriteString(q.Text())
	}
	for _, m := range l.members {
		text.WriteString(m.Text())
	}
	return text.String()
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
