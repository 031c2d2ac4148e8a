package global

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/text/encoding/unicode"
)

const (
	maxHead       = 512 // bytes of the first line used to detect the file type
	gzipMagic     = "\x1f\x8b"
	byteOrderMark = "\ufeff"
)

// Text returns a reader that normalizes a text file. It decompresses gzip, converts UTF-16 to UTF-8, drops
// leading byte order marks, and converts CRLF, CRCRLF and CR to LF. For a binary file, the error wraps
// ErrMalformed, names the format and explains how to convert it.
//
// Text is idempotent: it rejects a file whose decoded text it would decode again. Otherwise a roster could list
// different members for commands that decode it a different number of times.
//
// Text blocks only until the first line is available, so it works on a pipe. The caller must limit how much
// it reads, because a small gzip file can expand to a huge size.
func Text(r io.Reader) (*bufio.Reader, error) {
	text, err := decompress(bufio.NewReader(r))
	if err != nil {
		return nil, err
	}
	head, err := peekLine(text, maxHead)
	if err != nil {
		return nil, err
	}
	if order, isUTF16 := utf16Order(head); isUTF16 {
		text = bufio.NewReader(unicode.UTF16(order, unicode.UseBOM).NewDecoder().Reader(text))
	}
	if head, err = skipByteOrderMarks(text); err != nil {
		return nil, err
	}
	if _, isUTF16 := utf16Order(head); isUTF16 || bytes.HasPrefix(head, []byte(byteOrderMark)) {
		return nil, fmt.Errorf("%w: file is encoded twice: save it as plain UTF-8", ErrMalformed)
	}
	if err := rejectBinary(head); err != nil {
		return nil, err
	}
	return bufio.NewReader(&lineEndReader{text: text}), nil
}

// ReadText reads all of r through Text. It fails if the text is longer than limit bytes, and that error does
// not wrap ErrMalformed.
func ReadText(r io.Reader, limit int) (string, error) {
	decoded, err := Text(r)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(decoded, int64(limit)+1))
	if len(text) > limit {
		return "", fmt.Errorf("file too large: want at most %d KiB of text", limit>>10)
	}
	return string(text), err
}

// peekLine returns the start of the first line without consuming it.
func peekLine(text *bufio.Reader, limit int) ([]byte, error) {
	for size := 1; ; size++ {
		head, err := text.Peek(size)
		if errors.Is(err, io.EOF) {
			return head, nil
		}
		if err != nil || size == limit || head[size-1] == '\n' || head[size-1] == '\r' {
			return head, err
		}
	}
}

// skipByteOrderMarks drops up to maxHead bytes of UTF-8 byte order marks, and peeks at the line that follows.
func skipByteOrderMarks(text *bufio.Reader) ([]byte, error) {
	head, err := peekLine(text, maxHead)
	if err != nil {
		return nil, err
	}
	_, _ = text.Discard(len(head) - len(bytes.TrimLeft(head, byteOrderMark))) // buffered
	return peekLine(text, maxHead)
}

// decompress returns a reader of the decompressed content if file is gzip, and file itself otherwise.
func decompress(file *bufio.Reader) (*bufio.Reader, error) {
	head, err := peekLine(file, len(gzipMagic))
	if err != nil || string(head) != gzipMagic {
		return file, err
	}
	content, err := gzip.NewReader(file)
	if err != nil {
		return nil, gzipError(err)
	}
	return bufio.NewReader(gzipReader{content}), nil
}

// gzipReader adds context to the errors of a gzip.Reader.
type gzipReader struct{ content *gzip.Reader }

func (r gzipReader) Read(p []byte) (int, error) {
	n, err := r.content.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	return n, gzipError(err)
}

func gzipError(cause error) error {
	return fmt.Errorf("%w: truncated or corrupt gzip file: %w", ErrMalformed, cause)
}

// utf16Order detects UTF-16 from its byte order mark, or from the zero bytes in two leading Latin characters.
func utf16Order(head []byte) (order unicode.Endianness, isUTF16 bool) {
	switch {
	case bytes.HasPrefix(head, []byte(utf32Mark)):
		return order, false
	case bytes.HasPrefix(head, []byte("\xff\xfe")):
		return unicode.LittleEndian, true
	case bytes.HasPrefix(head, []byte("\xfe\xff")):
		return unicode.BigEndian, true
	case len(head) < len("a\x00b\x00"):
		return order, false
	case head[0] == 0:
		return unicode.BigEndian, head[1] >= ' ' && head[2] == 0 && head[3] >= '\t'
	default:
		return unicode.LittleEndian, head[1] == 0 && head[2] >= '\t' && head[3] == 0
	}
}

