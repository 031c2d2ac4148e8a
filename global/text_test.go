package global_test

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"unicode/utf16"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global"
)

func readText(file io.Reader) (string, error) {
	text, err := global.Text(file)
	if err != nil {
		return "", err
	}
	all, err := io.ReadAll(text)
	return string(all), err
}

func gzipped(text string) string {
	var file bytes.Buffer
	w := gzip.NewWriter(&file)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return file.String()
}

func inUTF16(text string, order binary.ByteOrder) string {
	file, _ := binary.Append(nil, order, utf16.Encode([]rune(text)))
	return string(file)
}

func TestTextNormalizesLineEndsAndByteOrderMarks(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"":                            "",
		"a":                           "a",
		"\xef\xbb":                    "\xef\xbb",
		"# Z\xfcrich":                 "# Z\xfcrich",
		"PAR1 0x12":                   "PAR1 0x12",
		"a\rb\r\nc\r\r\nd\n\re\r\r":   "a\nb\nc\nd\n\ne\n\n",
		gzipped("a\n") + gzipped("b"): "a\nb",
		"\ufeffa":                     "a",
		"\xff\xfea\x00":               "a",
	} {
		if got, err := readText(strings.NewReader(file)); err != nil || got != want {
			t.Errorf("%q: got %q (error: %v), want %q", file, got, err, want)
		}
	}
}

func TestTextDecodesEverySupportedEncoding(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.StringMatching(`[a-z#]{2}[a-c,\t\n\nü€😀]*`).Draw(t, "text")
		want = strings.Repeat(want, rapid.IntRange(1, 1000).Draw(t, "copies"))
		lineEnd := rapid.SampledFrom([]string{"\n", "\r", "\r\n", "\r\r\n"}).Draw(t, "line end")
		file := rapid.SampledFrom([]string{"", "\ufeff"}).Draw(t, "mark")
		file += strings.ReplaceAll(want, "\n", lineEnd)
		if rapid.Bool().Draw(t, "UTF-16") {
			orders := []binary.ByteOrder{binary.LittleEndian, binary.BigEndian}
			file = inUTF16("\ufeff"+strings.TrimPrefix(file, "\ufeff"), rapid.SampledFrom(orders).Draw(t, "order"))
		}
		if rapid.Bool().Draw(t, "gzip") {
			file = gzipped(file)
		}
		for _, r := range []io.Reader{strings.NewReader(file), iotest.OneByteReader(strings.NewReader(file))} {
			if got, err := readText(r); err != nil || got != want {
				t.Fatalf("got %.200q (error: %v), want %.200q", got, err, want)
			}
		}
	})
}

func TestTextRejectsBinaryFormatsWithAHint(t *testing.T) {
	t.Parallel()
	tar := "a" + strings.Repeat("\x00", 256) + "ustar"
	for file, want := range map[string]string{
		"PK\x03\x04\x14\x00":            "xlsx",
		"\xd0\xcf\x11\xe0\xa1":          "xls",
		"PAR1\x15\x04":                  "extract or export",
		"SQLite format 3\x00":           "extract or export",
		"\x28\xb5\x2f\xfd\x04":          "extract or export",
		"\xfd7zXZ\x00":                  "extract or export",
		"BZh91AY&SY\x00":                "extract or export",
		"\xff\xfe\x00\x00a\x00\x00\x00": "in UTF-8",
		"a\x00b\x00":                    "UTF-16 with a byte order mark",
		"\x7fELF\x02":                   "binary",
		"\x00\x00\x00\x00":              "binary",
		gzipped(tar):                    "extract or export",
		gzipped(gzipped("a")):           "twice",
		gzipped("a\nb\n")[:5]:           "truncated",
		gzipped("a\nb\nc\nd\n")[:20]:    "truncated",
	} {
		_, err := readText(strings.NewReader(file))
		if !errors.Is(err, global.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", file, err, want)
		}
	}
}

func TestTextRejectsNestedEncodings(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"\ufeff\xfe\xffab":                            "encoded twice",
		"\ufeff\ufeff\xff\xfeab":                      "encoded twice",
		"\ufeffa\x00b\x00":                            "binary",
		inUTF16("\ufeffa\x00b\x00", binary.BigEndian): "binary",
		"\xff\xfe\xff\xfea\x00":                       "encoded twice",
		strings.Repeat("\ufeff", 1000):                "encoded twice",
		"\ufeff" + gzipped("a"):                       "gzip",
	} {
		got, err := readText(strings.NewReader(file))
		if !errors.Is(err, global.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %.40q and error %v, want an error with %q", file, got, err, want)
		}
	}
}

// Commands decode a roster a different number of times, and must all get the same text.
func TestTextIsIdempotent(t *testing.T) {
	t.Parallel()
	pieces := []string{"a", "#", "\n", "\r", "\x00", "\x01", "ü", "\ufeff", "\xff\xfe", "\xfe\xff", "%PDF-"}
	layers := []func(string) string{
		gzipped,
		func(text string) string { return "\ufeff" + text },
		func(text string) string { return inUTF16(text, binary.LittleEndian) },
		func(text string) string { return inUTF16(text, binary.BigEndian) },
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		file := ""
		for range random.IntN(6) {
			file += pieces[random.IntN(len(pieces))]
		}
		for range random.IntN(4) {
			file = layers[random.IntN(len(layers))](file)
		}
		once, err := readText(strings.NewReader(file))
		if err != nil {
			continue
		}
		if twice, err := readText(strings.NewReader(once)); err != nil || twice != once {
			t.Fatalf("%q decoded twice: got %q and error %v, want %q", file, twice, err, once)
		}
	}
}

// A bufio.Reader reports an error only once, so a careless Peek loses it.
func TestTextKeepsReadErrors(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"a", "abc", "a\n", "a\r", "a\r\r"} {
		_, err := readText(iotest.TimeoutReader(strings.NewReader(file)))
		if !errors.Is(err, iotest.ErrTimeout) {
			t.Errorf("%q: got %v, want %v", file, err, iotest.ErrTimeout)
		}
	}
}

func TestTextDoesNotWaitForTheSecondLine(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"ab\n", "ab\r", "a\r\n", "\xff\xfea\x00\n\x00"} {
		synctest.Test(t, func(t *testing.T) { // fails on a deadlock
			r, w := io.Pipe()
			go func() { _, _ = io.WriteString(w, line) }()
			text, err := global.Text(r)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := text.ReadString('\n'); err != nil {
				t.Errorf("%q: got %v, want the first line", line, err)
			}
		})
	}
}

func BenchmarkInputText(b *testing.B) {
	const line = "2025-11-04T23:11:00Z,3270.54\r\n"
	run := func(name string, lines int) {
		file := gzipped(inUTF16("\ufeff"+strings.Repeat(line, lines), binary.LittleEndian))
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				text, err := global.Text(strings.NewReader(file))
				if err != nil {
					b.Fatal(err)
				}
				if _, err := io.Copy(io.Discard, text); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("usual", 10_000)
	run("tenfold", 100_000)
}
