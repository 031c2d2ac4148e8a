package global

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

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
