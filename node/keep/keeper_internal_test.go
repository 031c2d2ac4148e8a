package keep

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/repair/finality"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const writeRound = consensus.Round(1_763_800_200)

func writeNetwork(t *testing.T) *storetest.Network {
	t.Helper()
	return storetest.NewNetwork(t, "write", 5, 3)
}

// testKeeper is a keeper with a journal of its own.
type testKeeper struct {
	*Keeper
	announced chan *consensus.Certificate
}

func newTestKeeper(t *testing.T, network *storetest.Network) testKeeper {
	t.Helper()
	env := environment.Env{Policy: network.Policy, Key: forge.Keys(t, 1)[0], Now: time.Now, Log: slog.New(slog.DiscardHandler)}
	engine := consensus.NewEngine(env.Policy, env.Key)
	attestations := finality.Open(env.Policy, filepath.Join(t.TempDir(), "unsettled.json"), env.Now)
	announced := make(chan *consensus.Certificate, 2*maxQueued)
	announce := func(kept, _ []*consensus.Certificate) {
		for _, c := range kept {
			announced <- c
		}
	}
	return testKeeper{announced: announced, Keeper: New(Parts{
		Env: env, Journal: storetest.Journal(t, "write"), Attestations: attestations, Engine: engine,
		Announce:       announce,
		WakeReconciler: make(chan struct{}, 1),
	})}
}

// A certificate that is complete at shutdown is still written, and the journal is not reported as faulty.
func TestKeeperWritesQueuedCertificateAtShutdown(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	k.Enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
	k.Run(ctx)
	k.KeepWaiting(ctx)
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
		free := storetest.HangDisk(k.Journal)
		defer free()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err := k.Journal.Index(ctx, writeRound, writeRound)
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
		free := storetest.HangDisk(k.Journal)
		for i := range consensus.Round(maxQueued + 1) {
			k.Enqueue([]*consensus.Certificate{network.Certify(t, writeRound+i, 1)})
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
		time.AfterFunc(time.Minute, storetest.HangDisk(k.Journal))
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
		storetest.ReplaceCommit(k.Journal, func(tx *sql.Tx) error {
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
			k.Enqueue([]*consensus.Certificate{network.Certify(t, writeRound+i, 1)})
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
		free := storetest.HangDisk(k.Journal)
		k.Enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
		go k.Run(t.Context())
		<-time.After(time.Minute + time.Second)
		free()
		synctest.Wait()
		if len(k.announced) != 1 {
			t.Errorf("%d certificates announced when the disk recovered, want 1", len(k.announced))
		}
	})
}

// A new roster file may arrive while a certificate is queued for the journal.
func TestKeeperDropsCertificateInvalidatedByNewRoster(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	overtaken := network.Certify(t, writeRound+1, 2)
	k.Engine.Certified(overtaken)
	k.Enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1), overtaken})
	k.Policy.Dated = network.RaisedAt(t, writeRound+1)
	k.KeepWaiting(t.Context())
	if open := k.Engine.ToObserve(overtaken.Attempt); len(k.announced) != 1 || len(open) != 1 {
		t.Errorf("got %d announcements and open pairs %v, want one of each", len(k.announced), open)
	}
}

// A new roster file invalidates a certificate while it is being written. The certificate is reconciled, and isn't
// served after a restart.
func TestRosterChangeDuringWriteWakesReconciler(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	raised := network.RaisedAt(t, writeRound)
	k := newTestKeeper(t, network)
	k.Announce = func(_, _ []*consensus.Certificate) { k.Policy.Dated = raised }
	k.Enqueue([]*consensus.Certificate{network.Certify(t, writeRound, 1)})
	k.KeepWaiting(t.Context())
	if len(k.WakeReconciler) == 0 {
		t.Error("WakeReconciler is empty, want a signal for the reconciler")
	}

	k.Now = writeRound.Start
	engine := consensus.NewEngine(k.Policy, k.Key)
	restored, _, err := Restore(t.Context(), k.Env, k.Journal, k.Attestations, engine)
	if err != nil {
		t.Fatal(err)
	}
	if len(restored) > 0 || engine.LastPrice("ETH-USD").Round != 0 {
		t.Error("the invalidated price is the latest after a restart, want no price")
	}
}
