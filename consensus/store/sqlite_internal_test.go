package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// hangingDisk is an SQL driver whose calls ignore their context, as a system call does.
type hangingDisk struct {
	released chan struct{}
	calls    atomic.Int32
}

var errReleased = errors.New("the disk is back")

func (d *hangingDisk) Driver() driver.Driver { return nil }

func (d *hangingDisk) Connect(context.Context) (driver.Conn, error) {
	d.calls.Add(1)
	<-d.released
	return nil, errReleased
}

func (d *hangingDisk) Close() error {
	<-d.released
	return nil
}

// openOnHangingDisk returns an SQLite database whose disk hangs for an hour.
func openOnHangingDisk(t *testing.T) (Prices, *hangingDisk) {
	t.Helper()
	opened, err := Open(t.Context(), "sqlite:"+filepath.Join(t.TempDir(), "prices.db"))
	if err != nil {
		t.Fatal(err)
	}
	p, _ := opened.(*prices)
	s, _ := p.database.(*sqliteFile)
	_ = s.db.Close()
	disk := &hangingDisk{released: make(chan struct{})}
	s.db = sql.OpenDB(disk)
	time.AfterFunc(time.Hour, func() { close(disk.released) })
	t.Cleanup(func() {
		<-disk.released
		_ = p.Close()
	})
	return p, disk
}

func TestSQLiteCallsTimeOutOnHungDisk(t *testing.T) {
	t.Parallel()
	rows := make([]consensus.Row, 10)
	second := func(_ any, err error) error { return err }
	for name, call := range map[string]func(context.Context, Prices) error{
		"Check":  func(ctx context.Context, p Prices) error { return second(p.Check(ctx)) },
		"Price":  func(ctx context.Context, p Prices) error { return second(p.Price(ctx, signing.Digest{})) },
		"List":   func(ctx context.Context, p Prices) error { return second(p.List(ctx, Query{})) },
		"Read":   func(ctx context.Context, p Prices) error { return second(p.Read(ctx, rows, nil)) },
		"Insert": func(ctx context.Context, p Prices) error { return second(p.Insert(ctx, rows)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p, disk := openOnHangingDisk(t)
				for _, timeout := range slices.Repeat([]time.Duration{time.Second, 2 * time.Hour}, 10) {
					began := time.Now()
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					err := call(ctx, p)
					cancel()
					if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != min(timeout, callTimeout) {
						t.Fatalf("timeout %v: got %v after %v, want DeadlineExceeded after %v",
							timeout, err, time.Since(began), min(timeout, callTimeout))
					}
				}
				if hanging := disk.calls.Load(); hanging != maxConns {
					t.Errorf("%d goroutines wait for the disk, want %d", hanging, maxConns)
				}
				<-disk.released
				if err := call(t.Context(), p); !errors.Is(err, errReleased) {
					t.Errorf("after the disk recovered: got %v, want the driver's errReleased", err)
				}
			})
		})
	}
}

func TestSQLiteCloseTimesOutOnHungDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, _ := openOnHangingDisk(t)
		began := time.Now()
		if err := p.Close(); err == nil || time.Since(began) > 10*time.Second {
			t.Errorf("Close = %v after %v, want an error within 10s", err, time.Since(began))
		}
	})
}

func TestTableMatchesSQLite(t *testing.T) {
	t.Parallel()
	db, err := file.Open(t.Context(), filepath.Join(t.TempDir(), "prices.db"), file.Prices())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var inFile string
	const names = "SELECT group_concat(name, ', ' ORDER BY name) FROM pragma_table_xinfo('prices')"
	if err := db.QueryRowContext(t.Context(), names).Scan(&inFile); err != nil {
		t.Fatal(err)
	}
	inTable := strings.Join(slices.Sorted(strings.SplitSeq(columns.All().String(), ", ")), ", ")
	if inFile != inTable {
		t.Errorf("the migrations in internal/file/prices create\n%s\nbut columns.go has\n%s", inFile, inTable)
	}
}
