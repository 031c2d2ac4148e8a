package source

import (
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
)

const (
	// nodesPerAddress is how many nodes can share an IP address without exceeding an exchange's rate limit.
	nodesPerAddress = 4
	// maxRetryAfter caps the wait that a source can request with Retry-After.
	maxRetryAfter = 24 * time.Hour
	// maxOutageWait caps it for a source that is down, and not rejecting this node. Such a wait is only a guess, and
	// an earlier request risks no ban.
	maxOutageWait = 5 * time.Minute
)

// Limit is an exchange's rate limit per IP address. The zero value means no limit.
type Limit struct {
	Requests int
	Per      time.Duration
}

// Gap returns the minimum interval between a node's requests, assuming that four nodes share an IP address.
func (l Limit) Gap() time.Duration {
	if l.Requests == 0 {
		return 0
	}
	return l.Per * nodesPerAddress / time.Duration(l.Requests)
}

// backoff is how a source has told the node to slow down.
type backoff struct {
	retryAt       time.Time // the source gets no request before then
	reason        error     // why it doesn't
	rejectedSince time.Time // since when it has rejected every request; zero if it hasn't
	limitedUntil  time.Time // after a rate-limit error, even a server at Config.URL is paced until then
}

func (b *backoff) isLimited() bool { return time.Now().Before(b.limitedUntil) }

// pause leaves a source alone for some time after an error.
func (m *Market) pause(s *source, wait time.Duration, err error, why string) {
	if until := time.Now().Add(wait); wait > 0 && until.After(s.retryAt) {
		s.retryAt = until
		s.reason = fmt.Errorf("%w; waiting until %s %s", err, input.FormatTime(m.Now().Add(wait)), why)
	}
}

// obey pauses a source for as long as an error asks for.
func (m *Market) obey(s *source, err *requestError) {
	wait := err.retryAfter
	if !err.isRejection() {
		wait = min(wait, maxOutageWait)
	}
	m.pause(s, wait, err, "because of its Retry-After")
	if err.rateLimited {
		s.limitedUntil = time.Now().Add(time.Hour)
		m.pause(s, s.Limit.Gap(), err, "to stay within its rate limit")
	}
}

// backOff pauses a source that rejected a request and served none. The pause equals the time since the first
// rejection, so it doubles, but it ends just before the next round. A source that keeps rejecting requests is
// therefore queried once per round, like a healthy one.
func (m *Market) backOff(s *source, rejection error) {
	if s.rejectedSince.IsZero() {
		s.rejectedSince = time.Now()
	}
	if m.Interval > 0 {
		untilNextRound := floor(m.Now(), m.Interval).Add(m.Interval).Sub(m.Now())
		m.pause(s, min(time.Since(s.rejectedSince), untilNextRound-time.Second), rejection, "because of repeated rejections")
	}
}

var rateLimitText = regexp.MustCompile(`(?i)too many requests|rate limit|too frequent`)

// isRateLimited reports whether a response without prices is a rate-limit error. Kraken and some APIs send those
// with status 200.
func isRateLimited(status int, body []byte) bool {
	return status == http.StatusTooManyRequests || rateLimitText.Match(body)
}
