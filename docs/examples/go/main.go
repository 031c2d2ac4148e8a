// Command go prints a pair's latest price and then follows the node's event stream. It uses package
// node/client, so it prints only prices that a quorum has signed.
//
// Usage:
//
//	go run ./docs/examples/go -max-age DURATION URL PAIR NETWORK QUORUM ROSTER|ADDRESS...
//
// A faulty node can replay an old price with valid signatures, so set -max-age to a few times the interval between
// your network's prices. The command logs an error instead of printing an older price, and when the last price
// reaches that age. It exits if the node serves another network.
//
// QUORUM is ignored if the roster has quorum lines. The roster is read once, so restart the command with the new
// file before a roster change takes effect.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/client"
)

func main() {
	maxAge := flag.Duration("max-age", 0, "reject a price whose round started more than `DURATION` ago")
	flag.Parse()
	args := flag.Args()
	if len(args) < 5 {
		log.Fatal("usage: -max-age DURATION URL PAIR NETWORK QUORUM ROSTER|ADDRESS...")
	}
	if *maxAge <= 0 {
		log.Fatal("set -max-age to a few times the interval between your network's prices, such as 1m for the devnet")
	}
	quorum, err := strconv.Atoi(args[3])
	if err != nil || quorum < 1 {
		log.Fatal("QUORUM must be a positive integer")
	}
	members, err := readRoster(args[4:])
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(args[0], client.Config{Network: args[2], Roster: members, Quorum: quorum, MaxAge: *maxAge})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(follow(context.Background(), c, args[1], os.Stdout, log.Default()))
}

// follow prints a pair's prices until ctx is canceled, or the arguments turn out to be wrong. It logs other errors.
func follow(ctx context.Context, c *client.Client, pair string, out io.Writer, log *log.Logger) error {
	var newest time.Time
	handle := func(p client.Price, err error) (fatal error) {
		isWrongNetwork := errors.Is(err, client.ErrMismatch) && newest.IsZero()
		switch {
		case isWrongNetwork, errors.Is(err, client.ErrUsage), errors.Is(err, context.Canceled):
			return err
		case err != nil:
			log.Print(err)
		case p.RoundTime.After(newest): // a new stream starts with the latest price again
			newest = p.RoundTime
			fmt.Fprintf(out, "%s %s, observed %s ago\n", p.Pair, p.Price, time.Since(p.ObservedTime).Round(time.Millisecond))
		}
		return nil
	}
	for {
		for p, err := range c.Stream(ctx, pair) {
			if err := handle(p, err); err != nil {
				return err
			}
		}
		// The node has sent an invalid row, or a proxy forbids streams. Poll once, and try again.
		if err := handle(c.Latest(ctx, pair)); err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
}

// readRoster returns the content of a roster file, or turns a list of addresses into one.
func readRoster(args []string) ([]byte, error) {
	if len(args) == 1 && !strings.HasPrefix(strings.ToLower(args[0]), "0x") {
		return os.ReadFile(args[0])
	}
	var list []byte
	for _, arg := range args {
		// Reject other roster syntax, because a date would lose its member when the shell splits a line into words.
		address, err := signing.ParseAddress(strings.Replace(arg, "0X", "0x", 1))
		if err != nil {
			return nil, fmt.Errorf("%q is not an address: expected 0x, 40 hex digits and a valid checksum", arg)
		}
		list = fmt.Appendln(list, address)
	}
	return list, nil
}
