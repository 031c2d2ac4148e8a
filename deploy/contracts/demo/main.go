// Command demo shows prices arriving on chain, from a four-node network through a relay to the GossipPrice contract on
// a simulated Ethereum chain, all in one process. It may use the devnet, the relay and the contracts, and listens only
// on loopback.
//
// Given a pair as its argument, it instead reads that pair's price from a running demo.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process immediately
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

// command is how users invoke this program. It appears in the commands that the demo prints.
const command = "go run ./deploy/contracts/demo"

const help = `Run a devnet, a test chain with the GossipPrice contract, and a relay:

    %[1]s [--prices FILE]

The demo listens on ports %[2]d (chain), %[3]d (node) and %[4]d (relay), or on
the next free ports. Press Ctrl-C to stop it.

Read a price from the contract of a running demo:

    %[1]s ETH-USD [--rpc URL]

Flags:
%[5]s`

// program holds the demo's environment, so that tests can replace it.
type program struct {
	out       io.Writer // written concurrently, in whole lines
	home      func() (string, error)
	preferred ports
}

// run parses the arguments and runs the demo. Errors for invalid arguments wrap global.ErrUsage.
func (p program) run(ctx context.Context, arguments []string) error {
	flags := pflag.NewFlagSet("demo", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	prices := flags.String("prices", "auto",
		"CSV `FILE` of prices to replay, with columns such as time and close; \"live\" uses Coinbase, "+
			"and \"auto\" falls back to recorded prices if Coinbase is unreachable")
	rpc := flags.String("rpc", "", "JSON-RPC `URL` to read from (default: find a running demo)")
	err := flags.Parse(arguments)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return p.printHelp(flags)
	case err != nil:
		return usageError(err.Error())
	case flags.NArg() > 1:
		return usageError("expected at most one pair")
	case flags.NArg() == 1 && flags.Changed("prices"):
		return usageError("--prices starts a demo and cannot be combined with a pair to read")
	case flags.NArg() == 1:
		return p.read(ctx, flags.Arg(0), *rpc)
	case flags.Changed("rpc"):
		return usageError("--rpc requires a pair to read, such as " + pair)
	}
	return p.serve(ctx, *prices)
}

func (p program) printHelp(flags *pflag.FlagSet) error {
	const columns = 80
	_, err := fmt.Fprintf(p.out, help,
		command, p.preferred.chain, p.preferred.node, p.preferred.relay, flags.FlagUsagesWrapped(columns))
	return err
}

// read prints a pair's price from the chain at rpc or, if rpc is empty, from the first running demo.
func (p program) read(ctx context.Context, name, rpc string) error {
	wanted, err := input.Pair(name)
	if err != nil {
		return usageError(fmt.Sprintf("pair %.40q: %v", name, err))
	}
	if rpc == "" {
		return printPrice(ctx, p.out, wanted, p.knownChains())
	}
	url, err := input.HTTPURL(rpc)
	if err != nil {
		return usageError("--rpc: " + err.Error())
	}
	return printPrice(ctx, p.out, wanted, []string{url})
}

func usageError(problem string) error {
	return fmt.Errorf("%w: %s; see --help", global.ErrUsage, problem)
}

// dataDir returns the directory for a demo's keys and prices. Its name depends on the chain's port, so that
// concurrent demos never share one.
func (p program) dataDir(chainPort int) (string, error) {
	home, err := p.home()
	if err != nil {
		return "", fmt.Errorf("locate the demo's data directory: %w", err)
	}
	name := "demo"
	if chainPort != p.preferred.chain {
		name = fmt.Sprintf("demo-%d", chainPort)
	}
	return filepath.Join(home, ".gossip-price", name), nil
}

// knownChains returns the RPC URLs at which a demo might be running: the preferred port, and every port that
// has a data directory.
func (p program) knownChains() []string {
	urls := []string{urlOf(p.preferred.chain)}
	for port := p.preferred.chain + 1; port < p.preferred.chain+portsToTry; port++ {
		dataDir, _ := p.dataDir(port) // "" without a home directory
		if _, err := os.Stat(dataDir); err == nil {
			urls = append(urls, urlOf(port))
		}
	}
	return urls
}
