package health

import (
	"math/bits"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

// A hub is a member that the others need in order to reach each other. The network has a spare member then, but it
// can't spare that one.

// hubGrace is how long a hub must last before it is reported. It allows each member one more status heartbeat, because
// the first ones after a start list only some connections.
const hubGrace = 20 * time.Second

func (f *finder) findHubs(n *Network) {
	hubs := hubsOf(n)
	for i := range n.Members {
		if a := n.Members[i].Address; hubs.has(i) {
			f.add(Hub, a, "the network depends on %s: without it, too few members are connected to each other", f.label(a))
		}
	}
}

// memberSet has a bit for each index into Network.Members.
type memberSet uint32

func setOf(indexes ...int) (set memberSet) {
	for _, i := range indexes {
		set |= 1 << i
	}
	return set
}

func (s memberSet) has(i int) bool { return s&setOf(i) != 0 }

// hubsOf returns the members without which some pair's dependable members would have no connected quorum. Other
// members aren't relied on to forward messages, because a node with a wrong clock or roster doesn't.
func hubsOf(n *Network) (hubs memberSet) {
	if len(n.Members) > consensus.MaxSigners { // each round has other observers
		return 0
	}
	links := linksOf(n)
	checked := map[memberSet]bool{}
	for _, c := range n.counts {
		dependable := setOf(c.counted...)
		if checked[dependable] {
			continue
		}
		checked[dependable] = true
		for i := range n.Members {
			if links.isHub(i, dependable, n.Roster.Quorum) {
				hubs |= setOf(i)
			}
		}
	}
	return hubs
}

// links holds each member's peers.
type links []memberSet

// linksOf returns the connections that either end reports. Two members that report none at all are assumed to be
// connected, because heartbeats list none in an open network, or if they predate a roster change.
func linksOf(n *Network) links {
	peers := make(links, len(n.Members))
	for i := range n.Members {
		for k := range n.Members {
			a, b := n.Members[i].ConnectedTo, n.Members[k].ConnectedTo
			if len(a)+len(b) == 0 || slices.Contains(a, k) || slices.Contains(b, i) {
				peers[i] |= setOf(k)
			}
		}
	}
	return peers
}

// isHub reports whether the signers could spare one member, but have no connected quorum without this one.
func (l links) isHub(member int, signers memberSet, quorum int) bool {
	with, without := l.largestGroup(signers, signers|setOf(member)), l.largestGroup(signers, signers&^setOf(member))
	return with > quorum && without < quorum
}

// largestGroup returns the most signers that can reach each other, if only the given members are running.
func (l links) largestGroup(signers, running memberSet) (largest int) {
	var visited memberSet
	for i := range l {
		if running.has(i) && !visited.has(i) {
			group := l.extend(0, i, running)
			visited |= group
			largest = max(largest, bits.OnesCount32(uint32(group&signers)))
		}
	}
	return largest
}

// extend adds a member to a group, along with all the running members that it can reach.
func (l links) extend(group memberSet, member int, running memberSet) memberSet {
	group |= setOf(member)
	for {
		unvisited := l[member] & running &^ group
		if unvisited == 0 {
			return group
		}
		group = l.extend(group, bits.TrailingZeros32(uint32(unvisited)), running)
	}
}
