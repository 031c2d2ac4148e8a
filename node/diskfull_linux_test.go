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
)

// A node whose disk is full co-signs nothing and says so. With space it tells of all certificates that it has got.
func TestDiskFull(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 4, func(t *testing.T, s network) {
		full, other := s.Nodes[0], s.Nodes[1]
		folder := full.Folder()
		check(t, os.Mkdir(folder, 0o700))
		switch err := syscall.Mount("tmpfs", folder, "tmpfs", 0, "size=1m"); {
		case errors.Is(err, syscall.EPERM): // a right that the user has not
			t.Skipf("mount: %v", err)
		case err != nil:
			t.Fatalf("mount: %v", err)
		}
		defer func() { _ = syscall.Unmount(folder, syscall.MNT_DETACH) }()
		s.StartAll()
		s.NextRound()
		pass(time.Minute)
		ballast, err := os.Create(filepath.Join(folder, "ballast"))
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
		if told := len(certificates(full)); told > 3 { // the journal's log may have had some room
			t.Errorf("%d certificates told with a full disk", told)
		}
		for _, c := range certificates(other)[4:] {
			signed := slices.ContainsFunc(c.Attestations, func(a consensus.Attestation) bool {
				return a.Signer == full.Address()
			})
			if signed && c.Proposer != full.Address() {
				t.Errorf("co-signed in round %s with a full disk", c.Round.Start().Format(time.TimeOnly))
			}
		}
		if len(full.Ready()) == 0 {
			t.Error("ready with a full disk")
		}
		check(t, syscall.Mount("", folder, "tmpfs", syscall.MS_REMOUNT, "size=8m"))
		pass(40 * time.Second) // a flush window began
		wantCertificates(t, full, 7)
		if ready := full.Ready(); len(ready) > 0 {
			t.Errorf("not ready with space: %v", ready)
		}
		full.Stop() // before its disk is gone
	})
}
