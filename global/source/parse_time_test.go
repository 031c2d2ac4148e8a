package source_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// clocksGoBack holds the moment in 2000 at which each zone's clocks went back. Lord Howe's did so by 30 minutes.
func clocksGoBack() map[string]time.Time {
	return map[string]time.Time{
		"America/New_York":    time.Date(2000, time.October, 29, 6, 0, 0, 0, time.UTC),
		"Europe/Berlin":       time.Date(2000, time.October, 29, 1, 0, 0, 0, time.UTC),
		"Australia/Lord_Howe": time.Date(2000, time.March, 25, 15, 0, 0, 0, time.UTC),
	}
}

// acrossTheChange fetches a price every 10 minutes, from 80 minutes before a zone's clocks go back until 80 minutes
// afterward. quote returns the source's price and its time, and the wanted result.
func acrossTheChange(t *testing.T, keys string, quote func(now, change time.Time) (p int64, at time.Time, want string)) {
	t.Helper()
	for name, change := range clocksGoBack() {
		synctest.Test(t, func(t *testing.T) {
			zone, err := time.LoadLocation(name)
			if err != nil {
				t.Fatal(err)
			}
			global.Wait(t.Context(), time.Until(change.Add(-80*time.Minute)))
			var body atomic.Value
			w := newFundMarket(t, "time: $.t, timezone: "+name+keys, &body)
			for now := time.Now(); now.Before(change.Add(80 * time.Minute)); now = now.Add(10 * time.Minute) {
				global.Wait(t.Context(), time.Until(now))
				p, at, want := quote(now, change)
				body.Store(fmt.Sprintf(`{"p": %d, "t": %q}`, p, at.In(zone).Format(time.DateTime)))
				w.expect(t, "ACME-USD", want)
			}
		})
	}
}

func TestFreshLocalTimeIsAcceptedInTheRepeatedHour(t *testing.T) {
	t.Parallel()
	acrossTheChange(t, "", func(now, _ time.Time) (int64, time.Time, string) { return 5, now.Add(-2 * time.Second), "5" })
}

func TestHourlyLocalTimeIsAcceptedWhenItRepeats(t *testing.T) {
	t.Parallel()
	acrossTheChange(t, ", max_age: 65m", func(now, _ time.Time) (int64, time.Time, string) {
		hour := now.Truncate(time.Hour)
		return hour.Unix(), hour, fmt.Sprint(hour.Unix())
	})
}

func TestStuckLocalTimeStaysStaleWhenTheClockShowsItAgain(t *testing.T) {
	t.Parallel()
	acrossTheChange(t, "", func(now, change time.Time) (int64, time.Time, string) {
		if stuck := change.Add(-20 * time.Minute); now.After(stuck) {
			return 5, stuck, "stale"
		}
		return 5, now, "5"
	})
}
