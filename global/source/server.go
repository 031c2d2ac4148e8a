package source

// server is what responds to the requests for the exchanges. Its methods are the only ways in which a fetch treats a
// mock or proxy differently. Tests with GP_PRICEURL miss each difference, so cover it in test/direct.
type server int

const (
	realExchange server = iota
	replayServer        // a Replay at Config.URL
	mockOrProxy         // anything else at Config.URL, including a Replay until its first response in a fetch
)

func (f *fetch) server() server {
	switch {
	case f.URL == "":
		return realExchange
	case f.recorded.Load():
		return replayServer
	}
	return mockOrProxy
}

// isPaced reports whether the exchange's rate limit applies to a queue. A proxy has that limit, but a mock has none,
// and may serve more pairs in shorter rounds than the limit allows. So a server that could be either is paced only if
// that costs no pair its price, or if it has returned a rate-limit error.
func (s server) isPaced(q *queue) bool {
	if s == mockOrProxy {
		return q.fits || q.isLimited()
	}
	return s == realExchange
}

// knowsSelection reports whether a bulk call may select its pairs. A mock knows the call only by its exact URL.
func (s server) knowsSelection() bool { return s == realExchange }

// mayLackBulkCall reports whether the server may know only single-pair requests, as a simple mock does. An
// exchange that fails a bulk call would fail those too, and they would use up its rate limit.
func (s server) mayLackBulkCall() bool { return s == mockOrProxy }
