package faultlog_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

func TestThrottleLimitsLinesPerHour(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		text func(second int) string
		want int
	}{
		"same text":           {func(int) string { return "refused" }, 6},
		"only numbers change": {func(s int) string { return fmt.Sprintf("refused after %ds, id 0x%x", s, s) }, 6},
		"text changes":        {func(s int) string { return strings.Repeat("no ", s) }, 12},
	} {
		warnings := faultlog.Throttle{MinGap: 5 * time.Second, MaxGap: 10 * time.Minute}
		lines := 0
		for second := range 3600 {
			if warnings.Allow(test.text(second), time.Unix(int64(second), 0)) {
				lines++
			}
		}
		if lines != test.want {
			t.Errorf("%s: %d lines, want %d", name, lines, test.want)
		}
	}
}

func TestThrottleResetsAfterQuietPeriodOrRecovery(t *testing.T) {
	t.Parallel()
	warnings := faultlog.Throttle{MinGap: 5 * time.Second, MaxGap: 10 * time.Minute}
	now := time.Unix(0, 0)
	for i := range 10 {
		now = now.Add(5 * time.Minute)
		warnings.Allow(strings.Repeat("no ", i), now)
	}
	now = now.Add(time.Hour)
	if !warnings.Allow("first", now) || !warnings.Allow("second", now.Add(5*time.Second)) {
		t.Error("Allow = false for new faults after a quiet hour, want true")
	}
	warnings.Recovered()
	if !warnings.Allow("second", now.Add(time.Minute)) {
		t.Error("Allow = false for a fault that returns after Recovered, want true")
	}
}
