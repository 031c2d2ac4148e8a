package input

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Lines reads lines of a limited size. A bufio.Scanner would rescan a long line after every read.
type Lines struct {
	// Text is the current line, without its line ending. It is empty before the first call to Next.
	Text string
	// Number is the number of the current line, starting at 1.
	Number int
	// Ignore, if set, selects lines to be treated as empty.
	Ignore func(line string) bool

	maxSize int
	source  *bufio.Reader
	limit   *io.LimitedReader // between source and the input
}

// NewLines reads text, which should come from global.Text. maxSize is the maximum size of a line in bytes.
func NewLines(text io.Reader, maxSize int) *Lines {
	limit := &io.LimitedReader{R: text}
	return &Lines{maxSize: maxSize, source: bufio.NewReader(limit), limit: limit}
}

// Next advances by one line, or returns io.EOF. Other errors include the line number.
func (l *Lines) Next() error {
	l.Number++
	l.limit.N = int64(l.maxSize) + 1
	line, err := l.source.ReadString('\n')
	switch {
	case len(line) > l.maxSize:
		return malformedf("line %d: longer than %s: put each row on its own line", l.Number, formatSize(l.maxSize))
	case errors.Is(err, io.EOF) && line == "":
		return io.EOF
	case err != nil && !errors.Is(err, io.EOF):
		return fmt.Errorf("read line %d: %w", l.Number, err)
	}
	l.Text = strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\x1a") // DOS ends a file with Ctrl-Z
	if l.Ignore != nil && l.Ignore(l.Text) {
		l.Text = ""
	}
	return nil
}

func formatSize(size int) string {
	if size >= 1<<20 {
		return fmt.Sprintf("%d MiB", size>>20)
	}
	return fmt.Sprintf("%d KiB", size>>10)
}
