package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
)

// useSigner moves a node's key to a signer that takes 100 ms.
func useSigner(t *testing.T, n *simulation.Node) *forge.Signer {
	t.Helper()
	signer := new(forge.Signer)
	signer.Delay.Store(int64(100 * time.Millisecond))
	n.MoveKey = func(local signing.Key) (signing.Key, error) {
		signer.Key = local
		return nodekey.New(t.Context(), "test://key", signer, 2*time.Second)
	}
	return signer
}

// unhealthyChecks returns a node's checks that are not ok.
func unhealthyChecks(n *simulation.Node) []health.Check {
	return slices.DeleteFunc(n.Checks(), func(c health.Check) bool { return c.State == health.OK })
}

func TestNetworkWorksWithOnlyRemoteKeys(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		s.Settings.FetchPriceInterval = 10 * time.Minute
		var signers []*forge.Signer
		for _, n := range s.Nodes {
			signers = append(signers, useSigner(t, n))
		}
		s.StartAll()
		pass(25 * time.Minute)
		s.wantRows(3)
		for i, n := range s.Nodes {
			wantCertificates(t, n, 3)
			if list := unhealthyChecks(n); len(list) > 0 {
				t.Errorf("node %d: unhealthy checks = %+v, want none", i, list)
			}
			// The guide's monthly cost assumes four heartbeats a minute and two messages a round.
			if calls := signers[i].Calls.Load(); calls > 4*25+2*3+10 {
				t.Errorf("node %d signed %d times, want at most %d", i, calls, 4*25+2*3+10)
			}
		}
	})
}

func TestBadSignerHarmsOnlyItsNode(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	for name, c := range map[string]struct {
		delay  time.Duration
		denied bool
		state  health.State
		detail string
	}{
		"slow":   {1900 * time.Millisecond, false, health.Warning, "the signer is slow: test://key takes 1.9s"},
		"hung":   {time.Hour, false, health.Failing, "test://key: the signer did not respond within 2s"},
		"denied": {0, true, health.Failing, "test://key: access denied"},
	} {
		simulate(t, 4, func(t *testing.T, s network) {
			s.Settings.FetchPriceInterval = 10 * time.Second
			s.SetPairs(70) // enough to shed some under load
			affected := s.Nodes[0]
			signer := useSigner(t, affected)
			s.StartAll()
			first := s.NextRound()

			signer.Delay.Store(int64(c.delay))
			signer.Denied.Store(c.denied)
			pass(3 * time.Minute)
			list := unhealthyChecks(affected)
			if len(list) == 0 || list[0].Name != "signer" || list[0].State != c.state || !strings.Contains(list[0].Detail, c.detail) {
				t.Errorf("%s: got %+v, want %s %q", name, list, c.state, c.detail)
			}
			for _, other := range list {
				t.Logf("%s: %+v", name, other)
				if other.Name == "speed" || other.State == health.Failing && other.Name != "signer" {
					t.Errorf("%s: got %+v, want no speed warning and no failure except signer", name, other)
				}
			}

			signer.Delay.Store(int64(100 * time.Millisecond))
			signer.Denied.Store(false)
			pass(3 * time.Minute)
			last := s.NextRound()
			for _, n := range s.Nodes {
				if list := unhealthyChecks(n); len(list) > 0 {
					t.Errorf("%s: node %d: unhealthy checks after the recovery = %+v, want none", name, n.Number, list)
				}
				for round := first; round < last; round += 10 {
					if got := n.Certificates(round); len(got) == 0 || len(got[0].Pairs) != 70 {
						t.Errorf("%s: node %d, round %d: got certificates %v, want one with 70 pairs",
							name, n.Number, round, got)
					}
				}
			}
			if latest, err := affected.Latest(""); err != nil || latest.Observers != 4 {
				t.Errorf("%s: Latest after the recovery = %+v, %v; want 4 observers", name, latest, err)
			}
		})
	}
}

func TestBriefSignerFailureCostsNoRound(t *testing.T) { //nolint:paralleltest // see simulate
	// The fault starts at this time in every round. The first hits the observation, and the second an attestation.
	for _, start := range []time.Duration{0, 300 * time.Millisecond} {
		simulate(t, 2, func(t *testing.T, s network) {
			s.Settings.FetchPriceInterval = time.Minute
			signer := useSigner(t, s.Nodes[0])
			s.StartAll()
			s.NextRound()
			for range 6 {
				round := s.NextRound()
				pass(start)
				signer.Denied.Store(true)
				pass(600 * time.Millisecond)
				signer.Denied.Store(false)
				pass(3500*time.Millisecond - start)
				if got := s.Nodes[1].Certificates(round); len(got) != 1 {
					t.Errorf("fault at %v: %d certificates after 4 s, want 1", start, len(got))
				}
			}
			pass(40 * time.Second)
			if got := s.Nodes[0].Checks()[0]; got.State != health.Warning || !strings.Contains(got.Detail, "signer is unreliable") {
				t.Errorf("fault at %v: got %+v, want a warning", start, got)
			}
		})
	}
}

// This is how an operator moves to a KMS. The quorum needs every member, so each round tests the right key.
func TestMemberIsReplacedByRemoteKey(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		s.Settings.FetchPriceInterval = 15 * time.Second
		s.SetPairs(3)
		useSigner(t, s.Nodes[3])
		roster := fmt.Sprintf("quorum=3\n%s\n%s\n%s until=%[5]s\n%[4]s from=%[5]s\n", s.Nodes[0].Signer(), s.Nodes[1].Signer(),
			s.Nodes[2].Signer(), s.Nodes[3].Signer(), time.Now().Add(2*time.Minute).UTC().Format(time.RFC3339))
		s.SetRoster(roster)
		for _, n := range s.Nodes {
			n.CopyRoster(roster)
		}
		s.StartAll()
		s.NextRound()
		for range 16 {
			round := s.NextRound()
			pass(5 * time.Second)
			if got := s.Nodes[0].Certificates(round); len(got) != 1 || len(got[0].Pairs) != 3 {
				t.Errorf("round %d: got %v, want one certificate with 3 pairs", round, got)
			}
		}
		if list := unhealthyChecks(s.Nodes[3]); len(list) > 0 {
			t.Errorf("the new member's unhealthy checks = %+v, want none", list)
		}
	})
}
