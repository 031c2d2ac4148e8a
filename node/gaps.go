package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/internal/gaps"
)

func newGapFinder(self identity, s stores, peers *syncer) *gaps.Finder {
	return gaps.New(gaps.Config{
		Policy:      self.policy,
		Archive:     self.cfg.Archive,
		Path:        filepath.Join(self.cfg.DataDir, self.cfg.Network+".gaps.json"),
		Journal:     s.journal,
		Prices:      s.prices,
		Now:         self.now,
		Log:         self.log,
		FirstSigned: peers.firstSigned,
		Command:     func(since consensus.Round) string { return mirrorCommand(&self.cfg, since) },
	})
}

// describeGaps returns the periods that the database is missing, and the command that fills them all.
func (n *Node) describeGaps() (periods []string, command string) {
	found := n.gaps.Gaps()
	if len(found) == 0 {
		return nil, ""
	}
	for _, gap := range found {
		after, before := global.RFC3339(gap.After.Start()), global.RFC3339(gap.Before.Start())
		periods = append(periods, fmt.Sprintf("between %s and %s", after, before))
	}
	return periods, mirrorCommand(&n.cfg, found[0].After)
}

// mirrorCommand returns the command that copies prices into the node's database. A node doesn't know its peers' API
// addresses, so that is a placeholder. A Postgres URL is a secret, and the command reads it from GP_DATABASEURL.
func mirrorCommand(cfg *config.Config, since consensus.Round) string {
	var addresses []string
	for _, signer := range cfg.Signers {
		addresses = append(addresses, signer.String())
	}
	signers := cmp.Or(strings.Join(addresses, ","), "TRUSTED_ADDRESSES") // an open network has no members
	if cfg.SignersFile != "" {
		signers = shellPath(cfg.SignersFile)
	}
	command := fmt.Sprintf("gossip-price mirror --from PEER_URL --signers %s --quorum %d --network %s --since %s",
		signers, cfg.MinimumSignerCount, cfg.Network, global.RFC3339(since.Start()))
	if file, ok := config.EmbeddedStore(cfg.StoreURL()); ok {
		command += " --database sqlite:" + shellPath(file)
	}
	return command
}

var plainPath = regexp.MustCompile(`^[\w./-]+$`)

// shellPath returns a path in a form that works in a shell, in any directory.
func shellPath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if plainPath.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

// firstSigned returns a peer's oldest certified round in an inclusive range, or 0 if no peer has one (rule 7.5). It
// fails if the members that didn't respond could have formed a quorum.
func (s *syncer) firstSigned(ctx context.Context, from, until consensus.Round) (consensus.Round, error) {
	term, peers := s.currentTerm(), s.syncCandidates()
	needed := max(1, min(len(term.Members), consensus.MaxSigners)-term.Quorum)
	responses := 0
	for _, id := range peers[:min(len(peers), consensus.MaxSigners)] {
		round, err := s.firstSignedAt(ctx, id, from, until)
		if round != 0 {
			return round, nil
		}
		if err == nil && term.Has(s.link.addresses.of(id)) {
			responses++
		}
	}
	if responses < needed {
		return 0, fmt.Errorf("request old certificates: %d of the required %d members responded", responses, needed)
	}
	return 0, nil
}

// firstSignedAt is firstSigned for one peer. It verifies the certificates, but doesn't keep them.
func (s *syncer) firstSignedAt(ctx context.Context, id peer.ID, from, until consensus.Round) (consensus.Round, error) {
	if !s.reserve(id) {
		return 0, errors.New("another request to the peer is in flight")
	}
	defer s.release(id)
	step := consensus.Round(s.policy.Interval / time.Second)
	last := until - until%step
	length := last - s.policy.WantFrom(last) // of the longest request
	for first := from - from%step; first <= last; first += length + step {
		certificates, err := s.requestCertificates(ctx, id, &s.policy, first, min(first+length, last))
		if err != nil {
			return 0, err
		}
		for _, c := range certificates {
			if from <= c.Round && c.Round <= until {
				return c.Round, nil
			}
		}
	}
	return 0, nil
}
