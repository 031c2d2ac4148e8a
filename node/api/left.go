// A former member gets no new prices, so it sends its clients back to their load balancer. It is not ready, it keeps
// no connection open, and it has no stream. It still serves every other request.

package api

import (
	"errors"
	"net/http"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
)

// leftCheckPeriod is how often an open stream checks whether its node has left. A timer for the date would miss a
// roster file that arrives later.
const leftCheckPeriod = time.Second

var errLeft = errors.New("this node has left the network and gets no new prices; use a current member")

// keyHolder is a node with its own key, such as node.Node. A mirror has none, and so can't leave.
type keyHolder interface {
	Policy() consensus.Policy
	Address() signing.Address
}

// departure returns when n left the network, if it has. Unlike Node.Network, it is cheap enough for every request.
func departure(n Checker) (left time.Time, hasLeft bool) {
	member, ok := n.(keyHolder)
	if !ok {
		return time.Time{}, false
	}
	policy := member.Policy()
	round := policy.LeaveRound(member.Address(), time.Now())
	return round.Start(), round != 0
}

// isPastLastPrice reports whether n is a former member whose last certificates have had time to arrive. The members
// disconnect it then (rule 9.2).
func isPastLastPrice(n Node) bool {
	left, hasLeft := departure(n)
	return hasLeft && time.Since(left) >= n.Policy().ClockSkew
}

// leftProblem is why a former member is not ready. Only /readyz reports it, because a failing check would also raise
// alerts, and the operator has an hour to stop the node.
func leftProblem(left time.Time) health.Check {
	return health.Check{
		Name:    "membership",
		State:   health.Failing,
		Detail:  "this node left the network at " + global.RFC3339(left),
		Meaning: "It gets no new prices.",
		Remedy:  "Send clients to a current member. Stop this node two minutes after it left, and delete its key.",
		Since:   consensus.Time{Time: left},
	}
}

// closeAfterLeaving disables keep-alive on a former member, because a load balancer may choose a node only once per
// connection.
func (s *Server) closeAfterLeaving(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, hasLeft := departure(s.node()); hasLeft {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}
