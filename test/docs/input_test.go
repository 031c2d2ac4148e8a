package docs_test

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/input"
)

// valueParser returns the value of a text in printed form.
type valueParser func(text string) (string, error)

func printed[T any](parse func(string) (T, error)) valueParser {
	return func(text string) (string, error) {
		value, err := parse(text)
		return fmt.Sprint(value), err
	}
}

// parsers has the parser of each kind in the table of values.
func parsers() map[string]valueParser {
	anyInt := func(text string) (int, error) { return input.Int(text, math.MinInt, math.MaxInt) }
	return map[string]valueParser{
		"time":                 printed(input.Time),
		"day":                  printed(input.Time),
		"duration":             printed(input.Duration),
		"whole number":         printed(anyInt),
		"number":               printed(input.Decimal),
		"percentage":           printed(input.Percent),
		"switch":               printed(input.Bool),
		"pair":                 printed(input.Pair),
		"address to listen at": printed(input.HostPort),
		"path":                 printed(input.Path),
		"URL":                  printed(input.HTTPURL),
		"price store":          printed(input.StoreURL),
	}
}

// examples returns the pieces of code in a cell.
func examples(cell string) (texts []string) {
	for _, match := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
		texts = append(texts, match[1])
	}
	return texts
}

// The forms in a row of docs/reference/input.md mean the same, and its refused examples are refused.
func TestFormsOfValues(t *testing.T) {
	t.Parallel()
	document := read(t, "docs/reference/input.md")
	for kind, parse := range parsers() {
		row := regexp.MustCompile(`(?m)^\| ` + kind + ` \| (.+) \| (.+) \|$`).FindStringSubmatch(document)
		if row == nil {
			t.Errorf("the table of values has no row %q", kind)
			continue
		}
		forms := examples(row[1])
		want, _ := parse(forms[0]) // the loop reports its error
		for _, form := range forms {
			if got, err := parse(form); err != nil || got != want {
				t.Errorf("%s %q: %s, %v; want %s", kind, form, got, err, want)
			}
		}
		for _, form := range examples(row[2]) {
			if got, err := parse(form); err == nil || !strings.Contains(err.Error(), "want ") {
				t.Errorf("%s %q: %s, %v; want an error that names the right form", kind, form, got, err)
			}
		}
	}
}
