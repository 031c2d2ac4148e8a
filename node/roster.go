package node

import (
	"context"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/store"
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

// hasRoundQuorum reports whether a certificate has the quorum of its round. A plain list does not say who
// counted in the past, so a certificate that was kept goes on counting.
func hasRoundQuorum(policy *consensus.Policy, c *consensus.Certificate) bool {
	return policy.Dated == nil || consensus.HasQuorum(c.Attestations, policy.In(c.Round))
}

// journalTerm returns a term in the form that the journal keeps.
func journalTerm(term roster.Term) store.Term {
	return store.Term{Roster: term.Members, Quorum: term.Quorum}
}

// rosterTerm is the reverse of journalTerm.
func rosterTerm(kept store.Term) roster.Term {
	return roster.Term{Members: kept.Roster, Quorum: kept.Quorum, Open: len(kept.Roster) == 0}
}
