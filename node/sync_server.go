package node

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/past"
)

// syncServer answers the syncers of peers from the journal.
type syncServer struct {
	policy  consensus.Policy
	journal *store.Journal
}

const (
	// shortestCertificate is about the size of a certificate with one pair, in bytes.
	shortestCertificate = 512
	// maxRoots bounds the certificates of an answer.
	maxRoots = consensus.MaxFound / shortestCertificate
)

func syncProtocol(network string) string { return global.Topic(network, "sync") }

// syncService returns what gossip needs to pass the requests of peers to a syncServer.
func syncService(policy consensus.Policy, journal *store.Journal) gossip.ServeConfig {
	server := &syncServer{policy: policy, journal: journal}
	return gossip.ServeConfig{
		Protocol:    syncProtocol(policy.Network),
		MaxRequest:  consensus.WireSize(consensus.MaxWant),
		MaxResponse: consensus.WireSize(consensus.MaxFound),
		Handler:     server.answerWant,
	}
}

// answerWant returns a Found with "the certificates that the asker lacks, the oldest first".
func (s *syncServer) answerWant(ctx context.Context, _ peer.ID, request []byte) ([]byte, error) {
	want, err := consensus.ReadWant(request)
	if err != nil {
		return nil, blameSender(err)
	}
	if want.Interval != s.policy.Interval { // "With another interval Found is empty."
		return nil, nil
	}
	entries, err := s.journal.Index(ctx, want.From, want.Until)
	if err != nil {
		return nil, err
	}
	var roots []signing.Digest
	for _, entry := range entries {
		if want.LacksAny(entry.Round, entry.Pairs) && s.stillCounts(entry) {
			roots = append(roots, entry.Root)
		}
		if len(roots) == maxRoots {
			break
		}
	}
	reports, err := s.journal.Reports(ctx, roots, consensus.MaxFound)
	if err != nil {
		return nil, err
	}
	return encodeFound(reports), nil
}

// stillCounts reports whether an asker with this node's roster takes a certificate: "Those that were taken by
// a smaller quorum than their round has, or by a roster with further members, are left out".
func (s *syncServer) stillCounts(entry store.Entry) bool {
	then := past.FromJournal(*entry.Term)
	term := s.policy.In(entry.Round)
	return then.Satisfies(term) && len(then.Without(term)) == 0
}

// encodeFound makes a wire.Found of reports that are encoded already.
func encodeFound(reports [][]byte) (found []byte) {
	const reportsField = 1
	for _, report := range reports {
		found = protowire.AppendTag(found, reportsField, protowire.BytesType)
		found = protowire.AppendBytes(found, report)
	}
	return found
}
