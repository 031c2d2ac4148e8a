//go:build linux

package main

import (
	"fmt"
	"io"
	"strings"
)

// row is a line of the table.
type row struct {
	title   string
	format  string    // of a figure
	figures []float64 // one for each version
	wanted  goal
}

// goal is what is wanted of the checkout's figure. The zero goal wants nothing.
type goal struct {
	text  string
	metBy func(figure float64) bool
}

func atMost(limit float64) goal {
	return goal{fmt.Sprint("at most ", limit), func(figure float64) bool { return figure <= limit }}
}

// each returns one figure of each result.
func each[R any](results []R, figure func(R) float64) (figures []float64) {
	for _, r := range results {
		figures = append(figures, figure(r))
	}
	return figures
}

func printHead(out io.Writer, versions []version) {
	cells := []string{"four nodes, quorum 3, rounds of 1 s, nothing stored"}
	for _, v := range versions {
		cells = append(cells, v.name)
	}
	cells = append(cells, "wanted", "met")
	printCells(out, cells)
	fmt.Fprintln(out, strings.Repeat("|---", len(cells))+"|")
}

func printRows(out io.Writer, rows []row) {
	for _, r := range rows {
		cells := []string{r.title}
		for _, figure := range r.figures {
			cells = append(cells, fmt.Sprintf(r.format, figure))
		}
		printCells(out, append(cells, r.wanted.text, r.verdict()))
	}
}

func (r row) verdict() string {
	switch {
	case r.wanted.metBy == nil:
		return ""
	case r.wanted.metBy(r.figures[len(r.figures)-1]):
		return "yes"
	default:
		return "no"
	}
}

func printCells(out io.Writer, cells []string) {
	fmt.Fprintf(out, "| %s |\n", strings.Join(cells, " | "))
}

// counted returns "1 pair" or "2 pairs".
func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
