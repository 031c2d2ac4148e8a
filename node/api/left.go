// A former member gets no new prices, so it sends its clients back to their load balancer. It is not ready, it keeps
// no connection open, and it has no stream. It still serves every other request.

package api

import (
	"errors"
	"net/http"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
)

// leftCheckPeriod is how often the server checks whether its node has left.
const leftCheckPeriod = time.Second

var errLeft = errors.New("this node has left the network and gets no new prices; use a current member")

// departureOf returns why a former member is not ready, or nil. Only a node with its own key can leave.
func departureOf(n Checker) *health.Check {
	if member, ok := n.(interface{ Departure() *health.Check }); ok {
		return member.Departure()
	}
	return nil
}

func (s *Server) hasLeft() bool { return departureOf(s.node()) != nil }

// closeAfterLeaving disables keep-alive on a former member, because a load balancer may choose a node only once per
// connection.
func (s *Server) closeAfterLeaving(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.hasLeft() {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}
