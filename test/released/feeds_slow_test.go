//go:build slow

package released_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// A released node without a feeds file runs with three current nodes that have one. It accepts a pair that only the
// others can price, and its direct price counts toward a quorum with their converted ones.
func TestReleasedNodeSignsWithFeedsFileNodes(t *testing.T) {
	t.Parallel()
	c := newNetwork(t, currentProgram(t))
	released := c.Nodes[1]
	released.Program = releasedProgram(t)

	replay, err := source.NewReplay(source.Recorded(), []price.Pair{"ETH-USD", "ETH-USDT", "USDT-USD"}, time.Minute, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	mocks := http.NewServeMux()
	mocks.Handle("/", replay)
	mocks.HandleFunc("/nav", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"nav": "104.27"}`) })
	server := httptest.NewServer(mocks)
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "feeds.yaml")
	text := `
sources:
  fund: {url: "` + server.URL + `/nav", price: $.nav, pair: ACME-USD}
pairs:
  ACME-USD: {sources: [fund], threshold: 0.1%}
  ETH-USD: {sources: [binance:USDT, okx:USDT, gate:USDT], rule: median}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Settings = append(c.Settings, "GP_PRICEURL="+server.URL, "GP_PAIRS=ETH-USD,ACME-USD", "GP_FETCHPRICEINTERVAL=5s",
		"GP_DEVIATIONTHRESHOLD=0.5%", "GP_HEARTBEAT=10s", "GP_SETTLEPERIOD=1s", "GP_FLUSHINTERVAL=1s")
	for _, p := range c.Nodes[2:] {
		p.Set("GP_FEEDS=" + file)
	}
	c.StartAll()

	if nav := awaitStoredPrice(t, released, "ACME-USD", time.Now()); nav != "104.27" {
		t.Errorf("ACME-USD = %s, want 104.27", nav)
	}
	var response struct {
		Checks []struct{ Name, State, Detail string }
	}
	body, _ := released.Get("/v1/checks")
	if err := json.Unmarshal([]byte(body), &response); err != nil {
		t.Fatal(err)
	}
	for _, check := range response.Checks {
		if check.Name == "settings_agree" && check.State != "ok" {
			t.Errorf("the released node reports %+v, want the state ok", check)
		}
	}
	c.Nodes[4].Stop() // the quorum now needs the released node
	awaitStoredPrice(t, released, "ETH-USD", time.Now())
}
