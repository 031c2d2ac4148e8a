// A former member gets no new prices, so it sends its clients back to their load balancer. It is not ready, it keeps
// no connection open, and it has no stream. It still serves every other request.

package api

import (
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// leftCheckPeriod is how often the server checks whether its node has left.
const leftCheckPeriod = time.Second

var errLeft = errors.New("this node has left the network and gets no new prices; use a current member")

// keyHolder is a node with its own key, such as node.Node. A mirror has none, and so can't leave.
type keyHolder interface {
	Node
	Address() signing.Address
}

// departure finds out whether a node has left the network: the roster no longer lists it, and the members have
// disconnected it (rule 9.2). Until they do, it gets their prices, and with GP_ALLOWEDPEERS they never do.
//
// The zero value is ready, and safe for concurrent use.
type departure struct {
	mu          sync.Mutex // guards the fields below, which cache Node.Network, because every request needs it
	checked     time.Time
	isConnected bool
}

// of returns the end of n's membership, if n has left.
func (d *departure) of(n Checker) (left time.Time, hasLeft bool) {
	node, ok := n.(keyHolder)
	if !ok {
		return time.Time{}, false
	}
	policy := node.Policy()
	round := policy.LeaveRound(node.Address(), time.Now())
	return round.Start(), round != 0 && !d.reachesMember(node)
}

func (d *departure) reachesMember(n Node) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.checked) >= leftCheckPeriod {
		d.checked = time.Now()
		d.isConnected = slices.ContainsFunc(n.Network().Members, func(m members.Member) bool { return m.Connected })
	}
	return d.isConnected
}

func (s *Server) hasLeft() bool {
	_, hasLeft := s.departure.of(s.node())
	return hasLeft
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
		if s.hasLeft() {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}
