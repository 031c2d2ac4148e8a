//go:build slow

package dashboard_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// dataDir is a relative path that needs quoting in a shell and escaping in HTML.
const dataDir = `Ann's <b>net & $HOME`

// devnet is a devnet process that replays one price, and keeps its address and its data across restarts.
type devnet struct {
	program, dir, addr string
	process            *exec.Cmd
}

func newDevnet(t *testing.T, program string) *devnet {
	t.Helper()
	d := &devnet{program: program, dir: t.TempDir(), addr: "127.0.0.1:" + strconv.Itoa(cluster.FreePort(t))}
	d.write(t, "one.csv", "time,close\n2026-01-01T00:00:00Z,2500.25\n")
	return d
}

func (d *devnet) write(t *testing.T, name, text string) {
	t.Helper()
	check(t, os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600))
}

func (d *devnet) url() string { return "http://" + d.addr + "/" }

// start returns once the devnet has stored a price.
func (d *devnet) start(t *testing.T, pairs string, flags ...string) {
	t.Helper()
	process := exec.CommandContext(t.Context(), d.program, "devnet", "--data", dataDir, "--api", d.addr,
		"--prices", "one.csv", "--pairs", pairs, "--nodes", "5", "--interval", "1s", "--flush", "1s",
		"--duration", "15m") // in case the test is killed
	process.Args = append(process.Args, flags...)
	process.Dir, process.Env, process.Stderr = d.dir, []string{"HOME=" + d.dir}, t.Output()
	check(t, process.Start())
	t.Cleanup(func() { _ = process.Wait() })
	d.process = process
	cluster.Eventually(t, time.Minute, "the devnet has stored a price", func() bool {
		var prices struct{ Prices []any }
		return api.NewClient(d.url()).Get(t.Context(), "/v1/prices", nil, &prices) == nil && len(prices.Prices) > 0
	})
}

func (d *devnet) stop(t *testing.T, signal syscall.Signal) {
	t.Helper()
	check(t, d.process.Process.Signal(signal))
	_ = d.process.Wait() // reports the signal
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPageOfRunningDevnet(t *testing.T) {
	t.Parallel()
	program := cluster.Build(t)
	for name, test := range map[string]func(*testing.T, *browser, *devnet){
		"lost node":    testLostNode,
		"removed pair": testRemovedPair,
		"old round":    testOldRound,
		"snippets":     testSnippets,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, b := newDevnet(t, program), browse(t)
			d.start(t, "ETH-USD,BTC-USD")
			b.visit(t, d.url(), 1280, "dark")
			test(t, b, d)
		})
	}
}

// shows returns an expression that is true while the page displays a text.
func shows(text string) string { return fmt.Sprintf("document.body?.innerText.includes(%q)", text) }

// waitFor waits until an expression is true, even if the tab loads another page meanwhile.
func (b *browser) waitFor(t *testing.T, expression string) {
	t.Helper()
	cluster.Eventually(t, time.Minute, expression, func() bool {
		isTrue, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("Boolean("+expression+")")) // fails between two pages
		return isTrue
	})
}

func testLostNode(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	b.waitFor(t, shows("Healthy."))
	d.stop(t, syscall.SIGINT)
	b.expectLost(t, "stopped")
	d.start(t, "ETH-USD,BTC-USD")
	b.waitFor(t, shows("Healthy.")+" && "+isConnected)

	check(t, d.process.Process.Signal(syscall.SIGSTOP))
	b.expectLost(t, "hung")
	check(t, d.process.Process.Signal(syscall.SIGCONT))
	b.waitFor(t, isConnected)
}

func testRemovedPair(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	b.visit(t, d.url()+"?pair=BTC-USD", 320, "light")
	d.stop(t, syscall.SIGINT)
	d.start(t, "ETH-USD")
	b.waitFor(t, shows("BTC-USD is not signed here"))
	b.requireTrue(t, "without the pair", isConnected, `document.title.includes('not signed here')`,
		`!document.querySelector('.amount')`, `!!document.querySelector('a[href="?pair=ETH-USD"]')`)

	d.stop(t, syscall.SIGKILL)
	b.expectLost(t, "without the pair")
	d.start(t, "ETH-USD,BTC-USD")
	b.waitFor(t, `document.querySelector('#price h2')?.textContent.startsWith('BTC-USD')`)
}

func testOldRound(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	b.waitFor(t, `document.querySelector('a.round .badge.stored')`)
	link := evaluate[string](t, b, `document.querySelector('a.round:has(.badge.stored)').href`)
	b.visit(t, link, 1280, "light")
	heading := evaluate[string](t, b, `document.querySelector('h2').innerText`)
	isOpen := shows(heading) + " && " + shows("2,500.25") + " && " + shows("node5") + " && " + shows("Verify this price")
	b.waitFor(t, isOpen)

	_, round, _ := strings.Cut(link, "round=")
	cluster.Eventually(t, time.Minute, "the round has left the list", func() bool {
		return !strings.Contains(fetch(t, d.url()), `round=`+round+`">`+"\n")
	})
	b.requireTrue(t, "after the round has left the list", isOpen)

	d.stop(t, syscall.SIGINT)
	b.expectLost(t, "a round")
	b.requireTrue(t, "without the node", isOpen)
	d.start(t, "BTC-USD")
	b.waitFor(t, isConnected)
	b.run(t, chromedp.Reload())
	b.waitFor(t, shows(heading)+" && "+shows("2,500.25"))
}

// fetch returns the body of a URL, which must respond with 200.
func fetch(t *testing.T, url string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	check(t, err)
	response, err := http.DefaultClient.Do(request)
	check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: got %s %s (error: %v), want 200", url, response.Status, body, err)
	}
	return string(body)
}
