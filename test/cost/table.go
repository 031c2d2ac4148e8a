//go:build linux

package main

import (
	"fmt"
	"io"
	"strings"
)

// row is one metric in the results table.
type row struct {
	title  string
	format string    // fmt verb for the values
	values []float64 // one per version
	target goal
}

// goal is the target for the checkout's value. The zero goal means that there is no target.
type goal struct {
	text  string
	metBy func(value float64) bool
}

func atMost(limit float64) goal {
	return goal{fmt.Sprint("at most ", limit), func(value float64) bool { return value <= limit }}
}

// each extracts one value from each result.
func each[R any](results []R, value func(R) float64) (values []float64) {
	for _, r := range results {
		values = append(values, value(r))
	}
	return values
}

func printHeader(out io.Writer, versions []version) {
	cells := []string{"By default four members and 1 s rounds; no database writes"}
	for _, v := range versions {
		cells = append(cells, v.name)
	}
	if len(versions) > 1 {
		cells = append(cells, "Ratio")
	}
	cells = append(cells, "Target", "Met")
	printCells(out, cells)
	fmt.Fprintln(out, strings.Repeat("|---", len(cells))+"|")
}

func printRows(out io.Writer, rows []row) {
	for _, r := range rows {
		cells := []string{r.title}
		for _, value := range r.values {
			cells = append(cells, fmt.Sprintf(r.format, value))
		}
		if len(r.values) > 1 {
			cells = append(cells, r.ratio())
		}
		printCells(out, append(cells, r.target.text, r.verdict()))
	}
}

// ratio returns the checkout's value divided by the baseline's, or "" if that is zero.
func (r row) ratio() string {
	released, checkout := r.values[0], r.values[1]
	if released == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", checkout/released)
}

// checkTargets returns an error that names the rows whose target is missed.
func checkTargets(rows []row) error {
	var missed []string
	for _, r := range rows {
		if r.verdict() == "no" {
			missed = append(missed, r.title)
		}
	}
	if len(missed) > 0 {
		return fmt.Errorf("missed %s: %s", pluralize(len(missed), "target"), strings.Join(missed, "; "))
	}
	return nil
}

func (r row) verdict() string {
	switch {
	case r.target.metBy == nil:
		return ""
	case r.target.metBy(r.values[len(r.values)-1]):
		return "yes"
	default:
		return "no"
	}
}

func printCells(out io.Writer, cells []string) {
	fmt.Fprintf(out, "| %s |\n", strings.Join(cells, " | "))
}

// pluralize returns "1 pair" or "2 pairs".
func pluralize(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
