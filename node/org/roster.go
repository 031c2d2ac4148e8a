package org

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// RosterText is a parsed roster together with its source text. Edits change individual lines and reparse the
// result, so comments are preserved and every RosterText is valid.
type RosterText struct {
	*roster.Roster
	Text string // normalized by roster.Normalize, so editing a line affects only one member
}

var (
	firstField       = regexp.MustCompile(`^\s*\S+`)
	fromField        = regexp.MustCompile(`^([^#]*from=)[^\s#]+`)
	untilField       = regexp.MustCompile(`\s+until=\S+`)
	formerEndComment = regexp.MustCompile(`^(.*)` + formerEnd + `(\S+)(.*\n)`)
)

// ParseRoster normalizes and parses the content of roster.txt. It passes quorum to roster.Parse.
func ParseRoster(text string, quorum int) (RosterText, error) {
	plain, err := roster.Normalize(strings.NewReader(text))
	if err != nil {
		return RosterText{}, fmt.Errorf("%s: %w", rosterFile, err)
	}
	parsed, err := roster.Parse(strings.NewReader(plain), quorum)
	if err != nil {
		return RosterText{}, fmt.Errorf("%s: %w", rosterFile, err)
	}
	return RosterText{Roster: parsed, Text: plain}, nil
}

// Member is a member of a network's roster.
type Member struct {
	Name         string          `json:"name"`                    // empty if its roster line has no name
	Address      signing.Address `json:"address,omitzero"`        // zero in a plan if the key has yet to be generated
	File         string          `json:"file,omitempty"`          // its env file, if the directory has its key
	DatabaseRole string          `json:"database_role,omitempty"` // set only if no other node shares the role
}

// line returns the roster line of a member that joins at the given time.
func (m Member) line(from time.Time) string {
	line := roster.MemberLine{Address: m.Address, From: from, Comment: m.Name}
	return line.Text()
}

// NewRoster returns the first roster of a network. header is a comment, or empty. If quorum is 0, the roster states none.
func NewRoster(header string, quorum int, members []Member) (RosterText, error) {
	if err := checkDistinct(members); err != nil {
		return RosterText{}, err
	}
	text := header
	if quorum != 0 {
		text += roster.QuorumLine{Count: quorum}.Text()
	}
	for _, m := range members {
		text += m.line(time.Time{})
	}
	return ParseRoster(text, quorum)
}

func checkDistinct(members []Member) error {
	for i, m := range members {
		repeats := func(other Member) bool { return other.Address == m.Address || m.Name != "" && other.Name == m.Name }
		if slices.ContainsFunc(members[:i], repeats) {
			return global.Usagef("%s is listed twice: another member has the same name or key", m.Name)
		}
	}
	return nil
}

// WithChange returns the roster with members added and removed at date. If quorum is 0, the quorum stays the same if the
// number of members does, and otherwise becomes the smallest safe one.
func (r RosterText) WithChange(joining []Member, leaving []signing.Address, quorum int, date time.Time) (RosterText, error) {
	lines := r.lines()
	for _, m := range r.MemberLines() {
		if slices.Contains(leaving, m.Address) && (m.Until.IsZero() || m.Until.After(date)) {
			lines[m.Line-1] = endLine(lines[m.Line-1], m.Until, date)
		}
	}
	for _, m := range joining {
		lines = append(lines, m.line(date))
	}
	edited, err := r.withLines(lines)
	if err != nil {
		return RosterText{}, err
	}
	before, members := r.At(date), len(edited.At(date).Members)
	if members == len(before.Members) {
		quorum = cmp.Or(quorum, before.Quorum)
	}
	return edited.withQuorum(cmp.Or(quorum, min(roster.SafeQuorum(members), consensus.MaxSigners)), date)
}

// WithoutName returns the roster without the comment on a member's lines, so that its name can pass to a successor.
func (r RosterText) WithoutName(member signing.Address) (RosterText, error) {
	lines := r.lines()
	for _, m := range r.linesOf(member.String()) {
		m.Comment = ""
		lines[m.Line-1] = m.Text()
	}
	return r.withLines(lines)
}

