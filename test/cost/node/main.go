// Command node is the process that test/cost measures: a complete node that reads prices from memory and
// stores no rows. It runs until it is killed.
//
// Node 0 is the bootstrap node, and prints its address. The others are the members, and print one line per
// certificate: the round's start and the certificate's completion in Unix milliseconds, then one digit per
// pair of the network, which is 1 if the certificate includes the pair.
//
// -baseline also builds this file against the release, so it may use only the API that the release has.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
)

const (
	never    = 10 * time.Hour // longer than any measurement
	variants = 8              // each pair cycles through this many prices, one per second
)

func main() {
	number := flag.Int("number", 0, "node number; 0 is the bootstrap node")
	members := flag.Int("members", 4, "size of the network; the quorum is over two thirds")
	pairs := flag.Int("pairs", 1, "pairs per round")
	interval := flag.Duration("interval", time.Second, "length of a round")
	data := flag.String("data", "", "data directory")
	bootstrap := flag.String("bootstrap", "", "address of the bootstrap node")
	flag.Parse()

	cfg := settings(*number, *members, *pairs)
	cfg.FetchPriceInterval = *interval
	cfg.DataDir = *data
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	parts := node.Parts{Log: log, Now: time.Now}
	if *number == 0 {
		cfg.Bootstrap = true
		b := must(node.NewBootstrap(cfg, parts))
		fmt.Printf("%s/p2p/%s\n", b.Host().Addrs()[0], b.Host().ID())
		check(b.Run(context.Background()))
		return
	}
	cfg.BootstrapAddr = []peer.AddrInfo{*must(peer.AddrInfoFromString(*bootstrap))}
	parts.Source = newSource(*number, *pairs)
	parts.Observe = func(e node.Event) { printCertificate(e, *pairs) }
	check(node.Serve(context.Background(), cfg, parts, "cost"))
}

func settings(number, members, pairs int) config.Config {
	cfg := config.Default()
	cfg.Network = "cost"
	cfg.PrivateKey = key(number)
	for i := range members {
		cfg.Signers = append(cfg.Signers, key(i+1).Address())
	}
	cfg.MinimumSignerCount = 2*members/3 + 1
	cfg.Pairs = make([]price.Pair, pairs)
	for i := range cfg.Pairs {
		cfg.Pairs[i] = price.Pair(fmt.Sprintf("P%04d-USD", i))
	}
	cfg.SettlePeriod = never
	cfg.FlushInterval = never
	cfg.ConnectionAddr = []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	cfg.APIAddr = "127.0.0.1:0"
	return cfg
}

func key(number int) signing.Key { return must(signing.ParseKey(fmt.Sprintf("%064x", number+1))) }

// index returns the number in a pair's name.
func index(pair price.Pair) int { return must(strconv.Atoi(string(pair[1:5]))) }

// source holds precomputed prices for each pair. They differ between nodes and change every second.
type source [][variants]price.Price

func newSource(number, pairs int) source {
	s := make(source, pairs)
	for i := range s {
		for v := range variants {
			s[i][v] = must(price.Parse(fmt.Sprintf("%d.%d%d", 3000+i, v, number)))
		}
	}
	return s
}

// Fetch reports all prices immediately.
func (s source) Fetch(_ context.Context, pairs []price.Pair, found func(price.Quote)) error {
	now := time.Now()
	variant := now.Unix() % variants
	for _, pair := range pairs {
		p := s[index(pair)][variant]
		sources := []price.SourcePrice{{Source: "coinbase", Price: p}}
		found(price.Quote{Pair: pair, Price: p, At: now, Sources: sources})
	}
	return nil
}

func printCertificate(e node.Event, pairs int) {
	if e.Kind != node.Certified {
		return
	}
	c := e.Certificate
	digits := bytes.Repeat([]byte("0"), pairs)
	for _, pair := range c.Pairs {
		digits[index(pair)] = '1'
	}
	fmt.Printf("%d %d %s\n", c.Round.Start().UnixMilli(), c.Completed.UnixMilli(), digits)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
