// Command go prints the price of a pair at present, and each later one, if a quorum of the members has signed it.
// usage: go run ./docs/examples/go URL PAIR NETWORK QUORUM ROSTER|ADDRESS..
// QUORUM is not used if the roster has quorum lines. Restart the command when you get a new roster.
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
		log.Fatal("usage: URL PAIR NETWORK QUORUM ROSTER|ADDRESS..")
	}
	quorum, err := strconv.Atoi(os.Args[4])
	if err != nil || quorum < 1 {
		log.Fatal("the quorum is a number from 1 on")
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
		time.Sleep(time.Second) // a stream may end at any time
	}
}

// newVerifier takes addresses, or the path of a roster.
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

// parseAddresses reads addresses in lower case, in upper case or with their EIP-55 checksum.
// It refuses the other words of a roster, because the dates would be lost.
func parseAddresses(args []string) ([]signing.Address, error) {
	var addresses []signing.Address
	for _, arg := range args {
		address, err := signing.ParseAddress(strings.Replace(arg, "0X", "0x", 1))
		if err != nil {
			return nil, fmt.Errorf("%q is not an address: want 0x and 40 hex digits with the right checksum", arg)
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}

type reader struct {
	url, pair, network string
	verifier           *consensus.Verifier
	event              string          // the last one of the stream: it goes on after that one
	round              consensus.Round // of the last price
}

// read prints the prices of an answer: one, or a stream of them.
func (r *reader) read(path string) error {
	const patience = 30 * time.Second // a node sends something every 15 s
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	silence := time.AfterFunc(patience, cancel)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url+path+r.pair, http.NoBody)
	if err != nil {
		return err
	}
	request.Header.Set("Last-Event-ID", r.event)
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", request.URL, answer.Status)
	}
	if answer.Header.Get("Content-Type") == "application/json" {
		var latest struct{ Proof consensus.Row }
		if err := json.NewDecoder(answer.Body).Decode(&latest); err != nil {
			return err
		}
		return r.print(&latest.Proof)
	}
	lines := bufio.NewScanner(answer.Body)
	for lines.Scan() {
		silence.Reset(patience)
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

// print prints a price that is proven and newer than the one before.
func (r *reader) print(row *consensus.Row) error {
	if err := r.verifier.Verify(row); err != nil {
		return err
	}
	if row.Network == r.network && string(row.Pair) == r.pair && row.Round() > r.round {
		r.round = row.Round()
		fmt.Printf("%s %s, seen %s ago\n", row.Pair, row.Price, time.Since(row.ObservedTime.UTC()).Round(time.Millisecond))
	}
	return nil
}
