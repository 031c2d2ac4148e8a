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
	maxValue      = 256 << 10 // bytes of a variable; Linux allows half of that
	maxItem       = 4096      // bytes of an item that is no URL: decoding a peer ID takes quadratic time
	maxWrongItems = 10        // reported per list
)

// parser reads variables and collects their faults. An unset or wrong variable gives the zero value.
type parser struct {
	faults   []string
	warnings []string
}

// warnf records a problem that does not stop a node from starting.
func (p *parser) warnf(format string, args ...any) {
	p.warnings = append(p.warnings, roster.HideKeys(fmt.Sprintf(format, args...)))
}

// refuse records that a variable is wrong.
func (p *parser) refuse(v *variable, cause error) { p.refuseItem(v, v.text, cause) }

func (p *parser) refuseItem(v *variable, item string, cause error) {
	shown := v.quote(item)
	if v.file != "" {
		shown += fmt.Sprintf(" in the file %q", v.file)
	}
	p.faults = append(p.faults, fmt.Sprintf("%s=%s: %v", v.name, shown, cause))
}

// require refuses an unset variable. A file that can't be read has its own fault.
func (p *parser) require(v *variable, want string) {
	if v.text == "" && v.file == "" {
		p.refuse(v, errors.New(want))
	}
}

// err returns all faults in one error, or nil.
func (p *parser) err() error {
	if len(p.faults) == 0 {
		return nil
	}
	slices.Sort(p.faults)
	return fmt.Errorf("%w:\n  %s", ErrInvalid, roster.HideKeys(strings.Join(p.faults, "\n  ")))
}

// parseOne reads a variable that has one value.
func parseOne[T any](p *parser, v *variable, parse func(string) (T, error)) T {
	var zero T
	if v.text == "" {
		return zero
	}
	if err := checkText(v); err != nil {
		p.refuse(v, err)
		return zero
	}
	value, err := parse(v.text)
	if err != nil {
		p.refuse(v, err)
		return zero
	}
	return value
}

// checkText finds the faults that a value of any kind may have.
func checkText(v *variable) error {
	switch {
	case len(v.text) > maxValue:
		return fmt.Errorf("want at most %d bytes", maxValue)
	case v.isURL(): // its parser can tell a comment from a password
		return nil
	default:
		return input.CheckLiteral(v.text)
	}
}

// parseList reads a comma list, and reports each wrong item.
func parseList[T any](p *parser, v *variable, parse func(string) (T, error)) []T {
	var values []T
	wrong := 0
	for _, item := range parseOne(p, v, v.splitList) {
		value, err := parse(item)
		if err != nil {
			p.refuseItem(v, item, err)
			wrong++
		}
		if wrong == maxWrongItems {
			break
		}
		values = append(values, value)
	}
	if wrong > 0 {
		return nil
	}
	return values
}

func (v *variable) splitList(text string) ([]string, error) {
	items := input.List(text)
	for i, item := range items {
		switch {
		case item == "":
			return nil, fmt.Errorf("item %d is empty: want a value before each comma", i+1)
		case strings.ContainsAny(item, "\r\n"):
			return nil, fmt.Errorf("item %d has several lines: want commas between the items", i+1)
		case len(item) > maxItem && !v.isURL():
			return nil, fmt.Errorf("item %d is too long: want at most %d bytes", i+1, maxItem)
		}
	}
	return items, nil
}

// distinct refuses a list that has an item twice.
func distinct[T comparable](p *parser, v *variable, items []T) []T {
	seen := make(map[T]bool, len(items))
	for _, item := range items {
		if seen[item] {
			p.refuseItem(v, fmt.Sprint(item), errors.New("it is in the list twice: want each one once"))
			return nil
		}
		seen[item] = true
	}
	return items
}

// parseUntrimmed reads a variable that may name a file: input.Path keeps the blanks of a name that exists.
func (p *parser) parseUntrimmed(v *variable, parse func(string) (string, error)) string {
	if v.text == "" {
		return ""
	}
	path, err := parse(v.untrimmed)
	if err != nil {
		p.refuse(v, err)
		return ""
	}
	v.text = path // Config.Values shows the path in force
	return path
}
