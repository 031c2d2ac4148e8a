//go:build slow

package public_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// applicationPage follows pairs with the TypeScript client. Its arguments are the URL, the roster and the pairs.
// The maximum age is longer than the test, so only the stream can deliver a pair's later prices.
const applicationPage = `<script type="module">
import { Client } from './client.js'
const headers = { Authorization: 'Basic ' + btoa('app:secret') }
const client = new Client({ url: %q, network: 'devnet', roster: %q, headers })
const rounds = Object.fromEntries(%q.split(',').map((pair) => [pair, []]))
let problem
window.result = (since) =>
  problem ?? (Object.values(rounds).every((times) => times.filter((time) => time > since).length >= 3) && 'ok')
try {
  for await (const { pair, roundTime, error } of client.stream(Object.keys(rounds), { maxAgeMs: 600000 })) {
    if (error) throw error
    if (roundTime <= rounds[pair].at(-1)) throw new Error(pair + ' repeated a round')
    rounds[pair].push(roundTime)
  }
} catch (error) {
  problem = String(error)
}
</script>`

// The page is on another origin, and nginx requires a password, so each request needs a CORS preflight.
func TestPageFollowsTwentyPairsThroughARestart(t *testing.T) {
	t.Parallel()
	passwords := filepath.Join(t.TempDir(), "htpasswd")
	writeFile(t, passwords, "app:{PLAIN}secret\n")
	s := newSite(t, fmt.Sprint("127.0.0.1:", cluster.FreePort(t)),
		[2]string{"# auth_basic", "auth_basic"}, [2]string{"/etc/nginx/gossip-price.htpasswd", passwords})
	files := s.bundleClient(t)
	origin := httptest.NewServer(http.FileServer(http.Dir(files)))
	t.Cleanup(origin.Close)

	names := make([]string, 20)
	for i := range names {
		names[i] = fmt.Sprintf("C%d-USD", i)
	}
	pairs := strings.Join(names, ",")
	devnet := []string{
		"GP_APIORIGINS=" + origin.URL, cluster.Build(t), "devnet", "--api", s.node, "--data", s.dir + "/devnet",
		"--interval", "2s", "--pairs", pairs + ",ETH-USD", "--prices", "../../global/source/eth-usd-coinbase-1m.csv",
	}
	kill := s.start(t, "env", devnet...)
	c := s.newClient(t)
	if r := c.get("/v1/prices"); r.status != http.StatusUnauthorized {
		t.Errorf("without a password: got %d, want 401", r.status)
	}
	c.base = "https://app:secret@" + s.proxy
	for _, pair := range names {
		cluster.Eventually(t, timeout, pair+" has a price", func() bool {
			return c.get("/v1/prices/latest?pair="+pair).status == http.StatusOK
		})
	}

	roster := must(os.ReadFile(s.dir + "/devnet/roster.txt"))
	writeFile(t, files+"/index.html", fmt.Sprintf(applicationPage, "https://"+s.proxy, roster, pairs))
	browser := newBrowser(t)
	if err := chromedp.Do(browser, chromedp.Navigate(origin.URL)); err != nil {
		t.Fatal(err)
	}
	awaitPrices := func(when string) {
		result, err := chromedp.Run(browser, chromedp.Poll[string](fmt.Sprintf("window.result?.(%d)", time.Now().UnixMilli()),
			chromedp.WithPollingInterval(100*time.Millisecond), chromedp.WithPollingTimeout(timeout)))
		if err != nil || result != "ok" {
			t.Fatalf("%s: got %q (error: %v), want three new prices for every pair", when, result, err)
		}
	}
	awaitPrices("before the restart")
	kill()
	s.start(t, "env", devnet...)
	awaitPrices("after the restart")
}

// bundleClient returns a directory that contains the TypeScript client as client.js.
func (s *site) bundleClient(t *testing.T) string {
	dir := t.TempDir()
	out, err := s.command(t.Context(), "sh", "-ec", `cd ../../deploy/typescript
		cp -R src package.json package-lock.json "$0"
		cd "$0"
		npm ci --ignore-scripts --silent --prefer-offline --no-audit
		node_modules/.bin/esbuild src/index.ts --bundle --format=esm --outfile=client.js`, dir).CombinedOutput()
	if err != nil {
		t.Fatalf("bundle the client: %v\n%s", err, out)
	}
	return dir
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
