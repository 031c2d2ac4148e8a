//go:build slow

package relayfaults_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/cluster"
)

const (
	roundTime = 5 * time.Second
	batchSize = 8 // the number of pairs in the network
)

// signedRound records when the test first saw a pair's round signed.
type signedRound struct {
	round uint64
	seen  time.Time
}

// network is a devnet. Its prices move by more than the relays' threshold every round, so every price is due.
type network struct {
	url     string
	name    string
	signers []common.Address // ascending

	mu     sync.Mutex
	signed map[string][]signedRound // by pair, oldest first
}

// pairNames returns the first count pairs of a devnet.
func pairNames(count int) []string {
	pairs := []string{"ETH-USD"}
	for i := 1; i < count; i++ {
		pairs = append(pairs, fmt.Sprintf("TEST%03d-USD", i))
	}
	return pairs
}

func startNetwork(t *testing.T, program string) *network {
	address := fmt.Sprint("127.0.0.1:", freePort(t))
	startProgram(t, program, nil, "devnet", "--api", address, "--data", t.TempDir(),
		"--interval", roundTime.String(), "--pairs", strconv.Itoa(batchSize), "--prices", writeRisingPrices(t))
	n := &network{url: "http://" + address, signed: map[string][]signedRound{}}
	node := api.NewClient(n.url)
	var response struct {
		Network string
		Members []struct{ Address common.Address }
	}
	cluster.Eventually(t, longestWait, "the devnet responds", func() bool {
		return node.Get(t.Context(), "/v1/network", nil, &response) == nil
	})
	n.name = response.Network
	for _, member := range response.Members {
		n.signers = append(n.signers, member.Address)
	}
	slices.SortFunc(n.signers, common.Address.Cmp)
	inBackground(t, func(ctx context.Context) {
		for global.Wait(ctx, time.Second/10) {
			_ = node.Follow(ctx, func() error { return nil }, n.recordRow)
		}
	})
	return n
}

// writeRisingPrices writes a recording in which no price repeats for 80 minutes.
func writeRisingPrices(t *testing.T) string {
	var csv strings.Builder
	csv.WriteString("time,close\n")
	for i := range 1000 {
		at := time.Date(2025, time.November, 4, 0, i, 0, 0, time.UTC)
		// 2% is more than a synthetic pair's own movement can cancel.
		fmt.Fprintf(&csv, "%s,%.2f\n", at.Format(time.RFC3339), 300*math.Pow(1.02, float64(i)))
	}
	file := filepath.Join(t.TempDir(), "prices.csv")
	must(t, os.WriteFile(file, []byte(csv.String()), 0o600))
	return file
}

func (n *network) recordRow(row consensus.Row) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	pair := string(row.Pair)
	n.signed[pair] = append(n.signed[pair], signedRound{uint64(row.Round()), time.Now()})
	return nil
}

// firstAfter returns when a pair's first price after the given round was signed.
func (n *network) firstAfter(pair string, round uint64) (seen time.Time, found bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, signed := range n.signed[pair] {
		if signed.round > round {
			return signed.seen, true
		}
	}
	return time.Time{}, false
}
