package catchup

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// This file decides which rounds a catch-up requests from its peer (rule 7.4). It does no I/O and reads no clock.
// Rule 7.6 defines a peer's statement, closed and unsettled rounds, and a witness.
//
// Every catch-up requests the newest page of rounds. It goes back further only for one of the reasons below. The examples
// use one-minute rounds at 12:00, so the oldest round that can be requested is yesterday's 12:00, and the pages are:
//
//	12:00-16:00   16:00-21:00   21:00-02:00   02:00-07:00   07:00-12:00
//	turn 3        turn 2        turn 1        turn 0        the newest page

// reason is why a catch-up requests some rounds. The reasons are listed in the order in which their requests are sent.
type reason string

const (
	// Nearly all missing certificates are recent, and the response carries the peer's statement.
	newestPage reason = "newest page"

	// The next two reasons concern the rounds that the peer is a witness for, so they need an earlier catch-up with it.

	// The peer has settled some rounds since its previous statement, so it may have new certificates for them.
	peerSettled reason = "peer settled rounds"
	// This node has old unsettled rounds, usually after a crash, and needs every member as a witness for them.
	ownRoundsUnsettled reason = "own rounds unsettled"

	// The next four reasons each name a round where the lookback begins. One request goes back to the oldest of them,
	// and one page further.

	// The peer may have received certificates since the last catch-up with it, as during an outage or a partition.
	timeApart reason = "time apart"
	// The peer has closed more rounds since its previous statement, as when its journal has recovered.
	peerClosed reason = "peer closed rounds"
	// The last catch-up seems to lie in the future, so the node can't tell what it has missed.
	clockSetBack reason = "clock set back"
	// A client is waiting for a final answer about rounds that the peer isn't a witness for.
	clientWaiting reason = "client waiting"

	// A gap can also have a cause that the node doesn't know of, so each catch-up searches one older page.
	routineSearch reason = "routine search"
	// A request outside the newest page and the lookback found a certificate, and that gap is unlikely to be the only one.
	gapFound reason = "gap found"
)

// request is an inclusive range of rounds to request from the peer.
type request struct {
	reason      reason
	first, last consensus.Round
}

// roundsPerPage makes one page cover a whole day if rounds last five minutes or more. At one page a minute, searching a
// day takes 20 minutes with 15-second rounds, and five hours with 1-second ones.
const roundsPerPage = 300

// pages divides the rounds that a node can request into pages, counting back from the current round. Adjacent pages share
// the round between them.
type pages struct {
	interval   consensus.Round // in seconds, like the difference between two rounds
	oldest     consensus.Round // 24 hours ago, or later if there are too many pairs for one request (rule 7.1)
	newestFrom consensus.Round // where the newest page begins
	current    consensus.Round
}

func pagesAt(policy *consensus.Policy, current consensus.Round) pages {
	p := pages{interval: consensus.Round(policy.Interval / time.Second), oldest: policy.WantFrom(current), current: current}
	p.newestFrom = p.pageBefore(current)
	return p
}

func (p pages) pageLength() consensus.Round { return roundsPerPage * p.interval }

// roundAt returns the round that contains a second.
func (p pages) roundAt(second consensus.Round) consensus.Round { return second - second%p.interval }

// pageBefore returns the round that is one page before r, but no round older than the oldest.
func (p pages) pageBefore(r consensus.Round) consensus.Round {
	if p.roundAt(r) < p.oldest+p.pageLength() {
		return p.oldest
	}
	return p.roundAt(r) - p.pageLength()
}

// hasOlder reports whether there is more than one page. If there isn't, a catch-up needs no plan.
func (p pages) hasOlder() bool { return p.oldest < p.newestFrom }

func (p pages) newestRequest() request { return request{newestPage, p.newestFrom, p.current} }

// olderPart returns a request for the part of a range that lies in the older pages, or nothing if no part does. The
// range's bounds can be any seconds, but a request's must be rounds, so they are rounded outward.
func (p pages) olderPart(why reason, rounds finality.Range) []request {
	first, last := max(rounds.First, p.oldest), min(rounds.Last, p.newestFrom-1)
	if first > last {
		return nil
	}
	return []request{{why, p.roundAt(first), p.roundAt(last) + p.interval}}
}

