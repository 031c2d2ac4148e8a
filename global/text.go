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
	"golang.org/x/text/transform"
)

const (
	maxHead   = 512 // bytes of the first line that are checked for binary content
	gzipMagic = "\x1f\x8b"
)

// Text returns a reader that normalizes a text file. It decompresses gzip, decodes UTF-8 or UTF-16 as the byte
// order mark says, and converts CRLF, CRCRLF and CR to LF. Without a mark, the file is UTF-8. For a binary file,
// the error wraps ErrMalformed and explains how to convert it.
//
// Text is idempotent: it rejects a file whose decoded text it would decode again. Otherwise a roster could list
// different members for commands that decode it a different number of times.
//
// Text blocks only until the first line is available, so it works on a pipe. The caller must limit how much
// it reads, because a small gzip file can expand to a huge size.
func Text(r io.Reader) (*bufio.Reader, error) {
	content, err := decompress(bufio.NewReader(r))
	if err != nil {
		return nil, err
	}
	text := bufio.NewReader(transform.NewReader(content, unicode.BOMOverride(transform.Nop)))
	head, err := peekLine(text, maxHead)
	if err != nil {
		return nil, err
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

// decompress returns a reader of the decompressed content if file is gzip, and file itself otherwise.
func decompress(file *bufio.Reader) (io.Reader, error) {
	head, err := peekLine(file, len(gzipMagic))
	if err != nil || string(head) != gzipMagic {
		return file, err
	}
	content, err := gzip.NewReader(file)
	if err != nil {
		return nil, gzipError(err)
	}
	return gzipReader{content}, nil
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

// notText maps the start of a decoded file to the rest of the sentence "file is ...".
var notText = map[string]string{
	"PK\x03\x04":       "a zip archive or a spreadsheet (xlsx, ods): unzip it, or save the sheet as CSV",
	"\xd0\xcf\x11\xe0": "an Excel file (xls): save the sheet as CSV",
	"%PDF-":            "a PDF document: want plain text",
	`{\rtf`:            "an RTF document: save it as plain text",
	gzipMagic:          "compressed with gzip twice: decompress it with gzip -d",
	"\ufeff":           encodedTwice,
	"\xff\xfe":         encodedTwice,
	"\xfe\xff":         encodedTwice,
}

const encodedTwice = "encoded twice: save it as plain UTF-8"

// rejectBinary returns an error if head does not look like the start of a text file.
func rejectBinary(head []byte) error {
	for magic, advice := range notText {
		if bytes.HasPrefix(head, []byte(magic)) {
			return fmt.Errorf("%w: file is %s", ErrMalformed, advice)
		}
	}
	if slices.ContainsFunc(head, func(c byte) bool { return c < '\a' }) {
		return fmt.Errorf("%w: file is binary: extract or export it as plain text, "+
			"in UTF-8 or in UTF-16 with a byte order mark", ErrMalformed)
	}
	return nil
}
