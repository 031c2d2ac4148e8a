package node

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/repair/finality"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// testKeeper is a keeper with a journal of its own.
type testKeeper struct {
	*keeper
	announced chan *consensus.Certificate
}

func newTestKeeper(t *testing.T, network *storetest.Network) testKeeper {
	t.Helper()
	env := testEnvironment(t, network)
	journal, err := store.OpenJournal(t.Context(), filepath.Join(t.TempDir(), "j.db"), "write", env.log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = journal.Close() })
	s := stores{journal: journal, attestations: finality.Open(env.policy, filepath.Join(t.TempDir(), "unsettled.json"), env.now)}
	memory, err := restoreMemory(t.Context(), env, s, nil)
	if err != nil {
		t.Fatal(err)
	}
	announced := make(chan *consensus.Certificate, 2*maxQueued)
	announcer := newAnnouncer(env, memory, func(e Event) { announced <- e.Certificate })
	return testKeeper{newKeeper(env, memory, s, announcer), announced}
}

// A certificate that is complete at shutdown is still written, and the journal is not reported as faulty.
func TestKeeperWritesQueuedCertificateAtShutdown(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
	k.Run(ctx)
	k.keepWaiting(ctx)
	if len(k.announced) != 1 || k.Err() != nil {
		t.Errorf("got %d certificates and error %v, want 1 and no error", len(k.announced), k.Err())
	}
}

// A journal query returns by its deadline while the disk hangs. The keeper learns of the hang before it has a
// certificate to write.
func TestJournalQueryTimesOutAndRevealsDiskHang(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		k := newTestKeeper(t, network)
		free := hangDisk(k.journal)
		defer free()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err := k.journal.Index(ctx, writeRound, writeRound)
		if took := time.Since(began); err == nil || took > 100*time.Millisecond {
			t.Errorf("Index returned after %v with error %v, want an error within 100ms", took, err)
		}
		<-time.After(5 * time.Second)
		if k.Err() == nil {
			t.Error("the keeper has no error after a 5 s hang, want one so that the node stops signing")
		}
	})
}

func TestKeeperReportsHangThenDrainsItsQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		k := newTestKeeper(t, network)
		free := hangDisk(k.journal)
		for i := range consensus.Round(maxQueued + 1) {
			k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound+i, 1)})
		}
		go k.Run(t.Context())
		<-time.After(5 * time.Second)
		if k.Err() == nil || len(k.announced) > 0 {
			t.Errorf("after a 5 s hang: got error %v and %d announcements, want an error and none",
				k.Err(), len(k.announced))
		}
		free()
		<-time.After(2 * keepRetry)
		if k.Err() != nil || len(k.announced) != maxQueued {
			t.Errorf("after the hang: got error %v and %d announcements, want no error and %d",
				k.Err(), len(k.announced), maxQueued)
		}
	})
}

// A fetched certificate reaches the disk after the syncer gave up. It won't be requested again, so the keeper must
// announce it.
func TestKeeperAnnouncesFetchedCertificateAfterTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		k := newTestKeeper(t, network)
		time.AfterFunc(time.Minute, hangDisk(k.journal))
		go k.Run(t.Context())
		_, err := k.KeepFetched(t.Context(), []*consensus.Certificate{network.Certify(t, writeRound, 1)})
		<-time.After(2 * time.Minute)
		if err == nil || len(k.announced) != 1 || k.Err() != nil {
			t.Errorf("got KeepFetched error %v, %d announcements and keeper error %v; want an error, 1 and nil",
				err, len(k.announced), k.Err())
		}
	})
}

// Every commit of a new certificate outlasts the journal's timeout, and rounds are short.
func TestKeeperAnnouncesCertificatesOnSlowDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		k := newTestKeeper(t, network)
		synced := 0
		replaceCommit(k.journal, func(tx *sql.Tx) error {
			var count int
			err := tx.QueryRowContext(t.Context(), "SELECT count(*) FROM certificates").Scan(&count)
			if count > synced {
				<-time.After(5 * time.Second)
			}
			synced = count
			return errors.Join(err, tx.Commit())
		})
		go k.Run(t.Context())
		for i := range consensus.Round(30) {
			k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound+i, 1)})
			<-time.After(2 * time.Second)
		}
		if len(k.announced) < 20 {
			t.Errorf("%d of 30 certificates announced, want at least 20", len(k.announced))
		}
		<-time.After(time.Minute)
		if len(k.announced) != 30 {
			t.Errorf("%d of 30 certificates announced a minute later, want all", len(k.announced))
		}
	})
}

// A certificate that the disk commits late is due at once. The keeper must announce it before the writer can
// store it, or the node never shows its prices as stored.
func TestKeeperAnnouncesAsSoonAsDiskRecovers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		k := newTestKeeper(t, network)
		free := hangDisk(k.journal)
		k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
		go k.Run(t.Context())
		<-time.After(time.Minute + time.Second)
		free()
		synctest.Wait()
		if len(k.announced) != 1 {
			t.Errorf("%d certificates announced when the disk recovered, want 1", len(k.announced))
		}
	})
}
