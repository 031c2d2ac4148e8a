package evmrpc

import (
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/gossip-price/gossip-price/global/transport"
)

// maxHold caps the wait that a server can request, so that one wrong header can't freeze a price for long.
const maxHold = time.Minute

// holds tracks the waits that a server has requested with Retry-After. Each applies to one method, as quotas often do.
type holds struct {
	mu    sync.Mutex
	until map[string]time.Time // by method
}

// note starts a hold if a response asks for one.
func (h *holds) note(method string, response *http.Response) {
	wait := min(transport.RetryAfter(response.Header, time.Now()), maxHold)
	if wait > 0 && response.StatusCode >= http.StatusBadRequest {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.until[method] = time.Now().Add(wait)
	}
}

// check returns an error of the kind RateLimited during a hold.
func (h *holds) check(method string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	until := h.until[method]
	if !time.Now().Before(until) {
		return nil
	}
	status := fmt.Sprintf("a rate limit with Retry-After, so %s waits until %s", method, until.UTC().Format(time.RFC3339))
	return rpc.HTTPError{StatusCode: http.StatusTooManyRequests, Status: status}
}
