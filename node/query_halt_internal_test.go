package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/history"
)

// A 404 has no halted field, so the TypeScript and Python clients recognize a halt by these words.
func TestHaltedPairWithoutPriceIsReportedAsHalted(t *testing.T) {
	t.Parallel()
	n := &Node{identity: testIdentity(t, writeNetwork(t))}
	n.history = history.NewWithClock(n.policy, n.Address(), n.now)
	pair := n.policy.Pairs[0]
	n.history.Fetched(consensus.Attempt{Round: n.currentRound()}, []price.Quote{{Pair: pair, Err: price.ErrHalted}})
	if _, err := n.Latest(pair); !errors.Is(err, api.ErrNotFound) || !strings.Contains(err.Error(), " is halted") {
		t.Errorf(`got %v, want ErrNotFound with " is halted"`, err)
	}
}
