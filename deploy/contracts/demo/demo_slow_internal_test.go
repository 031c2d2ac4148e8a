//go:build slow

package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// running is a demo in the background.
type running struct {
	out  *screen
	stop func()
}

// start runs a demo with a constant price.
func start(t *testing.T, p program, price string) running {
	file := writeFile(t, "time,close\n2025-11-04T23:00:00Z,"+price+"\n2025-11-04T23:01:00Z,"+price+"\n")
	out := new(screen)
	p.out = out
	ctx, cancel := context.WithCancel(t.Context())
	var ended sync.WaitGroup
	ended.Go(func() {
		if err := p.run(ctx, []string{"--prices", file}); err != nil {
			t.Errorf("the demo failed: %v", err)
		}
	})
	stop := func() {
		cancel()
		ended.Wait()
	}
	t.Cleanup(func() {
		stop()
		if t.Failed() {
			t.Log(out)
		}
	})
	return running{out, stop}
}

// printedArguments waits for the command that reads the price, and returns its arguments.
func (r running) printedArguments(t *testing.T) []string {
	line := regexp.MustCompile(`(?m)^    ` + command + ` (.*)\n`)
	printed := func() bool { return line.MatchString(r.out.String()) }
	cluster.Eventually(t, 3*time.Minute, "the contract has a price", printed)
	return strings.Fields(line.FindStringSubmatch(r.out.String())[1])
}

func expectPrice(t *testing.T, p program, want string, arguments ...string) {
	t.Helper()
	out, err := call(t, p, arguments...)
	if err != nil || !strings.HasPrefix(out, "ETH-USD  "+want+"  observed at ") {
		t.Errorf("%q: %q, %v, want the price %s", arguments, out, err, want)
	}
}

func TestConcurrentDemosServeTheirOwnPrices(t *testing.T) {
	t.Parallel()
	p := newProgram(t, 22800)
	demos := map[string]running{"1234.50": start(t, p, "1234.5"), "777.00": start(t, p, "777")}
	for price, demo := range demos {
		arguments := demo.printedArguments(t)
		expectPrice(t, p, price, arguments...)
		rpc := arguments[len(arguments)-1]
		if !strings.Contains(demo.out.String(), rpc+"\nContract:      "+contractAddress().Hex()) {
			t.Errorf("the demo's output is missing its RPC URL %s or its contract address", rpc)
		}
		if rpc == urlOf(p.preferred.chain) {
			expectPrice(t, p, price, pair)
		}
	}
	_, err := call(t, p, "BTC-USD")
	if err == nil || !strings.Contains(err.Error(), "no price for BTC-USD") {
		t.Errorf("read BTC-USD: error = %v, want it to say that the contract has no price for the pair", err)
	}
}

// Other programs hold the preferred ports. The second run reuses the first run's directory with a new chain.
func TestDemoAvoidsBusyPortsAndRestarts(t *testing.T) {
	t.Parallel()
	p := newProgram(t, 22850)
	otherChain := newChain(p.preferred.chain)
	t.Cleanup(func() { _ = otherChain.Close() })
	otherNode := &httptest.Server{
		Listener: occupy(t, p.preferred.node),
		Config:   &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: time.Minute},
	}
	otherNode.Start()
	t.Cleanup(otherNode.Close)

	first := start(t, p, "3000")
	first.printedArguments(t)
	expectPrice(t, p, "3000.00", pair)
	first.stop()

	start(t, p, "3000").printedArguments(t)
	expectPrice(t, p, "3000.00", "eth-usd")
}
