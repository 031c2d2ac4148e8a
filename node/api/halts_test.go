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
	"github.com/gossip-price/gossip-price/node/history"
)

func TestHaltedPairsBelievesTheMajority(t *testing.T) {
	t.Parallel()
	responses := map[string]string{
		"/halted":  `{"pairs": ["EUR-USD"]}`,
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
		if got := api.HaltedPairs(t.Context(), nodes)["EUR-USD"]; got != want {
			t.Errorf("with the nodes %q, halted is %t, want %t", states, got, want)
		}
	}
}

// restartedInHalt is a node that has only the database's prices, and whose sources report a halt.
type restartedInHalt struct{ *fake }

func (restartedInHalt) Latest(price.Pair) (history.Latest, error) {
	return history.Latest{Halted: true}, api.ErrNotFound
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
		"/v1/halts":         {string(node.rows[0].Pair)},
	} {
		for _, want := range wants {
			if got := get(target).Body.String(); !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want it to contain %s", target, got, want)
			}
		}
	}
}
