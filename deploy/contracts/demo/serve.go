package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"strconv"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/params"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/node/relay"
)

const (
	pair      = "ETH-USD"
	nodes     = 4
	roundTime = 5 * time.Second
)

// demo is a devnet, a chain and a relay.
type demo struct {
	out     io.Writer
	ports   ports
	dataDir string
	prices  string // value of --prices
	started time.Time
}

// serve runs a demo on free ports until ctx is canceled.
func (p program) serve(ctx context.Context, prices string) error {
	var reserved reservation
	defer reserved.release()
	free, err := reserved.reserveAll(ctx, p.preferred)
	if err != nil {
		return err
	}
	dataDir, err := p.dataDir(free.chain)
	if err != nil {
		return err
	}
	d := demo{out: p.out, ports: free, dataDir: dataDir, prices: prices, started: time.Now()}
	return d.run(ctx)
}

func (d demo) run(ctx context.Context) error {
	settings := d.relaySettings()
	payer, _, err := signing.LoadOrCreateKey(settings.KeyPath())
	if err != nil {
		return err
	}
	chain := newChain(d.ports.chain, owner().From, common.Address(payer.Address()))
	defer func() { _ = chain.Close() }()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return devnet.Run(ctx, d.devnetOptions()) })
	g.Go(func() error {
		mine(ctx, chain)
		return nil
	})
	g.Go(func() error {
		err := d.deployContract(ctx, chain.Client())
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the demo was stopped during startup
		}
		if err != nil {
			return err
		}
		return relay.Serve(ctx, settings, slog.New(relayLog{slog.NewTextHandler(d.out, nil), d.out}), "demo")
	})
	d.announceFirstPrice(ctx)
	return g.Wait()
}

func (d demo) devnetOptions() devnet.Options {
	return devnet.Options{
		Nodes:    nodes,
		Interval: roundTime,
		Settle:   2 * time.Second,
		Flush:    2 * time.Second,
		Data:     d.dataDir,
		Pairs:    pair,
		Prices:   d.prices,
		API:      hostPort(d.ports.node),
		Program:  "go run ./cmd/gossip-price",
		Out:      d.out,
		Log:      slog.New(slog.DiscardHandler),
	}
}

func (d demo) relaySettings() config.Relay {
	return config.Relay{
		Nodes:     []string{urlOf(d.ports.node)},
		RPC:       urlOf(d.ports.chain),
		Contract:  signing.Address(contractAddress()),
		Threshold: 100, // ppm; low enough that almost every round is pushed
		Heartbeat: 6 * roundTime,
		MaxFee:    100 * params.GWei,
		MaxSpend:  big.NewInt(params.Ether),
		Pairs:     []price.Pair{pair},
		APIAddr:   hostPort(d.ports.relay),
		DataDir:   d.dataDir,
	}
}

// deployContract waits for the devnet, deploys the contract and prints the demo's addresses.
func (d demo) deployContract(ctx context.Context, chain simulated.Client) error {
	network, err := awaitNetwork(ctx, urlOf(d.ports.node))
	if err != nil {
		return err
	}
	if err := deploy(ctx, chain, network); err != nil {
		return err
	}
	const addresses = "\nChain RPC:     %s\nContract:      %s\nRelay checks:  %s/v1/checks\n\n"
	_, err = fmt.Fprintf(d.out, addresses, urlOf(d.ports.chain), contractAddress(), urlOf(d.ports.relay))
	return err
}

// announceFirstPrice waits until the contract has a price, then prints the command that reads it. It returns
// early if ctx is canceled.
func (d demo) announceFirstPrice(ctx context.Context) {
	const announcement = "\nThe contract has a price after %s. To read it, run this in another terminal:\n\n" +
		"    %s %s --rpc %s\n\n"
	rpc := urlOf(d.ports.chain)
	for global.Wait(ctx, time.Second) {
		if _, err := fetchPrice(ctx, rpc, pair); err == nil {
			fmt.Fprintf(d.out, announcement, time.Since(d.started).Round(time.Second), command, pair, rpc)
			return
		}
	}
}

// relayLog formats the relay's log to match the devnet's output.
type relayLog struct {
	slog.Handler
	out io.Writer
}

// Handle implements slog.Handler.
func (l relayLog) Handle(_ context.Context, r slog.Record) error {
	line := input.FormatClock(r.Time) + "  relay: " + r.Message
	for attribute := range r.Attrs {
		line += "  " + attribute.String()
	}
	_, err := fmt.Fprintln(l.out, line)
	return err
}

const (
	loopback = "127.0.0.1"
	// portsToTry limits the search for a free port, and thus the number of data directories left behind.
	portsToTry = 50
)

// ports lists the ports on which a demo listens.
type ports struct{ chain, node, relay int }

func hostPort(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }

func urlOf(port int) string { return "http://" + hostPort(port) }

// reservation claims TCP ports against other demos before anything listens on them. It does so by binding the
// UDP ports with the same numbers.
type reservation struct{ locks []io.Closer }

// reserveAll reserves the first free port at or above each preferred port.
func (r *reservation) reserveAll(ctx context.Context, preferred ports) (ports, error) {
	found := preferred
	// Reserve the relay's port before the node's, so that the relay keeps its default if only the node's port
	// is taken.
	for _, port := range []*int{&found.chain, &found.relay, &found.node} {
		free, err := r.reserveFrom(ctx, *port)
		if err != nil {
			return ports{}, err
		}
		*port = free
	}
	return found, nil
}

func (r *reservation) reserveFrom(ctx context.Context, first int) (port int, err error) {
	last := first + portsToTry - 1
	for port = first; port <= last; port++ {
		if err = r.reserve(ctx, port); err == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("find a free port from %d to %d: %w", first, last, err)
}

func (r *reservation) reserve(ctx context.Context, port int) error {
	var system net.ListenConfig
	lock, err := system.ListenPacket(ctx, "udp", hostPort(port))
	if err != nil {
		return err
	}
	probe, err := system.Listen(ctx, "tcp", hostPort(port))
	if err != nil {
		_ = lock.Close()
		return err
	}
	r.locks = append(r.locks, lock)
	return probe.Close()
}

func (r *reservation) release() {
	for _, lock := range r.locks {
		_ = lock.Close()
	}
}
