package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/status/history"
)

func TestHaltedPairsBelievesTheMajority(t *testing.T) {
	t.Parallel()
	responses := map[string]string{
		"/halted":  `{"pairs": ["EUR-USD"], "filling": ["EUR-USD"]}`,
		"/repeats": `{"pairs": ["EUR-USD", "GBP-USD", "EUR-USD"]}`,
		"/open":    `{"pairs": []}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, responses[strings.TrimSuffix(r.URL.Path, "/v1/halts")])
	}))
	defer server.Close()
	for states, want := range map[string]bool{
		"halted": true, "halted halted open": true, "halted halted broken": true,
		"broken": false, "halted broken": false, "halted open": false, "repeats open": false,
	} {
		var nodes []*api.Client
		for state := range strings.FieldsSeq(states) {
			nodes = append(nodes, api.NewClient(server.URL+"/"+state))
		}
		if halted, filling := api.HaltedPairs(t.Context(), nodes); halted["EUR-USD"] != want || filling["EUR-USD"] != want {
			t.Errorf("with the nodes %q, halted is %v and filling is %v, want EUR-USD in both: %t", states, halted, filling, want)
		}
	}
}

// restartedInHalt is a node that has only the database's prices, and whose sources report a halt.
type restartedInHalt struct{ *fake }

func (restartedInHalt) Latest(price.Pair) (history.Latest, error) {
	return history.Latest{Halted: true, Filling: true}, api.ErrNotFound
}

func (n restartedInHalt) PriceAt(context.Context, price.Pair, time.Time) (consensus.Row, error) {
	return n.rows[0], nil
}

func TestHaltedPairIsServedAfterARestart(t *testing.T) {
	t.Parallel()
	node := restartedInHalt{newFake(t)}
	_, get := serve(t, node)
	for target, wants := range map[string][]string{
		"/v1/prices/latest": {`"halted":true`, node.rows[0].ID.String()},
		"/v1/pairs":         {`"halted":true`},
		"/v1/halts":         {`"pairs":["` + string(node.rows[0].Pair), `"filling":["` + string(node.rows[0].Pair)},
	} {
		for _, want := range wants {
			if got := get(target).Body.String(); !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want it to contain %s", target, got, want)
			}
		}
	}
}

// withoutPrices is a node that has no prices, and whose sources report a halt of EUR-USD.
type withoutPrices struct{ *fake }

func (withoutPrices) Latest(pair price.Pair) (history.Latest, error) {
	return history.Latest{Halted: pair == "EUR-USD"}, api.ErrNotFound
}

func (withoutPrices) PriceAt(context.Context, price.Pair, time.Time) (consensus.Row, error) {
	return consensus.Row{}, api.ErrNotFound
}

func TestMissingLatestPriceReportsAHalt(t *testing.T) {
	t.Parallel()
	_, get := serve(t, withoutPrices{newFake(t)})
	for query, want := range map[string]bool{"pair=EUR-USD": true, "pair=ETH-USD": false, "pair=EUR-USD&at=-1h": false} {
		got := get("/v1/prices/latest?" + query)
		if got.Code != http.StatusNotFound || strings.Contains(got.Body.String(), `"halted":true`) != want {
			t.Errorf("%s: got %d %s, want 404 with halted %t", query, got.Code, got.Body, want)
		}
	}
}
