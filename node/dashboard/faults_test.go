package dashboard_test

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/node/dashboard"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// The log says why the chart and the rounds are missing. The page does not.
func TestCausesAreLogged(t *testing.T) {
	t.Parallel()
	const secret = "user=oracle"
	node := healthy(t, 4, 1)
	node.err = errors.New(secret)
	var log strings.Builder
	ctx := faultlog.New(slog.New(slog.NewTextHandler(&log, nil))).Attach(t.Context())
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/?chart=Day", http.NoBody)
	w := httptest.NewRecorder()
	dashboard.New(node, "v2.0.0").ServeHTTP(w, r)
	if w.Code != http.StatusOK || strings.Contains(w.Body.String(), secret) {
		t.Errorf("%d %s", w.Code, words(w.Body.String()))
	}
	if strings.Count(log.String(), secret) != 2 {
		t.Errorf("the log has:\n%s", &log)
	}
}
