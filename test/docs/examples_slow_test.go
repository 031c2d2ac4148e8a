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

// lies are what somebody between a node and its reader makes of a row's price: one that nobody has signed, alone or
// beside the true one. JSON readers take the first, the last, or either case.
func lies() []string {
	const honest = `"price":"2500.25"`
	return []string{
		`"price":"9999.25"`, `"price":"9999.25",` + honest, honest + `,"price":"9999.25"`, `"Price":"9999.25",` + honest,
		honest + `,"PRICE":"9999.25"`, `"price":9999.25`, `"price":["9999.25"]`, `"price":"9999.25","pair":"ETH-USD 9999.25"`,
	}
}

// TestExamples: the examples print a price that a quorum has signed, and none that somebody on the way has changed.
func TestExamples(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	command := func(where, name string, arguments ...string) *exec.Cmd {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		t.Cleanup(cancel)
		c := exec.CommandContext(ctx, name, arguments...)
		c.Dir = where
		c.Env = append(os.Environ(), "PATH="+folder+":"+os.Getenv("PATH"))
		return c
	}
	js := filepath.Join(folder, "js")
	if err := os.CopyFS(js, os.DirFS(root+"docs/examples/js")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*exec.Cmd{
		command(root, "go", "build", "-buildvcs=false", "-o", filepath.Join(folder, "gossip-price"), "./cmd/gossip-price"),
		command(root, "go", "build", "-buildvcs=false", "-o", filepath.Join(folder, "follow"), "./docs/examples/go"),
		command(js, "npm", "ci", "--ignore-scripts", "--silent"),
	} {
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", c, err, out)
		}
	}
	var asked atomic.Int32
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		<-r.Context().Done()
	}))
	defer silent.Close()
	member := "0x" + strings.Repeat("1", 40)
	_ = command(root, "timeout", "40", "follow", silent.URL, "ETH-USD", "devnet", "3", member).Run()
	if asked.Load() < 2 {
		t.Error("the example in Go waits for a silent node for ever")
	}
	node, members := network(t, folder)
	list, err := os.ReadFile(members)
	if err != nil {
		t.Fatal(err)
	}
	addresses := regexp.MustCompile(`0x[0-9a-fA-F]{40}`).FindAllString(string(list), -1)
	for _, lie := range append(lies(), "") {
		url := node
		if lie != "" {
			url = liar(t, node, lie)
		}
		check := command(js, "node", append([]string{"check.mjs", "devnet", "3"}, addresses...)...)
		check.Stdin = strings.NewReader(rowsOf(t, url))
		// This one follows the prices until it is stopped.
		follow := command(root, "sh", append([]string{"-c", `timeout 4 follow "$@"`, "sh", url, "ETH-USD", "devnet", "3"}, addresses...)...)
		for _, c := range []*exec.Cmd{
			check, follow, command(root, "sh", "docs/examples/read.sh", url, "ETH-USD", "devnet", "3", members),
		} {
			said, err := c.Output()
			if strings.Contains(string(said), "ETH-USD 9999.25") {
				t.Errorf("%s with %s prints a price that nobody has signed:\n%s", c, lie, said)
			}
			if honest := strings.Contains(string(said), "ETH-USD 2500.25"); lie == "" && (!honest || (err != nil && c != follow)) {
				t.Errorf("%s: %v\n%s", c, err, said)
			}
		}
	}
}

// rowsOf returns a page of rows, a row a line, as they came.
func rowsOf(t *testing.T, url string) (lines string) {
	t.Helper()
	answer, err := http.Get(url + "/v1/prices") //nolint:noctx // it lasts as long as the test
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	var page struct{ Prices []json.RawMessage }
	if err := json.NewDecoder(answer.Body).Decode(&page); err != nil || len(page.Prices) == 0 {
		t.Fatalf("%d prices, %v", len(page.Prices), err)
	}
	for _, row := range page.Prices {
		lines += string(row) + "\n"
	}
	return lines
}

// network runs a devnet whose price is 2500.25 until t is over. It returns a node's URL and the file with the members.
func network(t *testing.T, folder string) (url, members string) {
	t.Helper()
	prices, data := filepath.Join(folder, "one.csv"), filepath.Join(folder, "net")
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

// liar passes the answers of a node on, streams too, with a lie for each price.
func liar(t *testing.T, node, lie string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, err := http.NewRequestWithContext(r.Context(), http.MethodGet, node+r.URL.String(), http.NoBody)
		if err != nil {
			t.Error(err)
			return
		}
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			return // the reader is gone
		}
		defer answer.Body.Close()
		w.Header().Set("Content-Type", answer.Header.Get("Content-Type"))
		lines := bufio.NewScanner(answer.Body)
		for lines.Buffer(nil, 1<<20); lines.Scan(); {
			_, _ = io.WriteString(w, strings.ReplaceAll(lines.Text(), `"price":"2500.25"`, lie)+"\n")
			_ = http.NewResponseController(w).Flush()
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}
