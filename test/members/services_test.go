//go:build slow

package members_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// services holds the processes that all networks share.
type services struct {
	program  string
	postgres *postgrestest.Server
	priceURL string
}

func startServices(t *testing.T) services {
	t.Helper()
	program := cluster.Build(t)
	return services{
		program:  program,
		postgres: postgrestest.Start(t, "-c", "max_connections=400"),
		priceURL: startPriceSource(t, program),
	}
}

// startPriceSource returns the URL of a process that replays prices. Inside the test's own process, the race detector
// would make it too slow for concurrent requests from thirty nodes.
func startPriceSource(t *testing.T, program string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, "replay-prices", "--json", "--addr", "127.0.0.1:0",
		"--also", strings.Join(pairs(), ","))
	command.Env = []string{"HOME=" + t.TempDir()}
	out, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	t.Cleanup(func() { _ = command.Wait() }) // killed through the context
	var served struct {
		URL string `json:"url"`
	}
	must(t, json.NewDecoder(out).Decode(&served))
	if served.URL == "" { // the nodes would query the real exchanges
		t.Fatal("replay-prices printed an empty URL, want its address")
	}
	return served.URL
}

func pairs() (list []string) {
	for i := range pairCount {
		list = append(list, fmt.Sprintf("C%03d-USD", i))
	}
	return list
}
