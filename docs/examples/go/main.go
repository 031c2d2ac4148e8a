// Command go prints a pair's latest price and then follows the node's event stream. It prints only prices
// that a quorum has signed.
//
// Usage:
//
//	go run ./docs/examples/go URL PAIR NETWORK QUORUM ROSTER|ADDRESS...
//
// QUORUM is ignored if the roster has quorum lines. The roster is read once, so restart the command with the new
// file before a roster change takes effect.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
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

func main() {
	if len(os.Args) < 6 {
		log.Fatal("usage: URL PAIR NETWORK QUORUM ROSTER|ADDRESS...")
	}
	quorum, err := strconv.Atoi(os.Args[4])
	if err != nil || quorum < 1 {
		log.Fatal("QUORUM must be a positive integer")
	}
	verifier, err := newVerifier(os.Args[5:], quorum)
	if err != nil {
		log.Fatal(err)
	}
	r := reader{url: os.Args[1], pair: os.Args[2], network: os.Args[3], verifier: verifier, out: os.Stdout}
	if err := r.printLatest(); err != nil {
		log.Print(err)
	}
	for {
		if err := r.follow(); err != nil {
			log.Print(err)
		}
		time.Sleep(time.Second) // the stream can close at any time, so reconnect
	}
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
	verifier           *consensus.Verifier
	out                io.Writer
	event              string          // ID of the last event, for resuming the stream
	round              consensus.Round // round of the last price printed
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
			log.Print(err) // the stream itself still works
		}
	}
	return nil
}

// print verifies a row, and prints it if it belongs to the expected network and pair and is newer than the
// last one. A stream sends each row twice, and not always in round order.
func (r *reader) print(row *consensus.Row) error {
	if err := r.verifier.Verify(row); err != nil {
		return err
	}
	if row.Network == r.network && string(row.Pair) == r.pair && row.Round() > r.round {
		r.round = row.Round()
		age := time.Since(row.ObservedTime.UTC()).Round(time.Millisecond)
		fmt.Fprintf(r.out, "%s %s, observed %s ago\n", row.Pair, row.Price, age)
	}
	return nil
}
