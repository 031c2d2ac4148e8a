// Command demo shows prices that arrive in a contract. It runs a network of four nodes, an Ethereum chain for
// tests with the contract on it, and a relay, all in this process. With a pair as its argument it reads the
// price from the contract of a demo that runs.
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

// command is how users call this program, for the lines that they copy.
const command = "go run ./deploy/contracts/demo"

const help = `Run a devnet, a test chain with the contract GossipPrice, and a relay, until Ctrl-C:

    %[1]s [--prices FILE]

It uses the ports %[2]d (chain), %[3]d (node) and %[4]d (relay), or the next free ones.

Read a price from the contract of a demo that runs:

    %[1]s ETH-USD [--rpc URL]

Flags:
%[5]s`

// program is what the demo takes from its surroundings.
type program struct {
	out       io.Writer // several goroutines write whole lines to it
	home      func() (string, error)
	preferred ports
}

// run does what the arguments say. Errors in them wrap global.ErrUsage.
func (p program) run(ctx context.Context, arguments []string) error {
	flags := pflag.NewFlagSet("demo", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	prices := flags.String("prices", "auto",
		"CSV `FILE` of prices to replay, with columns such as time and close; live: Coinbase; "+
			"auto: Coinbase, or recorded prices if it can't be reached")
	rpc := flags.String("rpc", "", "`URL` of the chain to read from; default: that of a demo that runs")
	err := flags.Parse(arguments)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return p.printHelp(flags)
	case err != nil:
		return usageError(err.Error())
	case flags.NArg() > 1:
		return usageError("name one pair at most")
	case flags.NArg() == 1 && flags.Changed("prices"):
		return usageError("--prices starts a demo and a pair reads from one: give only one of them")
	case flags.NArg() == 1:
		return p.read(ctx, flags.Arg(0), *rpc)
	case flags.Changed("rpc"):
		return usageError("--rpc needs a pair to read, such as " + pair)
	}
	return p.serve(ctx, *prices)
}

func (p program) printHelp(flags *pflag.FlagSet) error {
	const columns = 100
	_, err := fmt.Fprintf(p.out, help,
		command, p.preferred.chain, p.preferred.node, p.preferred.relay, flags.FlagUsagesWrapped(columns))
	return err
}

// read prints the price of a pair at the chain of a URL, or without a URL at the first demo that runs.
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

// folder returns where a demo keeps its keys and prices. It is named for the chain's port, so two demos that
// run at once never share it.
func (p program) folder(chainPort int) (string, error) {
	home, err := p.home()
	if err != nil {
		return "", fmt.Errorf("find a folder for the demo: %w", err)
	}
	name := "demo"
	if chainPort != p.preferred.chain {
		name = fmt.Sprintf("demo-%d", chainPort)
	}
	return filepath.Join(home, ".gossip-price", name), nil
}

// knownChains returns the URLs at which a demo may run: the preferred one, and those that have a folder.
func (p program) knownChains() []string {
	urls := []string{urlOf(p.preferred.chain)}
	for port := p.preferred.chain + 1; port < p.preferred.chain+portsToTry; port++ {
		if p.hasFolder(port) {
			urls = append(urls, urlOf(port))
		}
	}
	return urls
}

func (p program) hasFolder(chainPort int) bool {
	folder, err := p.folder(chainPort)
	if err != nil {
		return false
	}
	_, err = os.Stat(folder)
	return err == nil
}
