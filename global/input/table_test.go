package input_test

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

func openTable(text io.Reader) (*input.Table, error) {
	return input.NewTable(input.NewLines(text, 1<<20), func(names []string) bool { return slices.Contains(names, "a") })
}

// describeTable returns a table's title lines, its column names, and its rows with their line numbers.
func describeTable(text io.Reader) (string, error) {
	table, err := openTable(text)
	if err != nil {
		return "", err
	}
	all := fmt.Append(nil, table.Titles, table.Names)
	for {
		row, err := table.Read()
		if errors.Is(err, io.EOF) {
			return string(all), nil
		}
		if err != nil {
			return "", err
		}
		all = fmt.Appendf(all, " %d:%s", row.Line, strings.Join(row.Cells, "/"))
	}
}

func TestTableDetectsHeaderAndSeparator(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a\n1":                            "[] [a] 2:1",
		"sep=;\n A ;Round  Time;;\n1,5;2": "[] [a round_time] 3:1,5/2",
		"\"5 inch\n,,\na,b\n1,2":          `[{1 "5 inch}] [a b] 4:1/2`,
		",a\n0,1\n \n\"\",\"\"\n1,2\n":    "[] [ a] 2:0/1 5:1/2",
		"a,b\n1\n1,2,, \n\x1a":            "[] [a b] 2:1/ 3:1/2",
		"a|b\n[\"x\", \"y\"]|{\"z\":1}":   `[] [a b] 2:["x", "y"]/{"z":1}`,
		"a\tb\n\t[\"x\"]\n1\t5\"\n2\t3":   `[] [a b] 2:/["x"] 3:1/5" 4:2/3`,
		"\"a\", \"b\"\n\"1\", \"2,3\" ":   "[] [a b] 2:1/2,3",
		"x,a,y;a;b;c\n1;2;3;4":            "[] [x,a,y a b c] 2:1/2/3/4",
	} {
		if got, err := describeTable(strings.NewReader(text)); err != nil || got != want {
			t.Errorf("%q: %s, %v; want %s", text, got, err, want)
		}
	}
}

// endlessText is a reader that repeats a text forever.
type endlessText string

func (e endlessText) Read(p []byte) (int, error) {
	return copy(p, strings.Repeat(string(e), len(p)/len(e)+1)), nil
}

func TestTableRejectsMalformedOrOversizedInput(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ text, endless, want string }{
		{"", "", "no header"},
		{"", "x\n", "no header in the first 102 lines"},
		{"a,b,\n1,2,3", "", "line 2: more cells"},
		{"a|b\n1|\"2\n3|4\n", "", "line 2: unclosed quote"},
		{"a|b\n1|\"2\n3|\"4\n", "", "line 2: misplaced quote"},
		{"a\n\"", "x\n", "line 2: no closing quote within 1 MiB"},
		{"a\n", "x", "line 2: longer than 1 MiB"},
		{"a\n1\n", strings.Repeat(" ", 127) + "\n", "line 3: more than 16 MiB of empty rows"},
		{"a\n1" + strings.Repeat(",", 100_000), "", "line 2: more than 100000 cells"},
	} {
		text := io.Reader(strings.NewReader(test.text))
		if test.endless != "" {
			text = io.MultiReader(text, endlessText(test.endless))
		}
		_, err := describeTable(text)
		if !errors.Is(err, global.ErrMalformed) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%.40q: %v, want %s", test.text, err, test.want)
		}
	}
}

func TestTableReadsWhatEncodingCSVWrites(t *testing.T) {
	t.Parallel()
	cell := rapid.StringMatching(`[xü ,;|"\t\n]{0,6}`)
	rapid.Check(t, func(t *rapid.T) {
		var text strings.Builder
		w := csv.NewWriter(&text)
		w.Comma = rapid.SampledFrom([]rune(",;\t|")).Draw(t, "separator")
		_ = w.WriteAll([][]string{{"title"}, {"B", " a", "c"}})
		want := []string{"[{1 title}] [b a c]"}
		for _, cells := range rapid.SliceOf(rapid.SliceOfN(cell, 3, 3)).Draw(t, "rows") {
			cells[1] += "1" // not an empty row
			text.WriteString(rapid.StringMatching(`( ?\n)*`).Draw(t, "gap"))
			line := strings.Count(text.String(), "\n") + 1
			want = append(want, fmt.Sprintf("%d:%s", line, strings.Join(cells, "/")))
			_ = w.WriteAll([][]string{cells})
		}
		got, err := describeTable(strings.NewReader(text.String()))
		if err != nil || got != strings.Join(want, " ") {
			t.Fatalf("%q: got %q (error: %v), want %q", text.String(), got, err, strings.Join(want, " "))
		}
	})
}

func TestTableNeverDropsAValueSilently(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`a[,|\t]b\n[x ,|"\t\n]{0,30}`).Draw(t, "text")
		got, err := describeTable(strings.NewReader(text))
		if err != nil && !strings.HasPrefix(err.Error(), "line ") {
			t.Fatalf("got %v, want an error that starts with a line number", err)
		}
		if err == nil && strings.Count(got, "x") != strings.Count(text, "x") {
			t.Fatalf("%q was read as %q, want every x to be kept", text, got)
		}
	})
}

func BenchmarkInputTable(b *testing.B) {
	const rows = "2025-11-04T23:11:00Z,3270.54\n2025-11-04T23:12:00Z,\"3,270.54\"\n"
	run := func(name, text string, want error) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				table, err := openTable(strings.NewReader(text))
				for err == nil {
					_, err = table.Read()
				}
				if !errors.Is(err, want) {
					b.Fatalf("got %v, want %v", err, want)
				}
			}
		})
	}
	run("usual", "a,b\n"+strings.Repeat(rows, 5_000), io.EOF)
	run("tenfold", "a,b\n"+strings.Repeat(rows, 50_000), io.EOF)
	run("beyond", "a,b\n"+strings.Repeat("x", 64<<20), global.ErrMalformed)
}
