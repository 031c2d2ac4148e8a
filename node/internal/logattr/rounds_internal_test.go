package logattr

import (
	"log/slog"
	"strings"
	"testing"
)

// Programs parse the JSON log, so its format is fixed. The text log is for people.
func TestLoggedRoundHasTimeZoneOnlyInTextLog(t *testing.T) {
	t.Parallel()
	const round = Round(1798047600)
	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("", "round", round)
	slog.New(slog.NewTextHandler(&log, nil)).Info("", "round", round)
	for _, want := range []string{`"round":"17:40:00"`, "round=17:40:00Z"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("want %s in the log, got:\n%s", want, &log)
		}
	}
}
