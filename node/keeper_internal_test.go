package node

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// testKeeper is a keeper with a journal of its own.
type testKeeper struct {
	*keeper
	announced chan *consensus.Certificate
}

func newTestKeeper(t *testing.T, network *storetest.Network) testKeeper {
	t.Helper()
	self := testIdentity(t, network)
	journal, err := store.OpenJournal(t.Context(), filepath.Join(t.TempDir(), "j.db"), "write", self.log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = journal.Close() })
	memory, err := restoreMemory(t.Context(), self, journal, nil)
	if err != nil {
		t.Fatal(err)
	}
	announced := make(chan *consensus.Certificate, 2*maxQueued)
	announcer := newAnnouncer(self, memory, func(e Event) { announced <- e.Certificate })
	return testKeeper{newKeeper(self, memory, journal, announcer), announced}
}

// A certificate that is complete when the node is told to stop is still kept, and the journal is not called
// faulty.
func TestKeeperStops(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	k.enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
	k.Run(ctx)
	k.keepWaiting(ctx)
	if len(k.announced) != 1 || k.err() != nil {
		t.Errorf("%d certificates kept, fault: %v", len(k.announced), k.err())
	}
}

// A question ends by its deadline while the disk hangs, and the keeper knows of the hang before it has a
// certificate to write.
func TestDiskHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		k := newTestKeeper(t, network)
		free := hangDisk(k.journal)
		defer free()
		s := &syncer{identity: testIdentity(t, network), journal: k.journal}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err := s.buildWant(ctx, &s.policy, writeRound, writeRound)
		if took := time.Since(began); err == nil || took > 100*time.Millisecond {
			t.Errorf("a question that may take 100 ms took %v (%v)", took, err)
		}
		<-time.After(5 * time.Second)
		if k.err() == nil {
			t.Error("the disk has hung for 5 s, and the node goes on signing")
		}
	})
}

func TestKeeperSeesHang(t *testing.T) {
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
		if k.err() == nil || len(k.announced) > 0 {
			t.Errorf("after a hang of 5 s: fault %v, %d announced", k.err(), len(k.announced))
		}
		free()
		<-time.After(2 * keepRetry)
		if k.err() != nil || len(k.announced) != maxQueued {
			t.Errorf("after the hang: fault %v, %d announced, want %d", k.err(), len(k.announced), maxQueued)
		}
	})
}

// A fetched certificate reaches the disk after the syncer gave up. No peer is asked for it again, so the
// keeper must announce it.
func TestLateFetchedCertificate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := writeNetwork(t)
		k := newTestKeeper(t, network)
		time.AfterFunc(time.Minute, hangDisk(k.journal))
		go k.Run(t.Context())
		_, err := k.keepFetched(t.Context(), []*consensus.Certificate{network.Certify(t, writeRound, 1)})
		<-time.After(2 * time.Minute)
		if err == nil || len(k.announced) != 1 || k.err() != nil {
			t.Errorf("keepFetched: %v; %d announced, want 1; fault: %v", err, len(k.announced), k.err())
		}
	})
}

// The probe of free space reports a disk that hangs, asks it only once, and does not hold up a stop.
func TestDiskProbeHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan health.Machine)
		defer close(answer)
		var calls atomic.Int32
		probe := &diskProbe{inspect: func() health.Machine {
			calls.Add(1)
			return <-answer
		}}
		probe.last.Store(new(health.Machine))
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { probe.Run(ctx) })
		<-time.After(time.Hour)
		if probe.lastResult().FreeErr == nil || calls.Load() != 1 {
			t.Errorf("%+v after %d calls", probe.lastResult(), calls.Load())
		}
		answer <- health.Machine{Free: 7}
		<-time.After(health.Period + time.Second) // the next call hangs too
		if got := probe.lastResult(); got.Free != 7 || got.FreeErr != nil {
			t.Errorf("%+v after the disk has answered", got)
		}
		cancel()
		running.Wait()
	})
}

// Each commit with a new certificate takes longer than the journal waits, and rounds are short. The keeper
// must announce certificates all the same.
func TestKeeperOnSlowDisk(t *testing.T) {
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
			t.Errorf("%d of 30 certificates announced", len(k.announced))
		}
		<-time.After(time.Minute)
		if len(k.announced) != 30 {
			t.Errorf("%d of 30 certificates announced a minute later", len(k.announced))
		}
	})
}

// A certificate that the disk commits late is due at once. The keeper must announce it before the writer can
// store it, or the node never shows its prices as stored.
func TestKeeperIsFirstAfterHang(t *testing.T) {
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
			t.Errorf("%d certificates announced when the disk answers, want 1", len(k.announced))
		}
	})
}
