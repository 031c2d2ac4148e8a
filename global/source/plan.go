package source

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// unknownTime is how long a node remembers that a source lacks a pair, or the call for all pairs.
	unknownTime = time.Hour
	// fewRequests bounds the requests for single pairs to a source that has a call for all pairs.
	fewRequests = 4
	// maxRequests bounds the requests to one source in a fetch, not counting retries. Other pairs wait.
	maxRequests = 8
)

// request asks one source for some pairs.
type request struct {
	call  Call
	path  string
	pairs []price.Pair
	// optional marks a call for all pairs that a stand-in need not know, because it has only a few pairs.
	optional bool
}

// plan returns the requests for pairs, and for each pair the error that stands until an answer replaces it.
func (m *Market) plan(s *source, pairs []price.Pair) ([]request, answersByPair) {
	now := time.Now()
	unanswered := errLate
	switch {
	case now.Before(s.retryAt):
		until := input.FormatTime(m.Now().Add(s.retryAt.Sub(now)))
		unanswered = fmt.Errorf("%w; by its Retry-After it is asked again at %s", s.lastErr, until)
	case now.Before(s.restUntil):
		unanswered = fmt.Errorf("%w; it is asked again in some minutes", s.lastErr)
	}
	answers := make(answersByPair, len(pairs))
	var traded []price.Pair
	for _, pair := range pairs {
		if !s.trades(pair) || now.Before(s.unknownUntil[pair]) {
			answers[pair] = price.SourcePrice{Source: s.Name, Err: price.ErrNoSuchPair}
			continue
		}
		answers[pair] = price.SourcePrice{Source: s.Name, Err: unanswered}
		traded = append(traded, pair)
	}

	requests := m.chooseCall(s, traded)
	sent := min(len(requests), maxRequests)
	answers.setError(s, requests[sent:], price.ErrNotAsked)
	return requests[:sent], answers
}

// setError makes err the answer for the pairs of requests.
func (a answersByPair) setError(s *source, requests []request, err error) {
	for _, r := range requests {
		for _, pair := range r.pairs {
			a[pair] = price.SourcePrice{Source: s.Name, Err: err}
		}
	}
}

// chooseCall returns one request for all pairs if the source has such a call, or else one for each pair.
func (m *Market) chooseCall(s *source, pairs []price.Pair) []request {
	singles := s.groupByPath(s.One, pairs)
	if len(singles) <= 1 || s.All.Get == "" {
		return singles
	}
	all := s.groupByPath(s.All, pairs)
	if len(singles) > fewRequests {
		return all
	}
	isRounded := strings.Contains(s.All.Answer, "{INVERSE}")
	if isRounded || s.lacksCallForAll() {
		return singles
	}
	all[0].optional = m.URL != ""
	return all
}

func (s *source) lacksCallForAll() bool { return time.Now().Before(s.singlesUntil) }

// groupByPath returns the requests of a call for pairs. Pairs with the same path share a request.
func (s *source) groupByPath(call Call, pairs []price.Pair) []request {
	var requests []request
	positions := map[string]int{} // in requests, by path
	for _, pair := range pairs {
		path := s.fill(call.Get, pair)
		if i, shared := positions[path]; shared {
			requests[i].pairs = append(requests[i].pairs, pair)
			continue
		}
		positions[path] = len(requests)
		requests = append(requests, request{call: call, path: path, pairs: []price.Pair{pair}})
	}
	return requests
}

// fallBack returns single requests for the pairs that an optional request did not bring. It returns none if
// the failure does not come from the call. The caller holds fetch.mu.
func (s *source) fallBack(r request, answers []price.SourcePrice, err *requestError) []request {
	if err != nil && (s.knowsCallForAll || err.rateLimited || err.retryAfter > 0) {
		return nil
	}
	var lacking []price.Pair
	for i, pair := range r.pairs {
		if err != nil || errors.Is(answers[i].Err, price.ErrNoSuchPair) {
			lacking = append(lacking, pair)
		}
	}
	if len(lacking) == len(r.pairs) {
		s.singlesUntil = time.Now().Add(unknownTime)
	} else {
		s.knowsCallForAll = true
	}
	return s.groupByPath(s.One, lacking)
}
