package node

import (
	"context"

	"github.com/gossip-price/gossip-price/global"
)

// A change at a named round needs no work, because each part asks Policy.In. Only a new roster file needs the
// steps below.

// watchRoster calls changed after each new content of the file, until ctx ends.
func (i *identity) watchRoster(ctx context.Context, changed func()) {
	if i.rosterFile != nil {
		i.rosterFile.Watch(ctx, i.now, i.log, changed)
	}
}

// rosterErr returns why the content of the file is not in force, or nil.
func (i *identity) rosterErr() error {
	if i.rosterFile == nil {
		return nil
	}
	return i.rosterFile.Err()
}

// applyRoster notifies the node's parts that the file has changed.
func (n *Node) applyRoster() {
	n.link.network.Search() // for the members that it lets in
	n.metrics.labelMembers(n.policy.Admitted(n.now()))
	global.Notify(n.heartbeater.wake)
	global.Notify(n.mustReview)
}
