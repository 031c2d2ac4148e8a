package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	maxValue        = 256 << 10 // bytes per variable; Linux allows half as much
	maxItem         = 4096      // bytes per list item, except URLs; decoding a peer ID takes quadratic time
	maxInvalidItems = 10        // invalid items reported per list
)

// parser parses variables and collects their errors. An unset or invalid variable yields the zero value.
type parser struct {
	problems     []string
	feedProblems []string // in line order
	warnings     []string
}

// warnf records a problem that does not stop a node from starting.
func (p *parser) warnf(format string, args ...any) {
	p.warnings = append(p.warnings, roster.HideKeys(fmt.Sprintf(format, args...)))
}

// reject records that a variable is invalid.
func (p *parser) reject(v *variable, cause error) { p.rejectItem(v, v.text, cause) }

func (p *parser) rejectItem(v *variable, item string, cause error) {
	shown := v.quote(item)
	if v.file != "" {
		shown += fmt.Sprintf(" in the file %q", v.file)
	}
	p.problems = append(p.problems, fmt.Sprintf("%s=%s: %v", v.name, shown, cause))
}

// require rejects an unset variable, unless it names a secret file. An unreadable file is reported
// separately.
func (p *parser) require(v *variable, want string) {
	if v.text == "" && v.file == "" {
		p.reject(v, errors.New(want))
	}
}

// err combines all problems into one error, or returns nil if there are none.
func (p *parser) err() error {
	problems := append(slices.Sorted(slices.Values(p.problems)), p.feedProblems...)
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%w:\n  %s", ErrInvalid, roster.HideKeys(strings.Join(problems, "\n  ")))
}

// parseOne parses a variable that has a single value.
func parseOne[T any](p *parser, v *variable, parse func(string) (T, error)) T {
	var zero T
	if v.text == "" {
		return zero
	}
	if err := checkText(v); err != nil {
		p.reject(v, err)
		return zero
	}
	value, err := parse(v.text)
	if err != nil {
		p.reject(v, err)
		return zero
	}
	return value
}

// checkText runs the checks that apply to every kind of value.
func checkText(v *variable) error {
	switch {
	case len(v.text) > maxValue:
		return fmt.Errorf("want at most %d bytes", maxValue)
	case v.isURL(): // only the URL parser can distinguish a comment from a # in a password
		return nil
	default:
		return input.CheckLiteral(v.text)
	}
}

// parseList parses a comma-separated list.
func parseList[T any](p *parser, v *variable, parse func(string) (T, error)) []T {
	return parseItems(p, v, input.List, parse)
}

// parseItems parses the items that split finds, and reports each invalid one, up to maxInvalidItems.
func parseItems[T any](p *parser, v *variable, split func(string) []string, parse func(string) (T, error)) []T {
	items := parseOne(p, v, func(text string) ([]string, error) { return v.checkItems(split(text)) })
	var values []T
	invalid := 0
	for _, item := range items {
		value, err := parse(item)
		if err != nil {
			p.rejectItem(v, item, err)
			invalid++
		}
		if invalid == maxInvalidItems {
			break
		}
		values = append(values, value)
	}
	if invalid > 0 {
		return nil
	}
	return values
}

func (v *variable) checkItems(items []string) ([]string, error) {
	for i, item := range items {
		switch {
		case item == "":
			return nil, fmt.Errorf("item %d is empty: want a value before each comma", i+1)
		case strings.ContainsAny(item, "\r\n"):
			return nil, fmt.Errorf("item %d spans several lines: want commas between items", i+1)
		case len(item) > maxItem && !v.isURL():
			return nil, fmt.Errorf("item %d is too long: want at most %d bytes", i+1, maxItem)
		}
	}
	return items, nil
}

// distinct rejects a list that contains duplicates.
func distinct[T comparable](p *parser, v *variable, items []T) []T {
	seen := make(map[T]bool, len(items))
	for _, item := range items {
		if seen[item] {
			p.rejectItem(v, fmt.Sprint(item), errors.New("duplicate item: want each item only once"))
			return nil
		}
		seen[item] = true
	}
	return items
}

// parseUntrimmed parses a variable that may be a path. It passes the untrimmed value, because input.Path
// keeps the surrounding whitespace if a file with that exact name exists.
func (p *parser) parseUntrimmed(v *variable, parse func(string) (string, error)) string {
	if v.text == "" {
		return ""
	}
	path, err := parse(v.untrimmed)
	if err != nil {
		p.reject(v, err)
		return ""
	}
	v.text = path // so that Config.Values shows the path actually used
	return path
}
