package nodehttp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Event is a Server-Sent Event (HTML standard, section 9.2). A keepalive has only an ID.
type Event struct{ ID, Kind, Data string }

// EventReader reads the events of a stream.
type EventReader struct{ lines *bufio.Scanner }

// NewEventReader returns a reader for the body of a response from OpenStream.
func NewEventReader(body io.Reader) EventReader {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, MaxMessage)
	return EventReader{lines}
}

// Next returns the next complete event, or io.EOF once the connection has closed or broken.
func (r EventReader) Next() (Event, error) {
	var e Event
	size := 0
	for size <= MaxMessage && r.lines.Scan() {
		line := r.lines.Text()
		if line == "" {
			return e, nil
		}
		size += len(line)
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch name {
		case "id":
			e.ID = value
		case "event":
			e.Kind = value
		case "data":
			e.Data += value + "\n"
		}
	}
	if size > MaxMessage || errors.Is(r.lines.Err(), bufio.ErrTooLong) {
		return Event{}, fmt.Errorf("%w: an event is longer than %d KiB; check the URL", ErrMalformed, MaxMessage>>10)
	}
	return Event{}, io.EOF
}
