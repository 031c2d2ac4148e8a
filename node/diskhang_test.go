package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// A node whose disk hangs attests nothing, announces nothing and is not ready. Once the disk responds, the node
// announces each certificate once.
func TestNodeStopsAttestingWhileDiskHangs(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		stuck := s.Nodes[0]
		other := s.Nodes[1]
		s.StartAll()
		pass(time.Minute)
		free := storetest.HangDisk(stuck.Journal)
		defer free()
		for range 6 {
			s.NextRound()
		}
		pass(time.Minute)
		wantCertificates(t, other, 7)
		wantCertificates(t, stuck, 1)
		for _, c := range certificates(other)[1:] {
			signed := slices.ContainsFunc(c.Attestations, func(a consensus.Attestation) bool {
				return a.Signer == stuck.Address()
			})
			if signed && c.Proposer != stuck.Address() {
				t.Errorf("the node attested in round %s, want no attestation while its disk hangs",
					c.Round.Start().Format(time.TimeOnly))
			}
		}
		if failing := fmt.Sprint(stuck.Ready()); !strings.Contains(failing, "disk I/O is stalled") {
			t.Errorf("failing checks = %s, want one about stalled disk I/O", failing)
		}
		if got := other.Network().Margin; got.Failures != 0 || !strings.Contains(got.Text, "journal check") {
			t.Errorf("another node has the margin %+v, want 0 because of the journal check", got)
		}
		free()
		pass(time.Minute)
		if got := other.Network().Margin; got.Failures != 1 {
			t.Errorf("margin after the disk recovered: %+v, want 1", got)
		}
		wantCertificates(t, stuck, 7)
		if failing := stuck.Ready(); len(failing) > 0 {
			t.Errorf("failing checks after the disk recovered: %v, want none", failing)
		}
	})
}
