package roster_test

import (
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

func TestNormalizeProducesCanonicalForm(t *testing.T) {
	t.Parallel()
	for want, texts := range map[string][]string{
		"<1>\n<2>\n": {
			"<1>,<2>", "<1>; <2>;", "<1> <2>", `"<1>,<2>"`, `["<1>", "<2>"]`, "[\n '<1>',\n '<2>'\n]",
			"<1>\u2028<2>", "<1>\n\ufeff<2>", "Signers:\n<1>\n<2>", "<1>,,\n,,\n,<2>,",
		},
		"<1> # a\n<2> # b\n": {
			"<1> a, <2> b", "a: <1>\n<2>: b", "<1> (a)\n<2> # b", "sep=;\nNode name;ETH address\na;<1>\nb;<2>",
			",address,name\n0,<1>,a\n1,<2>,b", "address name\n<1> a\n<2> b",
		},
		"<1> # a\n<2>\n":         {"name;address\na;<1>\n;<2>"},
		"<1> # Acme Inc.\n":      {`<1>,"Acme, Inc."`, `<1> "Acme Inc."`, "Acme Inc.\t<1>", "Acme Inc. :;<1>"},
		"<1> # Z\xfcrich\n":      {"<1>;Z\xfcrich"},
		"<1> # a # Berlin\n":     {"<1> a #Berlin"},
		"<1> # a  # Berlin\n":    {"a :;<1> # Berlin"}, // fingerprints depend on both spaces after "a"
		"# ours\n<1>\n<2>\n":     {"<1>,<2> # ours", "\"# ours\n<1>\n<2>"},
		"<1> until=(2) # a\n":    {"<1> until=(2) a", `a <1> Until = "2000-01-02"`, "<1>\u00a0until=(2) # a"},
		"quorum=2\n\n <1>\t#a\n": {"Quorum = 2,\r\n\r\n <1>\t#a"},
	} {
		for _, text := range append(texts, want) {
			got, err := roster.Normalize(strings.NewReader(expand(text)))
			if got != expand(want) {
				t.Errorf("Normalize(%q) = %q, %v; want %q", text, got, err, expand(want))
			}
		}
	}
}

// Normalize drops a header, and 'org join' also drops comments and blank lines. The line that becomes the first
// must not change how the file is decoded. It may cause the file to be rejected, which is safe.
func TestRewritingKeepsMembersAndQuorum(t *testing.T) {
	t.Parallel()
	contents := []string{
		"", "", " ", "\ufeff", "\v", "[", "sep=;", "address,name", ",address", "<1>", "\t<2>", "0,<3>", "<1>;<4>",
		"<2> a", "<3> until=(2)", "<4> from=(3) from=2000-01-02", "quorum=2", "Quorum = 3", "quorum=4 from=(2)",
	}
	comments := []string{
		"", "", "", "# a", "# <4>", "#\u2028", "# quorum=1", "#\x01", "#\x00a\x00", "#\xff\xfe",
		inUTF16(expand("#\n<4>\n#"))[len("\xff\xfe"):],
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		text := ""
		for range 1 + random.IntN(4) {
			text += expand(contents[random.IntN(len(contents))]) + comments[random.IntN(len(comments))] + "\n"
		}
		want, parseErr := roster.Parse(strings.NewReader(text), 1)
		normalized, err := roster.Normalize(strings.NewReader(text))
		if fmt.Sprint(err) != fmt.Sprint(parseErr) {
			t.Fatalf("%q: got error %v from Normalize, want %v as from Parse", text, err, parseErr)
		}
		for _, rewritten := range []string{normalized, withoutCommentLines(normalized)} {
			got, err := roster.Parse(strings.NewReader(rewritten), 1)
			if err == nil && !reflect.DeepEqual(got.Periods(), want.Periods()) {
				t.Fatalf("%q rewritten as %q: got\n%swant\n%s", text, rewritten, describe(got), describe(want))
			}
		}
	}
}

// withoutCommentLines returns a normalized roster as 'org join' installs it.
func withoutCommentLines(text string) (plain string) {
	for line := range strings.Lines(text) {
		if line = input.Trim(line); line != "" && !strings.HasPrefix(line, "#") {
			plain += line + "\n"
		}
	}
	return plain
}

// Every spelling yields the same members, dates and names as the canonical form, and normalizes to that form.
func TestAnySpellingParsesLikeCanonicalForm(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var plain string
		text := oneOf(t, "", "address,name\n", "\"Name\";\"Address\"\n")
		for range rapid.IntRange(1, 5).Draw(t, "members") {
			plainLine, spelled := drawMember(t)
			plain += plainLine + "\n"
			text += spelled + oneOf(t, "\n", "\r\n", "\r", "\r\r\n")
		}
		text = oneOf(t, text, "\ufeff"+text, inUTF16(text), gzipped(text))
		r, err := roster.Parse(strings.NewReader(text), 1)
		if err != nil {
			t.Fatal(err)
		}
		wantSameRoster(t, plain, r)
		if printed, err := roster.Normalize(strings.NewReader(text)); printed != plain {
			t.Fatalf("Normalize = %q, %v; want %q", printed, err, plain)
		}
	})
}

