// Command go prints a pair's latest price and then follows the node's event stream. It uses package
// node/client, so it prints only prices that a quorum has signed.
//
// Usage:
//
//	go run ./docs/examples/go [-max-age DURATION] URL PAIR NETWORK QUORUM ROSTER|ADDRESS...
//
// A faulty node can replay an old price with valid signatures, so set -max-age to a few times the interval between
// your network's prices. The command logs an error instead of printing an older price, and when the last price
// reaches that age. It exits if the node serves another network.
//
// QUORUM is ignored if the roster has quorum lines. The roster is read once, so restart the command with the new
// file before a roster change takes effect.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/client"
)

// defaultMaxAge is long enough for any network, because rounds and GP_HEARTBEAT last at most a day.
const defaultMaxAge = 25 * time.Hour

func main() {
	maxAge := flag.Duration("max-age", defaultMaxAge, "reject a price whose round started more than `DURATION` ago")
	flag.Parse()
	args := flag.Args()
	if len(args) < 5 {
		log.Fatal("usage: [-max-age DURATION] URL PAIR NETWORK QUORUM ROSTER|ADDRESS...")
	}
	if *maxAge <= 0 {
		log.Fatal("-max-age must be positive")
	}
	quorum, err := strconv.Atoi(args[3])
	if err != nil || quorum < 1 {
		log.Fatal("QUORUM must be a positive integer")
	}
	members, err := readRoster(args[4:])
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(args[0], client.Config{
		Network: args[2], Roster: members, Quorum: quorum, MaxAge: *maxAge,

		// Most programs can leave these two out.
		ClockSkew:  defaultMaxAge, // tolerate a slow clock
		HTTPClient: newHTTPClient(http.DefaultTransport, log.Default()),
	})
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
		return readRosterFile(args[0])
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

// readRosterFile drops a roster's comments, because the client would reject one that has a date such as from=2026-01-01.
func readRosterFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := roster.Normalize(bytes.NewReader(data))
	return regexp.MustCompile("#.*").ReplaceAll([]byte(text), nil), err
}

// newHTTPClient shows how to change the way that node/client sends requests. This client follows redirects, and logs
// an outage at once, which a stream reports only when its price becomes stale.
func newHTTPClient(transport http.RoundTripper, log *log.Logger) *http.Client {
	return &http.Client{Transport: outageLogger{transport, log}, Timeout: 30 * time.Second, CheckRedirect: checkRedirect}
}

type outageLogger struct {
	next http.RoundTripper
	log  *log.Logger
}

func (o outageLogger) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := o.next.RoundTrip(request)
	if err != nil {
		o.log.Printf("%s: %v", request.URL, err)
	} else if response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusTooManyRequests {
		o.log.Printf("%s: %s", request.URL, response.Status)
	}
	return response, err
}

// checkRedirect keeps a password in the node's URL from reaching another server.
func checkRedirect(request *http.Request, via []*http.Request) error {
	if len(via) >= 10 {
		return errors.New("too many redirects")
	}
	if node := via[0].URL; request.URL.Scheme != node.Scheme || request.URL.Host != node.Host {
		request.Header.Del("Authorization")
	}
	return nil
}
