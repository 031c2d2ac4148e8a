package api_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

type nodeWithNewInterval struct{ *fake }

func (nodeWithNewInterval) Policy() consensus.Policy {
	return consensus.Policy{Interval: 601 * time.Second}
}

func TestRoundOfAnEarlierIntervalIsFoundByItsStart(t *testing.T) {
	t.Parallel()
	node := nodeWithNewInterval{newFake(t)}
	_, get := serve(t, node)
	target := fmt.Sprint("/v1/rounds/", node.rows[0].RoundTime.Unix())
	if got := get(target); got.Code != http.StatusOK {
		t.Errorf("%s: got status %d (%s), want 200", target, got.Code, got.Body)
	}
}
