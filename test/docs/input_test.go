package docs_test

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/input"
)

// valueParser parses text and formats the result for comparison.
type valueParser func(text string) (string, error)

func printed[T any](parse func(string) (T, error)) valueParser {
	return func(text string) (string, error) {
		value, err := parse(text)
		return fmt.Sprint(value), err
	}
}

// parsers maps each row of the table of values to its parser.
func parsers() map[string]valueParser {
	anyInt := func(text string) (int, error) { return input.Int(text, math.MinInt, math.MaxInt) }
	return map[string]valueParser{
		"time":           printed(input.Time),
		"date":           printed(input.Time),
		"duration":       printed(input.Duration),
		"integer":        printed(anyInt),
		"decimal":        printed(input.Decimal),
		"percentage":     printed(input.Percent),
		"boolean":        printed(input.Bool),
		"pair":           printed(input.Pair),
		"listen address": printed(input.HostPort),
		"path":           printed(input.Path),
		"URL":            printed(input.HTTPURL),
		"database URL":   printed(input.StoreURL),
	}
}

// examples returns the code spans in a table cell.
func examples(cell string) (texts []string) {
	for _, match := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
		texts = append(texts, match[1])
	}
	return texts
}

// In each row of docs/reference/input.md, the accepted examples are equivalent and the rejected ones fail.
func TestInputExamplesParseAsDocumented(t *testing.T) {
	t.Parallel()
	document := read(t, "docs/reference/input.md")
	for kind, parse := range parsers() {
		row := regexp.MustCompile(`(?mi)^\| *` + kind + ` *\|([^|\n]+)\|([^|\n]+)\|`).FindStringSubmatch(document)
		if row == nil {
			t.Errorf("the table of values has no row %q", kind)
			continue
		}
		forms := examples(row[1])
		want, _ := parse(forms[0]) // the loop reports its error
		for _, form := range forms {
			if got, err := parse(form); err != nil || got != want {
				t.Errorf("%s %q: got %s, %v; want %s", kind, form, got, err, want)
			}
		}
		for _, form := range examples(row[2]) {
			if got, err := parse(form); err == nil || !strings.Contains(err.Error(), "want ") {
				t.Errorf("%s %q: got %s, %v; want an error that describes the expected format", kind, form, got, err)
			}
		}
	}
}
