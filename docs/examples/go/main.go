// Command go prints a pair's latest price and then follows the node's event stream. It prints only prices
// that a quorum has signed.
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
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// timeout limits the wait for a response or an event. An idle stream sends a keep-alive every 15 s.
const timeout = 30 * time.Second

// defaultMaxAge is long enough for any network, because rounds and GP_HEARTBEAT last at most a day.
const defaultMaxAge = 25 * time.Hour

var errWrongNetwork = errors.New("wrong network")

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
	verifier, err := newVerifier(args[4:], quorum)
	if err != nil {
		log.Fatal(err)
	}
	r := reader{
		url: args[0], pair: args[1], network: args[2], maxAge: *maxAge, verifier: verifier,
		out: os.Stdout, log: log.Default(),
	}
	log.Fatal(r.run())
}

// newVerifier creates a verifier from a list of addresses or from the path of a roster file.
func newVerifier(args []string, quorum int) (*consensus.Verifier, error) {
	if len(args) > 1 || strings.HasPrefix(strings.ToLower(args[0]), "0x") {
		members, err := parseAddresses(args)
		if err != nil {
			return nil, err
		}
		isMember := func(a signing.Address) bool { return slices.Contains(members, a) }
		return consensus.NewVerifier(isMember, quorum), nil
	}
	text, err := os.ReadFile(args[0])
	if err != nil {
		return nil, err
	}
	dated, err := roster.Parse(bytes.NewReader(text), quorum)
	if err != nil {
		return nil, err
	}
	policy := consensus.Policy{Dated: dated}
	return policy.Verifier(), nil
}

// parseAddresses parses addresses in lower case, upper case or EIP-55 checksum form. It rejects other roster
// syntax, because ignoring a member's dates would accept signatures that the roster does not.
func parseAddresses(args []string) ([]signing.Address, error) {
	var addresses []signing.Address
	for _, arg := range args {
		address, err := signing.ParseAddress(strings.Replace(arg, "0X", "0x", 1))
		if err != nil {
			return nil, fmt.Errorf("%q is not an address: expected 0x, 40 hex digits and a valid checksum", arg)
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}

type reader struct {
	url, pair, network string
	maxAge             time.Duration
	verifier           *consensus.Verifier
	out                io.Writer
	log                *log.Logger
	event              string          // ID of the last event, for resuming the stream
	round              consensus.Round // round of the newest verified price
	expiry             *time.Timer     // fires when the last price printed reaches maxAge
}

// run prints prices until the node turns out to serve another network. It logs other errors and retries.
func (r *reader) run() error {
	for {
		for _, step := range []func() error{r.printLatest, r.follow} {
			err := step()
			if errors.Is(err, errWrongNetwork) {
				return err
			}
			if err != nil {
				r.log.Print(err)
			}
		}
		time.Sleep(time.Second) // the stream can close at any time, so reconnect
	}
}

// get requests a route for the reader's pair, and returns the body of a successful response.
func (r *reader) get(ctx context.Context, route string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url+route+"?pair="+r.pair, http.NoBody)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Last-Event-ID", r.event)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		_ = response.Body.Close()
		return nil, fmt.Errorf("%s: %s", request.URL, response.Status)
	}
	return response.Body, nil
}

// printLatest prints the node's latest price.
func (r *reader) printLatest() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	body, err := r.get(ctx, "/v1/prices/latest")
	if err != nil {
		return err
	}
	defer body.Close()
	var latest struct{ Proof consensus.Row }
	if err := json.NewDecoder(body).Decode(&latest); err != nil {
		return err
	}
	return r.print(&latest.Proof)
}

// follow prints new prices until the event stream closes or falls silent.
func (r *reader) follow() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	idle := time.AfterFunc(timeout, cancel)
	defer idle.Stop()
	body, err := r.get(ctx, "/v1/stream")
	if err != nil {
		return err
	}
	defer body.Close()
	var eventType string
	lines := bufio.NewScanner(body)
	for lines.Scan() {
		idle.Reset(timeout)
		switch name, value, _ := strings.Cut(lines.Text(), ": "); name {
		case "id":
			r.event = value
		case "event":
			eventType = value
		case "data":
			if err := r.handle(eventType, value); err != nil {
				return err
			}
		}
	}
	return lines.Err()
}

// handle processes one event. It ignores unknown types, which a later version of the node may add.
func (r *reader) handle(eventType, data string) error {
	switch eventType {
	case "certificate", "stored":
		var row consensus.Row
		if err := json.Unmarshal([]byte(data), &row); err != nil {
			return err
		}
		return r.print(&row)
	case "missed": // the node restarted or this reader fell behind, so the latest price may never be streamed
		if err := r.printLatest(); err != nil {
			r.log.Print(err) // the stream itself still works
		}
	}
	return nil
}

// print verifies a row, and prints it if it is the pair's newest so far and within the maximum age. A stream sends
// each row twice, and not always in round order.
func (r *reader) print(row *consensus.Row) error {
	if err := r.verifier.Verify(row); err != nil {
		return err
	}
	if row.Network != r.network {
		return fmt.Errorf("%w: the node's price is for %q, not %q; check URL and NETWORK", errWrongNetwork, row.Network, r.network)
	}
	if string(row.Pair) != r.pair || row.Round() <= r.round {
		return nil
	}
	r.round = row.Round()
	start := r.round.Start()
	remaining := r.maxAge - max(time.Since(start), 0)
	if remaining < 0 {
		r.logStale(start) // keep the stream open, because a newer price may follow
		return nil
	}
	if r.expiry != nil {
		r.expiry.Stop()
	}
	r.expiry = time.AfterFunc(remaining, func() { r.logStale(start) })
	age := time.Since(row.ObservedTime.UTC()).Round(time.Millisecond)
	fmt.Fprintf(r.out, "%s %s, observed %s ago\n", row.Pair, row.Price, age)
	return nil
}

// logStale reports that the newest price is too old to use.
func (r *reader) logStale(roundStart time.Time) {
	r.log.Printf("the %s price is stale: it is %s old, and the maximum age is %s; try another node or raise -max-age",
		r.pair, time.Since(roundStart).Round(time.Second), r.maxAge)
}
