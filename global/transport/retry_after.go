package transport

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

// RetryAfter returns the wait that a response requests with its Retry-After header, or 0. A date is measured from the
// response's Date header if there is one, because the two clocks may differ.
func RetryAfter(header http.Header, now time.Time) time.Duration {
	text := strings.TrimSpace(header.Get("Retry-After"))
	until, err := http.ParseTime(text)
	if err != nil {
		return Seconds(text)
	}
	if date, err := http.ParseTime(header.Get("Date")); err == nil {
		now = date
	}
	return max(until.Sub(now), 0)
}

// Seconds parses a header's number of seconds. It returns 0 for any other text.
func Seconds(text string) time.Duration {
	seconds, _ := strconv.ParseUint(text, 10, 32) // the maximum value on overflow
	return time.Duration(seconds) * time.Second
}
