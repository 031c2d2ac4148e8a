package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/api"
)

// pendingFake is a fake that can list its pending round.
type pendingFake struct {
	*fake
	err error
}

func (f pendingFake) SignedPrices(context.Context, store.Query) (store.Page, error) {
	return store.Page{Rows: f.rows}, f.err
}

func TestPendingPricesAreListedOnRequest(t *testing.T) {
	t.Parallel()
	mirror := newFake(t)
	node := pendingFake{fake: newFake(t)}
	onlyStored := []any{nil, nil, nil, nil}
	for name, test := range map[string]struct {
		server api.Node
		query  string
		stored []any // each price's stored field
	}{
		"pending=1":    {node, "pending=1", []any{false, false, nil, nil, nil, nil}},
		"pending=0":    {node, "pending=0", onlyStored},
		"no parameter": {node, "", onlyStored},
		"mirror":       {mirror, "pending=true", onlyStored},
	} {
		_, get := serve(t, test.server)
		response := get("/v1/prices?verify=1&" + test.query)
		var page struct {
			Prices []struct {
				Stored   any
				Verified api.Verified
			}
		}
		if err := json.Unmarshal(response.Body.Bytes(), &page); err != nil {
			t.Fatal(err)
		}
		var stored []any
		for _, p := range page.Prices {
			stored = append(stored, p.Stored)
			if !p.Verified.OK {
				t.Errorf("%s: got %+v, want a verified price", name, p)
			}
		}
		if !slices.Equal(stored, test.stored) {
			t.Errorf("%s: got status %d and stored = %v, want %v", name, response.Code, stored, test.stored)
		}
	}
}

func TestUnreadablePendingPricesAreA503(t *testing.T) {
	t.Parallel()
	_, get := serve(t, pendingFake{fake: newFake(t), err: errors.New("disk error")})
	if response := get("/v1/prices?pending=1"); response.Code != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, want 503", response.Code, response.Body)
	}
}
