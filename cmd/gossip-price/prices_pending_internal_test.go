package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// Both pairs have a stored round, and ETH-USD has a pending one after it.
func TestPricesAtIncludesPendingPrices(t *testing.T) {
	t.Parallel()
	const round = 1_763_800_200
	network := storetest.NewNetwork(t, "acme", 1, 1)
	network.Pairs = []price.Pair{"BTC-USD", "ETH-USD"}
	stored := network.Certify(t, round-600, 1).Row("acme", "BTC-USD")
	stored.CreatedTime = stored.RoundTime
	pending := network.Certify(t, round, 2).Row("acme", "ETH-USD")
	latest := map[string]consensus.Row{"BTC-USD": stored, "ETH-USD": pending}
	// The first element of a URL's path names a route that the proxy fails to serve.
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		broken, route, _ := strings.Cut(r.URL.Path[1:], "/")
		if path.Base(route) == broken {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		switch "/" + route {
		case "/v1/pairs":
			fmt.Fprint(w, `{"pairs": [{"pair": "BTC-USD"}, {"pair": "ETH-USD"}]}`)
		case "/v1/prices/latest":
			_ = json.NewEncoder(w).Encode(map[string]any{"proof": latest[r.FormValue("pair")]})
		case "/v1/prices":
			_ = json.NewEncoder(w).Encode(map[string]any{"prices": []consensus.Row{stored}})
		case "/v1/rounds":
			fmt.Fprint(w, `{"rounds": [{"prices": [{"pair": "BTC-USD"}, {"pair": "ETH-USD"}]}]}`)
		default: // as behind deploy/nginx
			http.NotFound(w, r)
		}
	}))
	defer node.Close()
	pricesAt := func(args string) []string {
		return strings.Fields(fmt.Sprint("prices --json --at ", round+1, " --url ", node.URL, args))
	}
	for args, want := range map[string]consensus.Row{
		"/none": pending, "/rounds": pending, "/pairs": pending, "/none --pair ETH-USD": pending, "/none --pair BTC-USD": stored,
	} {
		if out := expect(t, 0, want.ID.String(), "", "", pricesAt(args)...); strings.Count(out, "\n") != 1 {
			t.Errorf("%s: printed %s, want only %s", args, out, want.ID)
		}
	}
	if out := expect(t, exitFailure, "", "HTTP 502", "", pricesAt("/latest")...); out != "" {
		t.Errorf("without pending prices: printed %s, want only an error that names the status", out)
	}
}
