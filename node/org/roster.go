package org

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// rosterText is a roster with its text. An edit changes single lines and parses the result, so comments stay
// and each rosterText is valid.
type rosterText struct {
	*roster.Roster
	text string // in the form of roster.Normalize: no edit of a line can touch another member
}

var (
	firstField       = regexp.MustCompile(`^\s*\S+`)
	fromField        = regexp.MustCompile(`^([^#]*from=)[^\s#]+`)
	untilField       = regexp.MustCompile(`\s+until=\S+`)
	formerEndComment = regexp.MustCompile(`^(.*)` + formerEnd + `(\S+)(.*\n)`)
)

func parseRoster(text string, quorum int) (rosterText, error) {
	plain, err := roster.Normalize(strings.NewReader(text))
	if err != nil {
		return rosterText{}, fmt.Errorf("%s: %w", rosterFile, err)
	}
	parsed, err := roster.Parse(strings.NewReader(plain), quorum)
	if err != nil {
		return rosterText{}, fmt.Errorf("%s: %w", rosterFile, err)
	}
	return rosterText{Roster: parsed, text: plain}, nil
}

// withMembers returns the roster in which some members begin at a date, and others end.
func (r rosterText) withMembers(
	newcomers []newcomer, leaving []signing.Address, date time.Time,
) (rosterText, error) {
	lines := r.lines()
	for _, m := range r.MemberLines() {
		if slices.Contains(leaving, m.Address) && (m.Until.IsZero() || m.Until.After(date)) {
			lines[m.Line-1] = endLine(lines[m.Line-1], m.Until, date)
		}
	}
	for _, n := range newcomers {
		lines = append(lines, fmt.Sprintf("%s from=%s # %s\n", n.address, global.RFC3339(date), n.name))
	}
	return r.withLines(lines)
}

// withQuorum returns the roster with a quorum from a date on. It names the first quorum too, so that readers
// need nothing but the file.
func (r rosterText) withQuorum(quorum int, date time.Time) (rosterText, error) {
	lines := r.lines()
	added := ""
	if quorum != r.At(date).Quorum {
		added = fmt.Sprintf("quorum=%d from=%s\n", quorum, global.RFC3339(date))
	}
	earlier := slices.DeleteFunc(r.QuorumLines(), func(q roster.QuorumLine) bool { return q.From.After(date) })
	if len(earlier) == 0 {
		first := fmt.Sprintf("quorum=%d\n", r.firstQuorum())
		return r.withLines(slices.Insert(lines, r.memberLinesInOrder()[0].Line-1, first, added))
	}
	last := earlier[len(earlier)-1]
	if !last.From.Equal(date) {
		return r.withLines(slices.Insert(lines, last.Line, added))
	}
	lines[last.Line-1] = firstField.ReplaceAllString(lines[last.Line-1], fmt.Sprintf("quorum=%d", quorum))
	return r.withLines(lines)
}

// withoutDate returns the roster in which nothing begins or ends at a date.
func (r rosterText) withoutDate(date time.Time) (rosterText, error) {
	lines := r.lines()
	for _, m := range r.MemberLines() {
		endsEarlier := !m.Until.IsZero() && m.Until.Before(date)
		switch {
		case m.From.Equal(date) && endsEarlier:
			// The key was removed before it joined, so it may be stolen. Its line keeps --add from reusing it.
			lines[m.Line-1] = fromField.ReplaceAllString(lines[m.Line-1], "${1}"+global.RFC3339(m.Until))
		case m.From.Equal(date):
			lines[m.Line-1] = ""
		case m.Until.Equal(date):
			lines[m.Line-1] = restoreEnd(lines[m.Line-1])
		default: // otherwise restoreEnd could bring the cancelled date back
			lines[m.Line-1] = strings.Replace(lines[m.Line-1], formerEnd+global.RFC3339(date), "", 1)
		}
	}
	for _, q := range r.QuorumLines() {
		if q.From.Equal(date) {
			lines[q.Line-1] = ""
		}
	}
	if slices.Equal(lines, r.lines()) {
		return rosterText{}, usagef("no change has the date %s: name a from= or until= of %s",
			global.RFC3339(date), rosterFile)
	}
	return r.withLines(lines)
}

// formerEnd marks the comment that keeps an until= which a change has brought forward. Otherwise cancelling
// that change would let the member stay for ever.
const formerEnd = " # was to leave at "

func endLine(line string, former, date time.Time) string {
	if !former.IsZero() {
		line = strings.TrimRight(line, "\n") + formerEnd + global.RFC3339(former) + "\n"
	}
	return replaceUntil(line, " until="+global.RFC3339(date))
}

// restoreEnd undoes endLine.
func restoreEnd(line string) string {
	match := formerEndComment.FindStringSubmatch(line)
	if match == nil {
		return replaceUntil(line, "")
	}
	return replaceUntil(match[1]+match[3], " until="+match[2])
}

func replaceUntil(line, until string) string {
	content, _, _ := strings.Cut(line, "#")
	words := strings.TrimRight(content, " \t\n")
	return untilField.ReplaceAllString(words, "") + until + line[len(words):]
}

func (r rosterText) lines() []string { return slices.Collect(strings.Lines(r.text)) }

func (r rosterText) withLines(lines []string) (rosterText, error) {
	return parseRoster(strings.Join(lines, ""), r.firstQuorum())
}

func (r rosterText) firstQuorum() int { return r.At(time.Time{}).Quorum }

// findMembers returns the members that some names or addresses stand for, of those that count from a date on.
func (r rosterText) findMembers(words []string, date time.Time) ([]signing.Address, error) {
	counting := r.presentAndComing(date)
	var members []signing.Address
	for _, word := range words {
		var found []signing.Address
		for _, line := range r.linesOf(input.Trim(word)) {
			if slices.Contains(counting, line.Address) && !slices.Contains(found, line.Address) {
				found = append(found, line.Address)
			}
		}
		switch {
		case len(found) == 0:
			return nil, usagef("%.42q is no member at that time or later: want a name or an address of %s",
				roster.HideKeys(word), rosterFile)
		case len(found) > 1:
			return nil, usagef("several members have the name %s: want one of %v", word, found)
		}
		members = append(members, found[0])
	}
	return members, nil
}

// linesOf returns the lines that have a name or an address.
func (r rosterText) linesOf(word string) []roster.MemberLine {
	return slices.DeleteFunc(r.memberLinesInOrder(), func(m roster.MemberLine) bool {
		fullName, _, _ := strings.Cut(m.Comment, " #")
		hasName := word != "" && (m.Name() == word || fullName == word)
		return !hasName && !strings.EqualFold(m.Address.String(), word)
	})
}

func (r rosterText) memberLinesInOrder() []roster.MemberLine {
	lines := r.MemberLines()
	slices.SortFunc(lines, func(a, b roster.MemberLine) int { return a.Line - b.Line })
	return lines
}

// presentAndComing returns the members that count at a date or later.
func (r rosterText) presentAndComing(date time.Time) []signing.Address {
	return r.PeriodsFrom(date)[0].PresentAndComing
}

// digest is the same for rosters that agree on all rounds.
func (r rosterText) digest() signing.Digest {
	periods := r.Periods()
	return periods[len(periods)-1].Digest
}
