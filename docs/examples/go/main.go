// Command go prints a pair's latest price and then follows the node's event stream. It prints only prices
// that a quorum has signed.
//
// Usage:
//
//	go run ./docs/examples/go URL PAIR NETWORK QUORUM ROSTER|ADDRESS...
//
// QUORUM is ignored if the roster has quorum lines. Restart the command after the roster changes.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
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
	r := reader{url: os.Args[1], pair: os.Args[2], network: os.Args[3], verifier: verifier}
	for path := "/v1/prices/latest?pair="; ; path = "/v1/stream?pair=" {
		if err := r.read(path); err != nil {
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
	event              string          // ID of the last event, for resuming the stream
	round              consensus.Round // round of the last price printed
}

// read requests path and prints the price, or the stream of prices, in the response.
func (r *reader) read(path string) error {
	const idleTimeout = 30 * time.Second // a node sends a keep-alive every 15 s
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	idle := time.AfterFunc(idleTimeout, cancel)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url+path+r.pair, http.NoBody)
	if err != nil {
		return err
	}
	request.Header.Set("Last-Event-ID", r.event)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", request.URL, response.Status)
	}
	if response.Header.Get("Content-Type") == "application/json" {
		var latest struct{ Proof consensus.Row }
		if err := json.NewDecoder(response.Body).Decode(&latest); err != nil {
			return err
		}
		return r.print(&latest.Proof)
	}
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		idle.Reset(idleTimeout)
		switch name, value, _ := strings.Cut(lines.Text(), ": "); name {
		case "id":
			r.event = value
		case "data":
			var row consensus.Row
			if err := json.Unmarshal([]byte(value), &row); err != nil {
				return err
			}
			if err := r.print(&row); err != nil {
				return err
			}
		}
	}
	return lines.Err()
}

// print verifies a row, and prints it if it belongs to the expected network and pair and is newer than the
// last one.
func (r *reader) print(row *consensus.Row) error {
	if err := r.verifier.Verify(row); err != nil {
		return err
	}
	if row.Network == r.network && string(row.Pair) == r.pair && row.Round() > r.round {
		r.round = row.Round()
		fmt.Printf("%s %s, observed %s ago\n", row.Pair, row.Price, time.Since(row.ObservedTime.UTC()).Round(time.Millisecond))
	}
	return nil
}