func drawMember(t *rapid.T) (plain, spelled string) {
	plain = drawAddress(t).String()
	name := oneOf(t, "node1", "Zürich", "O'Brien", "1inch", "eu-west-2a", "acme.example", "東京", "Jan")
	cells := rapid.Permutation([]string{oneOf(t, plain, strings.ToLower(plain)), name}).Draw(t, "order")
	for _, option := range []string{"from=", "until="} {
		if rapid.Bool().Draw(t, option) {
			date := drawDate(t)
			plain += " " + option + date.Format(time.RFC3339)
			cells = append(cells, option+spellDate(t, date))
		}
	}
	mark := oneOf(t, "", `"`, "'")
	return plain + " # " + name, mark + strings.Join(cells, mark+drawSeparator(t)+mark) + mark
}

// A word that might mean a date, a removal or another address must not be accepted as a name.
func TestSuspiciousWordIsRejectedAndQuoted(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		other := drawAddress(t).String()
		date := drawDate(t)
		word := oneOf(t,
			other[2:], "O"+other[1:], other+"0", other[:rapid.IntRange(2, 41).Draw(t, "length")], other[2:10],
			"until"[:rapid.IntRange(1, 5).Draw(t, "letters")], "till="+date.Format(time.DateOnly),
			date.Format(oneOf(t, time.RFC3339, time.DateOnly, "2.1.06", "02-Jan-06", "Jan2", "bis2006", "15:04")),
			fmt.Sprint(date.Unix()), "until=now", "until=+2h", "until=17:40Z", "until=0", "30d",
			"revoked", "(REMOVED)", "node1-old", "false", "0", "!", "❌",
		)
		text := address(1).String() + drawSeparator(t) + word
		_, err := roster.Parse(strings.NewReader(text), 1)
		if !strings.HasPrefix(fmt.Sprint(err), "line 1: "+strconv.Quote(word)) {
			t.Fatalf("Parse(%q) = %v, want an error about %q on line 1", text, err, word)
		}
	})
}

func TestParseListReadsPrintedSlices(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(rapid.Custom(drawAddress), 1, 5).Draw(t, "list")
		text := strings.ReplaceAll(fmt.Sprintf(oneOf(t, "%v", "%q"), want), " ", drawSeparator(t))
		if got, err := roster.ParseList(text); !reflect.DeepEqual(got, want) || !roster.IsList(text) {
			t.Fatalf("%s: ParseList = %v, %v and IsList = %t; want %v and true", text, got, err, roster.IsList(text), want)
		}
	})
}

// wantSameRoster checks that text parses to want, ignoring line numbers.
func wantSameRoster(t rapid.TB, text string, want *roster.Roster) {
	t.Helper()
	got, err := roster.Parse(strings.NewReader(text), 1)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	if describe(got) != describe(want) {
		t.Fatalf("%q:\n%swant:\n%s", text, describe(got), describe(want))
	}
}

func describe(r *roster.Roster) (text string) {
	for _, q := range r.QuorumLines() {
		text += fmt.Sprintln(q.Count, q.From)
	}
	for _, m := range r.MemberLines() {
		text += fmt.Sprintln(m.Address, m.From, m.Until, m.Comment)
	}
	return text
}

func oneOf(t *rapid.T, texts ...string) string { return rapid.SampledFrom(texts).Draw(t, "form") }

func drawSeparator(t *rapid.T) string { return oneOf(t, " ", ",", ", ", ";", "\t", " | ", "\u00a0") }

func drawAddress(t *rapid.T) signing.Address { return rapid.Make[[20]byte]().Draw(t, "address") }

func drawDate(t *rapid.T) time.Time {
	return day(1).Add(time.Minute * time.Duration(rapid.IntRange(0, 30_000_000).Draw(t, "minutes")))
}

func spellDate(t *rapid.T, date time.Time) string {
	return oneOf(t,
		date.Format(time.RFC3339), input.FormatTime(date), date.Format("2006-01-02 15:04"), date.String(),
		date.In(time.FixedZone("", 3600)).Format("2006-01-02 15:04 -07:00"),
		fmt.Sprint(date.Unix()), fmt.Sprint(date.UnixMilli()),
	)
}

func inUTF16(text string) string {
	encoded, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+text)))
	return string(encoded)
}

func gzipped(text string) string {
	var file strings.Builder
	w := gzip.NewWriter(&file)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return file.String()
}
