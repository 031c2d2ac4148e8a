package catchup

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// server serves peers' requests for certificates from the journal.
type server struct {
	policy  consensus.Policy
	journal *store.Journal
	keeper  Keeper
}

const (
	// shortestCertificate is the approximate size, in bytes, of a certificate with one pair.
	shortestCertificate = 512
	// maxRoots limits the certificates in one response.
	maxRoots = consensus.MaxFound / shortestCertificate
	// maxServed is the longest range, in seconds, that a request can make the node list.
	maxServed = 24 * 60 * 60
)

func syncProtocol(network string) string { return global.Topic(network, "sync") }

// Service returns the gossip service that serves peers' requests from the journal. For an invalid request, its
// handler's error wraps consensus.ErrRejected.
func Service(policy consensus.Policy, journal *store.Journal, keeper Keeper) gossip.ServeConfig {
	s := &server{policy: policy, journal: journal, keeper: keeper}
	return gossip.ServeConfig{
		Protocol:    syncProtocol(policy.Network),
		MaxRequest:  consensus.WireSize(consensus.MaxWant),
		MaxResponse: consensus.WireSize(consensus.MaxFound),
		Handler:     s.serveWant,
	}
}

// serveWant returns a Found with the certificates that the requester is missing, oldest first (rule 7.1).
//
// A round that was signed under another interval can begin between the Want's rounds. The requester can't say which of
// those it has, so it gets only the newest, at the end. That tells it to ask again with a shorter interval.
func (s *server) serveWant(ctx context.Context, _ peer.ID, request []byte) ([]byte, error) {
	want, err := consensus.ReadWant(request)
	if err != nil {
		return nil, err
	}
	statement, err := encodeStatement(s.keeper.Statement()) // first, so that the index has what it calls settled
	if err != nil {
		return nil, err
	}
	from := max(want.From, want.Until-min(want.Until, maxServed))
	entries, err := s.journal.Index(ctx, from, LastSecond(want.Until, want.Interval))
	if err != nil {
		return nil, err
	}
	var roots, between []signing.Digest
	for _, entry := range entries {
		switch {
		case !want.LacksAny(entry.Round, entry.Pairs) || !s.stillCounts(entry):
		case entry.Round%consensus.Round(want.Interval/time.Second) == 0:
			roots = append(roots, entry.Root)
		default:
			between = append(between[:0], entry.Root)
		}
		if len(roots) == maxRoots {
			break
		}
	}
	reports, err := s.journal.Reports(ctx, append(roots, between...), consensus.MaxFound-len(statement))
	if err != nil {
		return nil, err
	}
	return append(encodeFound(reports), statement...), nil
}

// stillCounts reports whether a requester with this node's roster would accept a certificate. It excludes
// certificates accepted under a smaller quorum, or under a roster with additional members (rule 7.1).
func (s *server) stillCounts(entry store.Entry) bool {
	then := store.RosterTerm(*entry.Term)
	term := s.policy.In(entry.Round)
	return then.Satisfies(term) && len(then.Without(term)) == 0
}

// encodeFound builds a wire.Found from reports that are already encoded.
func encodeFound(reports [][]byte) (found []byte) {
	const reportsField = 1
	for _, report := range reports {
		found = protowire.AppendTag(found, reportsField, protowire.BytesType)
		found = protowire.AppendBytes(found, report)
	}
	return found
}

// encodeStatement builds the other fields of a wire.Found. They take less than the 1 KiB of unknown fields that every
// release allows (rule 3.2).
func encodeStatement(statement finality.Statement) ([]byte, error) {
	found := &wire.Found{Before: uint64(statement.ClosedBefore)}
	for _, rounds := range statement.Unsettled {
		found.Unsettled = append(found.Unsettled, uint64(rounds.First), uint64(rounds.Last))
	}
	return proto.Marshal(found)
}
