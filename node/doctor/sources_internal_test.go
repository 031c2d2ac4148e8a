package doctor

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/health"
)

func TestNodeIsNewOnlyWithoutAnySignOfAPrice(t *testing.T) {
	t.Parallel()
	unpriced := []health.Check{{Name: "price", State: health.Failing}}
	for name, c := range map[string]struct {
		hasJournal bool
		running    []health.Check
		response   string
		want       bool
	}{
		"never started":          {want: true},
		"stopped":                {hasJournal: true},
		"running without prices": {true, unpriced, `{"prices":[]}`, true},
		"running in an outage":   {true, unpriced, `{"prices":[{}]}`, false},
		"invalid response":       {true, unpriced, `<html>`, false},
		"only doctor is offline": {true, []health.Check{{Name: "price", State: health.OK}}, `{"prices":[]}`, false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, c.response)
		}))
		t.Cleanup(server.Close)
		e := examination{cfg: config.Default(), running: c.running}
		e.cfg.DataDir, e.cfg.APIAddr = t.TempDir(), server.Listener.Addr().String()
		if c.hasJournal {
			if err := os.WriteFile(e.cfg.JournalPath(), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := e.isNewNode(t.Context()); got != c.want {
			t.Errorf("%s: isNewNode = %t, want %t", name, got, c.want)
		}
	}
}
