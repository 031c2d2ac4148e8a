package read

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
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
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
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
	for flags, want := range map[string]consensus.Row{"": pending, "--pair ETH-USD": pending, "--pair BTC-USD": stored} {
		var out, notes strings.Builder
		command := PricesCommand(&cli.Env{Stdout: &out, Stderr: &notes})
		command.SetArgs(strings.Fields(fmt.Sprint("--json --at ", round+1, " --url ", node.URL, " ", flags)))
		err := command.ExecuteContext(t.Context())
		if err != nil || strings.Count(out.String(), "\n") != 1 || !strings.Contains(out.String(), want.ID.String()) {
			t.Errorf("prices --at %s printed %s%s (error: %v), want only %s", flags, &out, &notes, err, want.ID)
		}
	}
}
