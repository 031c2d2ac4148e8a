package migrations

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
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
		stop := m.reportProgress(t.Context(), "ALTER")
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
	timeout := &pgconn.PgError{Code: sqldb.LockNotAvailable}
	if err := explainLockTimeout(timeout); !errors.Is(err, timeout) || !strings.Contains(err.Error(), "another session") {
		t.Errorf("got %v, want it to mention another session", err)
	}
	other := &pgconn.PgError{Code: "42501"}
	if err := explainLockTimeout(other); err.Error() != other.Error() {
		t.Errorf("got %v, want the unrelated error %v unchanged", err, other)
	}
}

func TestLockIsAwaitedBrieflyUnlessTheTableIsNeverFree(t *testing.T) {
	t.Parallel()
	const second = time.Second
	type session struct{ from, until time.Duration }
	overlapping := func(length time.Duration) (queries []session) {
		for from := second - length; from < 5*time.Minute; from += length / 3 {
			queries = append(queries, session{from, from + length})
		}
		return queries
	}
	backup := session{0, time.Hour}
	for name, c := range map[string]struct {
		sessions          []session
		succeeds          bool
		within, maxQueued time.Duration
	}{
		"short backup":          {[]session{{0, 20 * second}}, true, 25 * second, briefWait},
		"long backup":           {[]session{backup}, false, 70 * second, briefWait},
		"query, then a backup":  {[]session{{0, 3 * second}, {4 * second, time.Hour}}, false, 70 * second, lockTimeout},
		"short queries":         {overlapping(6 * second), true, 20 * second, 6 * second},
		"long queries":          {overlapping(45 * second), true, 100 * second, 45 * second},
		"backup during queries": {append(overlapping(6*second), backup), false, 70 * second, briefWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			open := func() (names []string, left time.Duration) {
				for i, s := range c.sessions {
					if now := time.Since(began); s.from <= now && now < s.until {
						names, left = append(names, strconv.Itoa(i)), max(left, s.until-now)
					}
				}
				return names, left
			}
			var queued time.Duration
			try := func(wait time.Duration) error {
				_, left := open()
				queued = max(queued, min(wait, left))
				<-time.After(min(wait, left))
				if left > wait {
					return &pgconn.PgError{Code: sqldb.LockNotAvailable}
				}
				return nil
			}
			holders := func() []string {
				names, _ := open()
				return names
			}
			err := retryOnLock(try, func() { <-time.After(tryPause) }, holders)
			if (err == nil) != c.succeeds || time.Since(began) > c.within || queued > c.maxQueued {
				t.Errorf("%s: got %v after %v, and queries queued for %v; want success = %t within %v, and at most %v",
					name, err, time.Since(began), queued, c.succeeds, c.within, c.maxQueued)
			}
		})
	}
}
