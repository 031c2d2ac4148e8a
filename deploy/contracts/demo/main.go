// Command demo shows prices that arrive in a contract. It runs a network of four nodes, an Ethereum chain for
// tests with the contract on it, and a relay, all in this process. With a pair as its argument it reads the
// price from the contract of a demo that runs.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/gossip-price/gossip-price/global"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	p := program{
		out:       os.Stdout,
		home:      os.UserHomeDir,
		preferred: ports{chain: 8545, node: 9000, relay: 9001},
	}
	err := p.run(ctx, os.Args[1:])
	if err == nil {
		return
	}
	fmt.Fprintf(os.Stderr, "demo: %v\n", err)
	code := 1
	if errors.Is(err, global.ErrUsage) {
		code = 2
	}
	os.Exit(code) //nolint:forbidigo // this is main
}
