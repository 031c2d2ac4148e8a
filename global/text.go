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
	maxHead       = 512 // bytes of the first line that decide what a file is
	gzipMagic     = "\x1f\x8b"
	byteOrderMark = "\ufeff"
)

// Text returns a reader of a text as people save it. It unpacks gzip, converts UTF-16 to UTF-8, drops a byte
// order mark, and turns CRLF, CRCRLF and CR into LF. The error for a binary file wraps ErrMalformed, names
// the format, and says what to do.
//
// Text waits for the first line at most, so it works on a pipe. The caller bounds what it reads: a small gzip
// file can hold a huge text.
func Text(r io.Reader) (*bufio.Reader, error) {
	text, err := unpack(bufio.NewReader(r))
	if err != nil {
		return nil, err
	}
	head, err := peekLine(text, maxHead)
	if err != nil {
		return nil, err
	}
	order, isUTF16 := utf16Order(head)
	switch {
	case isUTF16:
		text = bufio.NewReader(unicode.UTF16(order, unicode.UseBOM).NewDecoder().Reader(text))
	case bytes.HasPrefix(head, []byte(byteOrderMark)):
		_, _ = text.Discard(len(byteOrderMark)) // buffered
	default:
		if err := refuseBinary(head); err != nil {
			return nil, err
		}
	}
	return bufio.NewReader(&lineEndReader{text: text}), nil
}

// ReadText returns all that Text reads, if that is at most so many bytes. The error for a longer text does
// not wrap ErrMalformed.
func ReadText(r io.Reader, most int) (string, error) {
	decoded, err := Text(r)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(decoded, int64(most)+1))
	if len(text) > most {
		return "", fmt.Errorf("want a text of at most %d KiB", most>>10)
	}
	return string(text), err
}

// peekLine returns the start of the first line without consuming it.
func peekLine(text *bufio.Reader, most int) ([]byte, error) {
	for size := 1; ; size++ {
		head, err := text.Peek(size)
		if errors.Is(err, io.EOF) {
			return head, nil
		}
		if err != nil || size == most || head[size-1] == '\n' || head[size-1] == '\r' {
			return head, err
		}
	}
}

// unpack returns the content of a gzip file, and any other file as it is.
func unpack(file *bufio.Reader) (*bufio.Reader, error) {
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

// gzipReader explains the errors of a gzip.Reader.
type gzipReader struct{ content *gzip.Reader }

func (r gzipReader) Read(p []byte) (int, error) {
	n, err := r.content.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	return n, gzipError(err)
}

func gzipError(cause error) error {
	return fmt.Errorf("%w: the gzip file is cut off or damaged: %w", ErrMalformed, cause)
}

// utf16Order recognises UTF-16 by its byte order mark, or by the zero bytes of two Latin characters.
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

// lineEndReader turns CR, CRLF and CRCRLF into LF. Windows programs write CRCRLF when they convert twice.
// A line ends at its CR, so the reader of a pipe does not wait for the next byte.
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

// utf32Mark begins like the byte order mark of UTF-16.
const utf32Mark = "\xff\xfe\x00\x00"

// binaryFormat is a kind of file that people may pass in place of a text.
type binaryFormat struct {
	offset int
	magic  string
	advice string // follows "it is"
}

var binaryFormats = []binaryFormat{
	{0, "PK\x03\x04", "a zip archive or a spreadsheet (xlsx, ods): unzip it, or save the sheet as CSV"},
	{0, "\xd0\xcf\x11\xe0", "an Excel file (xls): save the sheet as CSV"},
	{0, "PAR1\x15", "a Parquet file: export it as CSV"},
	{0, "ARROW1\x00", "an Arrow file: export it as CSV"},
	{0, "SQLite format 3\x00", "an SQLite database: export its rows with sqlite3 -csv -header"},
	{8, "DUCK@\x00", "a DuckDB database: export its rows with duckdb -csv"},
	{0, "PGDMP\x01", "a dump of Postgres: restore it, and export its rows with psql --csv"},
	{0, "\x28\xb5\x2f\xfd", "packed with zstd: unpack it with zstd -d"},
	{0, "\xfd7zXZ\x00", "packed with xz: unpack it with xz -d"},
	{4, "1AY&SY", "packed with bzip2: unpack it with bzip2 -d"},
	{0, gzipMagic, "packed with gzip twice: unpack it with gzip -d"},
	{0, "7z\xbc\xaf", "a 7z archive: unpack it with 7z x"},
	{256, "\x00ustar", "a tar archive: unpack it with tar -xf"},
	{0, "%PDF-", "a PDF document: want plain text"},
	{0, `{\rtf`, "an RTF document: save it as plain text"},
	{0, "\x89PNG", "a PNG image: want plain text"},
	{0, utf32Mark, "UTF-32: save it as UTF-8"},
	{0, "\x00\x00\xfe\xff", "UTF-32: save it as UTF-8"},
}

// refuseBinary returns an error unless a file begins like a text.
func refuseBinary(head []byte) error {
	for _, format := range binaryFormats {
		if len(head) > format.offset && bytes.HasPrefix(head[format.offset:], []byte(format.magic)) {
			return fmt.Errorf("%w: it is %s", ErrMalformed, format.advice)
		}
	}
	if slices.ContainsFunc(head, func(c byte) bool { return c < '\a' }) {
		return fmt.Errorf("%w: it is a binary file: want plain text in UTF-8 or UTF-16", ErrMalformed)
	}
	return nil
}
