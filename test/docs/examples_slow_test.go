//go:build slow

package docs_test

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// forgedPrices returns what an attacker between a node and its client could replace a row's price with: an unsigned
// price, alone or next to the real one. JSON parsers differ in whether the first or the last duplicate key wins, and
// in whether case matters.
func forgedPrices() []string {
	const honest = `"price":"2500.25"`
	return []string{
		`"price":"9999.25"`, `"price":"9999.25",` + honest, honest + `,"price":"9999.25"`, `"Price":"9999.25",` + honest,
		honest + `,"PRICE":"9999.25"`, `"price":9999.25`, `"price":["9999.25"]`, `"price":"9999.25","pair":"ETH-USD 9999.25"`,
	}
}

// The examples must print a price that a quorum has signed, and none that was altered in transit.
func TestExamplesPrintOnlySignedPrices(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	command := func(where, name string, arguments ...string) *exec.Cmd {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		t.Cleanup(cancel)
		c := exec.CommandContext(ctx, name, arguments...)
		c.Dir = where
		c.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
		return c
	}
	js := filepath.Join(dir, "js")
	if err := os.CopyFS(js, os.DirFS(root+"docs/examples/js")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*exec.Cmd{
		command(root, "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", filepath.Join(dir, "gossip-price"), "./cmd/gossip-price"),
		command(root, "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", filepath.Join(dir, "follow"), "./docs/examples/go"),
		command(js, "npm", "ci", "--ignore-scripts", "--silent"),
	} {
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", c, err, out)
		}
	}
	var requests atomic.Int32
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		<-r.Context().Done()
	}))
	defer silent.Close()
	member := "0x" + strings.Repeat("1", 40)
	_ = command(root, "timeout", "40", "follow", "-max-age=1m", silent.URL, "ETH-USD", "devnet", "3", member).Run()
	if requests.Load() < 2 {
		t.Errorf("the Go example sent %d requests to an unresponsive node, want a retry", requests.Load())
	}
	node, members := startDevnet(t, dir)
	list, err := os.ReadFile(members)
	if err != nil {
		t.Fatal(err)
	}
	addresses := regexp.MustCompile(`0x[0-9a-fA-F]{40}`).FindAllString(string(list), -1)
	for _, forgery := range append(forgedPrices(), "") {
		url := node
		if forgery != "" {
			url = tamperingProxy(t, node, forgery)
		}
		check := command(js, "node", append([]string{"check.mjs", "devnet", "3"}, addresses...)...)
		check.Stdin = strings.NewReader(fetchRows(t, url))
		// The Go example follows the prices until it is stopped.
		follow := command(root, "sh", append([]string{"-c", `timeout 4 follow -max-age 1m "$@"`, "sh", url, "ETH-USD", "devnet", "3"}, addresses...)...)
		for _, c := range []*exec.Cmd{
			check, follow, command(root, "sh", "docs/examples/read.sh", url, "ETH-USD", "devnet", "3", members, "60"),
		} {
			output, err := c.Output()
			if strings.Contains(string(output), "ETH-USD 9999.25") {
				t.Errorf("%s with %s prints a price that nobody has signed:\n%s", c, forgery, output)
			}
			if honest := strings.Contains(string(output), "ETH-USD 2500.25"); forgery == "" && (!honest || (err != nil && c != follow)) {
				t.Errorf("%s: error %v, want success and the signed price in:\n%s", c, err, output)
			}
		}
	}
}

// fetchRows returns a page of rows exactly as received, one per line.
func fetchRows(t *testing.T, url string) (lines string) {
	t.Helper()
	response, err := http.Get(url + "/v1/prices") //nolint:noctx // the test's timeout applies
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var page struct{ Prices []json.RawMessage }
	if err := json.NewDecoder(response.Body).Decode(&page); err != nil || len(page.Prices) == 0 {
		t.Fatalf("got %d prices (error: %v), want at least one", len(page.Prices), err)
	}
	for _, row := range page.Prices {
		lines += string(row) + "\n"
	}
	return lines
}

// startDevnet runs a devnet with a price of 2500.25 until the test ends. It returns a node's URL and the roster file.
func startDevnet(t *testing.T, dir string) (url, members string) {
	t.Helper()
	prices, data := filepath.Join(dir, "one.csv"), filepath.Join(dir, "net")
	if err := os.WriteFile(prices, []byte("time,close\n2026-01-01T00:00:00Z,2500.25\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	reader, writer := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		err := devnet.Run(ctx, devnet.Options{
			Nodes: 4, Interval: time.Second, Settle: time.Second, Flush: time.Second, Data: data, Pairs: "ETH-USD",
			Prices: prices, API: "127.0.0.1:0", Out: writer, Log: slog.New(slog.DiscardHandler),
		})
		_ = writer.Close()
		ended <- err
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	defer time.AfterFunc(2*time.Minute, cancel).Stop()
	for lines := bufio.NewScanner(reader); lines.Scan(); {
		if found := regexp.MustCompile(`http://\S+:\d+`).FindString(lines.Text()); found != "" {
			url = found
		}
		if strings.Contains(lines.Text(), "nodes agree") && url != "" {
			go func() { _, _ = io.Copy(io.Discard, reader) }() // until the devnet ends
			cluster.Eventually(t, time.Minute, "the devnet stores a price", func() bool {
				page, err := api.NewClient(url).List(ctx, store.Query{})
				return err == nil && len(page.Rows) > 0
			})
			return url, filepath.Join(data, "roster.txt")
		}
	}
	t.Fatal("the devnet printed no round")
	return "", ""
}

// tamperingProxy forwards a node's responses, including streams, and replaces each price with the forgery.
func tamperingProxy(t *testing.T, node, forgery string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, err := http.NewRequestWithContext(r.Context(), http.MethodGet, node+r.URL.String(), http.NoBody)
		if err != nil {
			t.Error(err)
			return
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return // the client has disconnected
		}
		defer response.Body.Close()
		w.Header().Set("Content-Type", response.Header.Get("Content-Type"))
		lines := bufio.NewScanner(response.Body)
		for lines.Buffer(nil, 1<<20); lines.Scan(); {
			_, _ = io.WriteString(w, strings.ReplaceAll(lines.Text(), `"price":"2500.25"`, forgery)+"\n")
			_ = http.NewResponseController(w).Flush()
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}