// plan is what a catch-up knows once it has fetched the newest page. The catch-up then sends settledRequests,
// extensionRequests, lookbackRequest, routineSearchRequest and perhaps fullSearchRequest, in that order.
//
// If all of them succeed, the peer is a witness for every round in the requests for the newest page, the extension and the
// lookback, and for the rounds that it was a witness for before. The searches only repair gaps, and add no rounds to that.
type plan struct {
	pages pages
	// statement is the peer's statement from the newest page.
	statement finality.Statement
	// previous is the result of the last successful catch-up with the peer, or nil if this is the first.
	previous *finality.Witness
	// since is the round of that catch-up. For the first one, it is usually the newest round that the journal had at
	// startup. It is finality.BeginningOfTime if the journal was empty, or if the node is starting over.
	since consensus.Round
	// awaitedFrom is the oldest round for which a client awaits witnesses, or nothingAwaited.
	awaitedFrom consensus.Round
	// turn selects the older page to search. It grows by one with each catch-up that starts because a minute has passed.
	turn int
}

// settledRequests returns a request for each range that the peer has settled since its previous statement. It leaves out
// the rounds that the peer wasn't a witness for, because the node doesn't rely on the statement for those. It requires
// p.previous.
//
// For example, if the peer was a witness from 02:00 and has settled the rounds of 01:00, 03:00 and 11:00, the only request
// is for 03:00 to 03:01.
func (p plan) settledRequests() (requests []request) {
	for _, settled := range p.statement.SettledSince(p.previous.Statement) {
		settled.First = max(settled.First, p.previous.From)
		requests = append(requests, p.pages.olderPart(peerSettled, settled)...)
	}
	return requests
}

// extensionRequests makes the peer a witness for one more page, if this node has unsettled rounds further back. own is
// this node's statement. It returns at most one request. If that succeeds, the peer is a witness from witnessFrom. It
// requires p.previous.
//
// For example, after a crash all earlier rounds are unsettled. A peer that is a witness from 07:00 becomes one from 02:00
// in the next catch-up, and from 21:00 in the one after that.
func (p plan) extensionRequests(own finality.Statement) (requests []request, witnessFrom consensus.Round) {
	from := p.previous.From
	if from < p.pages.oldest || !own.HasUnsettled(finality.Range{First: p.pages.oldest, Last: from}) {
		return nil, from
	}
	page := finality.Range{First: p.pages.pageBefore(from), Last: from}
	return p.pages.olderPart(ownRoundsUnsettled, page), page.First
}

// lookbackRequest returns the request for the part of the lookback that the newest page didn't cover, if one is needed.
// The lookback is the rounds from some point until now that the node has a reason to request. witnessFrom is the oldest
// round that the peer is a witness for so far.
//
// The rounds just before the lookback may have reached the peer late, so the request begins one page earlier, whatever
// the reason. It is skipped if the newest page already includes half a page of those rounds. For example, a lookback from
// 09:30 needs no request, and a lookback from 09:00 needs one for 04:00 to 07:00.
func (p plan) lookbackRequest(witnessFrom consensus.Round) (_ request, needed bool) {
	from, why := p.lookbackStart(witnessFrom)
	if from >= p.pages.newestFrom+p.pages.pageLength()/2 {
		return request{}, false
	}
	return request{why, p.pages.pageBefore(from), p.pages.newestFrom}, true
}

// lookbackStart returns the round where the lookback begins, and the reason that goes back that far.
func (p plan) lookbackStart(witnessFrom consensus.Round) (from consensus.Round, why reason) {
	from, why = p.since, timeApart
	if p.peerClosedMore() && p.previous.ClosedBefore < from {
		from, why = p.previous.ClosedBefore, peerClosed
	}
	if from > p.pages.current {
		from, why = finality.BeginningOfTime, clockSetBack
	}
	if p.awaitedFrom < witnessFrom && p.awaitedFrom < from {
		from, why = p.awaitedFrom, clientWaiting
	}
	return from, why
}

// peerClosedMore reports whether the peer's statement closes more rounds than its previous one. The peer may have
// added certificates to those rounds after the last catch-up.
func (p plan) peerClosedMore() bool {
	return p.previous != nil && p.statement.ClosedBefore > p.previous.ClosedBefore
}

// routineSearchRequest returns the request for the older page whose turn it is. The turns go from the newest of the older
// pages to the oldest, and then begin again.
func (p plan) routineSearchRequest() request {
	length := p.pages.pageLength()
	olderPages := (p.pages.newestFrom - p.pages.oldest + length - 1) / length // rounded up
	pagesBack := consensus.Round(p.turn) % olderPages
	last := p.pages.newestFrom - pagesBack*length
	return request{routineSearch, p.pages.pageBefore(last), last}
}

// fullSearchRequest returns the request for all older pages. It is sent only if a request for peerSettled,
// ownRoundsUnsettled or routineSearch has found a new certificate.
func (p plan) fullSearchRequest() request {
	return request{gapFound, p.pages.oldest, p.pages.newestFrom}
}