// withQuorum returns the roster with the quorum changed at date. It also records the initial quorum, so that
// the file alone is enough to verify prices.
func (r RosterText) withQuorum(quorum int, date time.Time) (RosterText, error) {
	lines := r.lines()
	added := ""
	if term := r.At(date); quorum != term.Quorum || term.CanSplit() {
		added = roster.QuorumLine{Count: quorum, From: date}.Text()
	}
	earlier := slices.DeleteFunc(r.QuorumLines(), func(q roster.QuorumLine) bool { return q.From.After(date) })
	if len(earlier) == 0 {
		first := roster.QuorumLine{Count: r.firstQuorum()}.Text()
		return r.withLines(slices.Insert(lines, r.MemberLinesInOrder()[0].Line-1, first, added))
	}
	last := earlier[len(earlier)-1]
	if !last.From.Equal(date) {
		return r.withLines(slices.Insert(lines, last.Line, added))
	}
	lines[last.Line-1] = firstField.ReplaceAllString(lines[last.Line-1], fmt.Sprintf("quorum=%d", quorum))
	return r.withLines(lines)
}

// withoutDate returns the roster with every change at date removed.
func (r RosterText) withoutDate(date time.Time) (RosterText, error) {
	lines := r.lines()
	for _, m := range r.MemberLines() {
		endsEarlier := !m.Until.IsZero() && m.Until.Before(date)
		switch {
		case m.From.Equal(date) && endsEarlier:
			// The key was removed before it joined, so it may have been stolen. Keeping its line stops --add
			// from reusing it.
			lines[m.Line-1] = fromField.ReplaceAllString(lines[m.Line-1], "${1}"+global.RFC3339(m.Until))
		case m.From.Equal(date):
			lines[m.Line-1] = ""
		case m.Until.Equal(date):
			lines[m.Line-1] = restoreEnd(lines[m.Line-1])
		default: // otherwise restoreEnd could bring back the canceled date
			lines[m.Line-1] = strings.Replace(lines[m.Line-1], formerEnd+global.RFC3339(date), "", 1)
		}
	}
	for _, q := range r.QuorumLines() {
		if q.From.Equal(date) {
			lines[q.Line-1] = ""
		}
	}
	if slices.Equal(lines, r.lines()) {
		return RosterText{}, global.Usagef("no change is scheduled for %s; use a from= or until= date from %s",
			global.RFC3339(date), rosterFile)
	}
	return r.withLines(lines)
}

// formerEnd starts the comment that records a member's previous until= date when a change moves it earlier.
// Without it, canceling that change would make the member permanent. Existing rosters contain this exact
// text, so it must not be reworded.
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

func (r RosterText) lines() []string { return slices.Collect(strings.Lines(r.Text)) }

func (r RosterText) withLines(lines []string) (RosterText, error) {
	return ParseRoster(strings.Join(lines, ""), r.firstQuorum())
}

func (r RosterText) firstQuorum() int { return r.At(time.Time{}).Quorum }

// findMembers resolves names or addresses to past, present or future members. A name must belong to one
// key in the whole roster, or a removal meant for a departing key could hit its successor.
func (r RosterText) findMembers(words []string) ([]signing.Address, error) {
	var members []signing.Address
	for _, word := range words {
		var found []signing.Address
		for _, line := range r.linesOf(input.Trim(word)) {
			if !slices.Contains(found, line.Address) {
				found = append(found, line.Address)
			}
		}
		switch {
		case len(found) > 1:
			return nil, global.Usagef("several members are named %s; use one of these addresses: %v", word, found)
		case len(found) == 0:
			return nil, global.Usagef("%.42q is not a member; use a name or address from %s", roster.HideKeys(word), rosterFile)
		}
		members = append(members, found[0])
	}
	return members, nil
}

// linesOf returns the member lines that match a name or address.
func (r RosterText) linesOf(word string) []roster.MemberLine {
	return slices.DeleteFunc(r.MemberLinesInOrder(), func(m roster.MemberLine) bool {
		fullName, _, _ := strings.Cut(m.Comment, " #")
		hasName := word != "" && (m.Name() == word || fullName == word)
		return !hasName && !strings.EqualFold(m.Address.String(), word)
	})
}

// MemberLinesInOrder returns the member lines in the order of the file.
func (r RosterText) MemberLinesInOrder() []roster.MemberLine {
	lines := r.MemberLines()
	slices.SortFunc(lines, func(a, b roster.MemberLine) int { return a.Line - b.Line })
	return lines
}
