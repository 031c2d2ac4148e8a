package global

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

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
