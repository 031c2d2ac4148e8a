package roster

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
)

// MaxQuorum is the most signatures that a certificate has.
const MaxQuorum = 31

// line is what one line of a roster says: addresses, a quorum, or nothing.
type line struct {
	number  int
	text    string // as it is written
	entries []entry
	quorum  int // 0: none
	from    time.Time
	until   time.Time
	comment string
}

// parseContent reads the part of a line before its #.
func (l *line) parseContent(content string) error {
	rest, options := cutOptions(content)
	for _, o := range options {
		if err := l.setOption(o); err != nil {
			return err
		}
	}
	if l.quorum > 0 {
		return l.checkQuorum(rest)
	}
	entries, err := parseEntries(splitCells(rest))
	if err != nil {
		return err
	}
	l.entries = entries
	if len(options) > 0 && len(entries) != 1 {
		return fmt.Errorf("%s: a date needs a line with exactly one address", options[0].quoted())
	}
	if len(entries) == 0 || (len(entries) == 1 && entries[0].name == "") {
		// An old roster may have a date in this comment, and verify must read it. Check refuses it for nodes.
		return nil
	}
	return checkComment(l.comment)
}

func (l *line) setOption(o option) (err error) {
	switch strings.ToLower(o.name) {
	case "from":
		l.from, err = o.date()
	case "until":
		l.until, err = o.date()
	case "quorum":
		if l.quorum > 0 {
			return fmt.Errorf("%s: give each quorum its own line", o.quoted())
		}
		l.quorum, err = input.Int(o.value, 1, MaxQuorum)
	default:
		return fmt.Errorf("%s: want an address, from=, until= or quorum=", quoteWord(o.name+"="+o.value))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", o.quoted(), err)
	}
	return nil
}

func (l *line) checkQuorum(rest string) error {
	if word := firstWord(rest); word != "" {
		return fmt.Errorf("%s: a quorum needs its own line, with nothing but from=", quote(word))
	}
	if !l.until.IsZero() {
		return errors.New(`"until=": a quorum lasts until the next one: give that a line with from=`)
	}
	return nil
}

// member puts the name of an entry where the plain form has it: at the start of the comment.
func (l *line) member(e entry) MemberLine {
	comment := e.name
	switch {
	case len(l.entries) > 1: // the comment of a list names no single member
	case e.name == "":
		comment = l.comment
	case l.comment != "":
		comment += " # " + l.comment
	}
	return MemberLine{Address: e.address, From: l.from, Until: l.until, Comment: comment, Line: l.number}
}
