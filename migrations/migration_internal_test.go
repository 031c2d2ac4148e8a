package migrations

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// Reports become less frequent while a statement runs, and stop when it ends.
func TestProgressReportsBackOffAndStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var reports []time.Duration
		m := migration{progress: func(statement string, running time.Duration) {
			if statement != "ALTER" {
				t.Errorf("reported statement %q, want ALTER", statement)
			}
			reports = append(reports, running)
		}}
		stop := m.reportProgress("ALTER")
		<-time.After(time.Minute)
		stop()
		<-time.After(time.Minute)
		want := []time.Duration{2 * time.Second, 6 * time.Second, 14 * time.Second, 30 * time.Second}
		if !slices.Equal(reports, want) {
			t.Errorf("reported after %v, want %v", reports, want)
		}
	})
}

func TestLockTimeoutErrorNamesTheCause(t *testing.T) {
	t.Parallel()
	timeout := &pgconn.PgError{Code: lockNotAvailable}
	if err := explainLockTimeout(timeout); !errors.Is(err, timeout) || !strings.Contains(err.Error(), "another session") {
		t.Errorf("got %v, want it to mention another session", err)
	}
	other := &pgconn.PgError{Code: "42501"}
	if err := explainLockTimeout(other); err.Error() != other.Error() {
		t.Errorf("got %v, want the unrelated error %v unchanged", err, other)
	}
}

func TestLockIsAwaitedOnlyIfNoSessionOutlastsTheTries(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		freeAfter         time.Duration // when the last session leaves
		isBackup          bool          // or else short queries overlap
		succeeds, holdsUp bool
	}{
		"short backup": {freeAfter: 20 * time.Second, isBackup: true, succeeds: true},
		"long backup":  {freeAfter: time.Hour, isBackup: true},
		"busy table":   {freeAfter: time.Hour, succeeds: true, holdsUp: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var longest time.Duration
			try := func(wait time.Duration) error {
				longest = max(longest, wait)
				if time.Since(began) >= c.freeAfter || !c.isBackup && wait > briefWait {
					return nil
				}
				<-time.After(wait)
				return &pgconn.PgError{Code: lockNotAvailable}
			}
			holders := func() []string {
				if c.isBackup {
					return []string{"backup", time.Now().String()}
				}
				return []string{time.Now().String()}
			}
			err := retryOnLock(lockTimeout, try, func() { <-time.After(tryPause) }, holders)
			if (err == nil) != c.succeeds || (longest > briefWait) != c.holdsUp || time.Since(began) > 2*lockTimeout {
				t.Errorf("%s: got %v after %v, with waits of up to %v; want %+v", name, err, time.Since(began), longest, c)
			}
		})
	}
}
