package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestFollowPrintsOnlyNewerVerifiedPrices(t *testing.T) {
	t.Parallel()
	network := storetest.FixedNetwork(t, "acme", 3, 3)
	verifier, err := newVerifier(spellings(network.Roster)["0x checksum"], 3)
	if err != nil {
		t.Fatal(err)
	}
	encode := func(row consensus.Row) string {
		text, err := json.Marshal(row)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	first := encode(network.Certify(t, 60, 3000).Row("acme", "ETH-USD"))
	second := encode(network.Certify(t, 120, 4000).Row("acme", "ETH-USD"))
	forged := strings.Replace(second, "ETH-USD", "BTC-USD", 1)
	event := func(name, data string) string { return "event: " + name + "\ndata: " + data + "\n\n" }
	missed := event("missed", `{"ask":"/v1/prices"}`)

	tests := []struct {
		name, stream string
		latest       string // empty if the node has no latest price
		want         []string
		wantError    bool
	}{
		{name: "missed", stream: missed + event("certificate", second), latest: first, want: []string{"3000", "4000"}},
		{name: "missed without a latest price", stream: missed + event("stored", second), want: []string{"4000"}},
		{name: "out of order", stream: event("certificate", second) + event("stored", first), want: []string{"4000"}},
		{name: "unknown type", stream: event("other", "{}") + event("certificate", first), want: []string{"3000"}},
		{name: "forged row", stream: event("certificate", forged), wantError: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			url := serveNode(t, test.stream, test.latest)
			r := reader{
				url: url, pair: "ETH-USD", network: "acme", maxAge: math.MaxInt64, verifier: verifier,
				out: &out, log: log.New(t.Output(), "", 0),
			}
			if err := r.follow(); (err != nil) != test.wantError {
				t.Errorf("got error %v, want an error = %t", err, test.wantError)
			}
			var got []string
			for _, match := range regexp.MustCompile(`ETH-USD (\d+)`).FindAllStringSubmatch(out.String(), -1) {
				got = append(got, match[1])
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("printed the prices %v, want %v", got, test.want)
			}
		})
	}
}

// serveNode starts a server with a fixed event stream and latest row, and returns its URL.
func serveNode(t *testing.T, stream, latest string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // closing one test's server also closes the others' idle connections
		switch {
		case r.URL.Path == "/v1/stream":
			fmt.Fprint(w, stream)
		case r.URL.Path == "/v1/prices/latest" && latest != "":
			fmt.Fprintf(w, `{"proof":%s}`, latest)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}
