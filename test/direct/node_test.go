//go:build linux && slow

package direct_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// interval is the preset's length of a round. A shorter one would leave no time for paced requests.
const interval = 15 * time.Second

// apiAddress is free, because each node has a namespace of its own.
const apiAddress = "127.0.0.1:21000"

// startNode starts a network of one member, without GP_PRICEURL. It takes a server, which exists only in a namespace.
func (s *server) startNode(program string, settings, coins []string) {
	t := s.t
	t.Helper()
	var log bytes.Buffer
	node := exec.CommandContext(t.Context(), program)
	node.Env = slices.Concat([]string{
		"GODEBUG=netdns=go", // the C library could ask a resolver outside the namespace, through a Unix socket
		"SSL_CERT_FILE=" + s.certificate,
		"GP_DATADIR=" + t.TempDir(),
		"GP_APIADDR=" + apiAddress,
		"GP_MINIMUMSIGNERCOUNT=1",
		"GP_PAIRS=" + strings.Join(coins, "-USD,") + "-USD",
		fmt.Sprint("GP_FETCHPRICEINTERVAL=", interval),
	}, settings)
	node.Stderr = &log
	node.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, node.Start())
	t.Cleanup(func() {
		_ = node.Wait() // the end of the test has killed it
		if t.Failed() {
			t.Logf("the node's log:\n%s", &log)
		}
	})
}

// get returns a response of the node's API, or nil if there is none.
func get(t *testing.T, path string) []byte {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+apiAddress+path, http.NoBody)
	check(t, err)
	response, err := (&http.Client{Timeout: interval}).Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil
	}
	body, err := io.ReadAll(response.Body)
	check(t, err)
	return body
}

// round is the node's record of a round.
type round struct {
	Prices  []signedPrice
	Sources []struct {
		Pair     string
		Recorded bool
		Answers  []answer
	}
}

type signedPrice struct {
	Pair  string
	Price float64 `json:",string"`
}

type answer struct {
	Source, Error   string
	Price           float64 `json:",string"`
	Failed, Excused bool
}

// signedRound returns the round that starts at a time, and whether it has signed prices.
func signedRound(t *testing.T, start time.Time) (r round, ok bool) {
	t.Helper()
	if body := get(t, fmt.Sprint("/v1/rounds/", start.Unix())); body != nil {
		check(t, json.Unmarshal(body, &r))
	}
	return r, len(r.Sources) > 0 && slices.ContainsFunc(r.Prices, func(p signedPrice) bool { return p.Price > 0 })
}

// failures returns why sources failed in the round.
func (r round) failures() (all []string) {
	for _, pair := range r.Sources {
		for _, a := range pair.Answers {
			if a.Failed {
				all = append(all, fmt.Sprintf("%s for %s: %s", a.Source, pair.Pair, a.Error))
			}
		}
	}
	return all
}

// complaints returns the health checks about prices and sources that aren't ok.
func complaints(t *testing.T) (all []string) {
	t.Helper()
	var health struct {
		Checks []struct{ Name, State, Detail string }
	}
	check(t, json.Unmarshal(get(t, "/v1/checks"), &health))
	for _, c := range health.Checks {
		if c.State != "ok" && slices.Contains([]string{"sources", "price", "own_prices", "live_prices"}, c.Name) {
			all = append(all, c.Name+": "+c.Detail)
		}
	}
	return all
}