// lineEndReader converts CR, CRLF and CRCRLF to LF. Windows programs produce CRCRLF when they convert line
// endings twice. A line is complete at its CR, so that reading from a pipe does not block on the next byte.
type lineEndReader struct {
	text    *bufio.Reader
	afterCR bool
}

func (r *lineEndReader) Read(p []byte) (int, error) {
	if r.afterCR {
		r.afterCR = false
		if err := r.skipRestOfLineEnd(); err != nil {
			return 0, err
		}
	}
	if _, err := r.text.Peek(1); err != nil {
		return 0, err
	}
	chunk, _ := r.text.Peek(min(len(p), r.text.Buffered())) // buffered
	line, _, hasCR := bytes.Cut(chunk, []byte{'\r'})
	n := copy(p, line)
	if hasCR {
		r.afterCR = true
		p[n] = '\n'
		n++
	}
	return r.text.Discard(n)
}

// skipRestOfLineEnd drops the LF or CRLF that follows a CR.
func (r *lineEndReader) skipRestOfLineEnd() error {
	rest, err := r.text.Peek(1)
	if string(rest) == "\r" {
		rest, err = r.text.Peek(len("\r\n"))
		if errors.Is(err, io.EOF) {
			return nil // the CR ends an empty last line
		}
	}
	if bytes.HasSuffix(rest, []byte{'\n'}) {
		_, err = r.text.Discard(len(rest))
	}
	return err
}

// utf32Mark is the UTF-32LE byte order mark, which starts with the UTF-16LE one.
const utf32Mark = "\xff\xfe\x00\x00"

// binaryFormat is a file type that users may pass by mistake instead of a text file.
type binaryFormat struct {
	offset int
	magic  string
	advice string // completes the sentence "file is ..."
}

var binaryFormats = []binaryFormat{
	{0, "PK\x03\x04", "a zip archive or a spreadsheet (xlsx, ods): unzip it, or save the sheet as CSV"},
	{0, "\xd0\xcf\x11\xe0", "an Excel file (xls): save the sheet as CSV"},
	{0, "PAR1\x15", "a Parquet file: export it as CSV"},
	{0, "ARROW1\x00", "an Arrow file: export it as CSV"},
	{0, "SQLite format 3\x00", "a SQLite database: export its rows with sqlite3 -csv -header"},
	{8, "DUCK@\x00", "a DuckDB database: export its rows with duckdb -csv"},
	{0, "PGDMP\x01", "a Postgres dump: restore it and export its rows with psql --csv"},
	{0, "\x28\xb5\x2f\xfd", "compressed with zstd: decompress it with zstd -d"},
	{0, "\xfd7zXZ\x00", "compressed with xz: decompress it with xz -d"},
	{4, "1AY&SY", "compressed with bzip2: decompress it with bzip2 -d"},
	{0, gzipMagic, "compressed with gzip twice: decompress it with gzip -d"},
	{0, "7z\xbc\xaf", "a 7z archive: extract it with 7z x"},
	{256, "\x00ustar", "a tar archive: extract it with tar -xf"},
	{0, "%PDF-", "a PDF document: want plain text"},
	{0, `{\rtf`, "an RTF document: save it as plain text"},
	{0, "\x89PNG", "a PNG image: want plain text"},
	{0, utf32Mark, "UTF-32: save it as UTF-8"},
	{0, "\x00\x00\xfe\xff", "UTF-32: save it as UTF-8"},
}

// rejectBinary returns an error if head does not look like the start of a text file.
func rejectBinary(head []byte) error {
	for _, format := range binaryFormats {
		if len(head) > format.offset && bytes.HasPrefix(head[format.offset:], []byte(format.magic)) {
			return fmt.Errorf("%w: file is %s", ErrMalformed, format.advice)
		}
	}
	if slices.ContainsFunc(head, func(c byte) bool { return c < '\a' }) {
		return fmt.Errorf("%w: file is binary: want plain text in UTF-8 or UTF-16", ErrMalformed)
	}
	return nil
}
