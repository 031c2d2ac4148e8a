package history

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// attempt is the record of one attempt: what the node saw itself, and certificates from peers or the journal.
type attempt struct {
	consensus.Attempt
	state        consensus.AttemptState     // empty until the attempt is over
	certificates []*consensus.Certificate   // in the order of arrival
	stored       map[price.Pair]StoredPrice // only pairs of the certificates
	fetched      fetched                    // what this node's price sources answered
	bytes        int                        // its share of History.bytes
}

// inRound returns the attempts of a round, out of an ascending list.
func inRound(attempts []*attempt, r consensus.Round) []*attempt {
	from, _ := slices.BinarySearchFunc(attempts, consensus.Attempt{Round: r}, compareAttempt)
	until, _ := slices.BinarySearchFunc(attempts, consensus.Attempt{Round: r + 1}, compareAttempt)
	return attempts[from:until]
}

func compareAttempt(a *attempt, b consensus.Attempt) int {
	return cmp.Or(cmp.Compare(a.Round, b.Round), cmp.Compare(a.Number, b.Number))
}

// firstCertified returns the first attempt that has a certificate for a pair, or nil.
func firstCertified(attempts []*attempt, pair price.Pair) *attempt {
	for _, a := range attempts {
		if a.certificate(pair) != nil {
			return a
		}
	}
	return nil
}

// answer is the row of a pair and round.
type answer struct {
	row    consensus.Row
	stored bool // it is known to be in the price store
}

// answer returns the row of a pair that has a certificate in this attempt. A row that was seen in the price
// store wins, so that all nodes show the same price.
func (a *attempt) answer(network string, pair price.Pair) answer {
	s, stored := a.stored[pair]
	if s.Row != nil {
		return answer{row: *s.Row, stored: true}
	}
	return answer{row: a.certificate(pair).Row(network, pair), stored: stored}
}

// certificate returns the certificate that counts for a pair: the first one that the node had. It returns nil
// if there is none in this attempt.
func (a *attempt) certificate(pair price.Pair) *consensus.Certificate {
	for _, c := range a.certificates {
		if _, found := slices.BinarySearch(c.Pairs, pair); found {
			return c
		}
	}
	return nil
}

// certifies reports whether the attempt has a certificate for the report with a root.
func (a *attempt) certifies(root signing.Digest) bool {
	return slices.ContainsFunc(a.certificates, func(c *consensus.Certificate) bool { return c.Root == root })
}

// observations returns one observation of each observer, by address: the one that the node received, or else
// the one in a certificate. A fetched certificate may have observations that never reached this node.
func (a *attempt) observations() []*consensus.Observation {
	list := slices.Clone(a.state.Observations)
	for _, c := range a.certificates {
		list = append(list, c.Observations...)
	}
	slices.SortStableFunc(list, func(x, y *consensus.Observation) int { return x.Observer.Compare(y.Observer) })
	return slices.CompactFunc(list, func(x, y *consensus.Observation) bool { return x.Observer == y.Observer })
}

// proposals returns the attempt's reports with their signatures. If gossip brought fewer signatures than a
// certificate has, the certificate's are used. They have no time of arrival.
func (a *attempt) proposals() []consensus.ProposalState {
	list := slices.Clone(a.state.Proposals)
	for _, c := range a.certificates {
		sameReport := func(p consensus.ProposalState) bool { return p.Root == c.Root }
		i := slices.IndexFunc(list, sameReport)
		if i >= 0 && len(list[i].Signed) >= len(c.Attestations) {
			continue
		}
		var signed []consensus.Signed
		for _, attestation := range c.Attestations {
			signed = append(signed, consensus.Signed{Attestation: attestation})
		}
		list = slices.DeleteFunc(list, sameReport)
		list = append(list, consensus.ProposalState{Report: c.Report, Signed: signed})
	}
	return list
}

// hasID reports whether the id of a stored or proposed price starts with prefix.
func (a *attempt) hasID(prefix []byte) bool {
	for _, s := range a.stored {
		if s.Row != nil && bytes.HasPrefix(s.Row.ID[:], prefix) {
			return true
		}
	}
	for _, p := range a.proposals() {
		for i := range p.Answers {
			if bytes.HasPrefix(p.Answers[i].ID[:], prefix) {
				return true
			}
		}
	}
	return false
}
