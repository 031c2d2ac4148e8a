package node

import (
	"log/slog"
	"strings"
	"testing"
)

// Programs read the JSON log of the first release. People read the text.
func TestLoggedRound(t *testing.T) {
	t.Parallel()
	const round = loggedRound(1798047600)
	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("", "round", round)
	slog.New(slog.NewTextHandler(&log, nil)).Info("", "round", round)
	for _, want := range []string{`"round":"17:40:00"`, "round=17:40:00Z"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, &log)
		}
	}
}
