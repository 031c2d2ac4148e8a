package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/skip"
)

// A node whose disk is full attests nothing and is not ready. Once it has space, it announces every certificate
// that it received.
func TestNodeStopsAttestingWhileDiskIsFull(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 4, func(t *testing.T, s network) {
		full, other := s.Nodes[0], s.Nodes[1]
		dir := full.Folder()
		check(t, os.Mkdir(dir, 0o700))
		switch err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); {
		case errors.Is(err, syscall.EPERM): // mounting needs privileges
			skip.Unavailablef(t, "mount: %v", err)
		case err != nil:
			t.Fatalf("mount: %v", err)
		}
		defer func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }()
		s.StartAll()
		s.NextRound()
		pass(time.Minute)
		ballast, err := os.Create(filepath.Join(dir, "ballast"))
		for err == nil {
			_, err = ballast.Write(make([]byte, 512))
		}
		_ = ballast.Close()
		if !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		for range 5 {
			s.NextRound()
		}
		pass(time.Minute)
		wantCertificates(t, other, 7)
		if announced := len(certificates(full)); announced > 3 { // the journal's log may have had some room
			t.Errorf("%d certificates announced with a full disk, want at most 3", announced)
		}
		for _, c := range certificates(other)[4:] {
			signed := slices.ContainsFunc(c.Attestations, func(a consensus.Attestation) bool {
				return a.Signer == full.Address()
			})
			if signed && c.Proposer != full.Address() {
				t.Errorf("the node attested in round %s, want no attestation with a full disk",
					c.Round.Start().Format(time.TimeOnly))
			}
		}
		if len(full.Ready()) == 0 {
			t.Error("the node is ready, want a failing check with a full disk")
		}
		check(t, syscall.Mount("", dir, "tmpfs", syscall.MS_REMOUNT, "size=8m"))
		pass(40 * time.Second) // the next flush window begins
		wantCertificates(t, full, 7)
		if ready := full.Ready(); len(ready) > 0 {
			t.Errorf("failing checks after space was added: %v, want none", ready)
		}
		full.Stop() // before its disk is unmounted
	})
}
