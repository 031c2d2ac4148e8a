//go:build slow

package public_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// fetchScript makes a page request a URL. The result is the status, Retry-After and the body, or "hidden".
const fetchScript = `window.result = undefined
void fetch(%q, %s).then(
  async (r) => [r.status, r.headers.get('Retry-After') ?? '-', await r.text()].join(' '),
  () => 'hidden',
).then((text) => { window.result = text })`

// withPassword is the options of a fetch that needs a CORS preflight.
const withPassword = `{ headers: { Authorization: 'Basic ' + btoa('app:secret') } }`

// newPage opens an empty page on its own origin. It returns the origin, and a function that runs fetchScript there.
func newPage(t *testing.T) (origin string, fetch func(url, options string) string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!doctype html>")
	}))
	t.Cleanup(server.Close)
	browser := newBrowser(t)
	return server.URL, func(url, options string) string {
		t.Helper()
		err := chromedp.Do(browser,
			chromedp.Navigate(server.URL), chromedp.Evaluate[chromedp.Void](fmt.Sprintf(fetchScript, url, options)))
		if err != nil {
			t.Fatal(err)
		}
		result, err := chromedp.Run(browser, chromedp.Poll[string]("window.result", chromedp.WithPollingTimeout(timeout)))
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
}

// A browser hides a response that has no Access-Control-Allow-Origin header, or two.
func TestPageReadsErrorsButOnlyAllowedOriginsReadTheNode(t *testing.T) {
	t.Parallel()
	passwords := filepath.Join(t.TempDir(), "htpasswd")
	writeFile(t, passwords, "app:{PLAIN}secret\n")
	s := newSite(t, fmt.Sprint("127.0.0.1:", cluster.FreePort(t)),
		[2]string{"# auth_basic", "auth_basic"}, [2]string{"/etc/nginx/gossip-price.htpasswd", passwords})
	program := cluster.Build(t)
	origin, fetch := newPage(t)
	want := func(path, options, prefix string) {
		t.Helper()
		if got := fetch("https://"+s.proxy+path, options); !strings.HasPrefix(got, prefix) {
			t.Errorf("%s with %s: got %.200q, want it to start with %q", path, options, got, prefix)
		}
	}
	want("/v1/pairs", withPassword, `502 - {"title":"Bad Gateway","status":502,`)
	want("/v1/pairs", "{}", `401 - {"title":"Unauthorized","status":401,`)
	want("/v1/pairs", "{ method: 'POST' }", `403 - {"title":"Forbidden","status":403,`)
	want("/metrics", withPassword, `404 - {"title":"Not Found","status":404,`)

	s.start(t, "env", "GP_APIORIGINS="+origin, program, "devnet", "--api", s.node, "--data", s.dir+"/devnet",
		"--prices", "../../global/source/eth-usd-coinbase-1m.csv")
	c := s.newClient(t)
	if r := c.get("/v1/pairs"); r.header.Get("WWW-Authenticate") == "" {
		t.Errorf("without a password: got %d %v, want a challenge", r.status, r.header)
	}
	c.base = "https://app:secret@" + s.proxy
	cluster.Eventually(t, timeout, "the node is up", func() bool { return c.get("/v1/pairs").status == http.StatusOK })
	want("/v1/pairs", withPassword, "200 - {")
	want("/v1/prices/latest?pair=NO-USD", withPassword,
		`404 - {"title":"Not Found","status":404,"detail":"not found: NO-USD`)

	_, fetch = newPage(t) // not in GP_APIORIGINS
	want("/v1/pairs", withPassword, "hidden")
	want("/v1/prices/latest?pair=NO-USD", withPassword, "hidden")
}

// The node is a stub that hangs.
func TestPageReadsTimeoutAndRateLimit(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(node.Close)
	s := newSite(t, node.Listener.Addr().String(),
		[2]string{"proxy_read_timeout 60s", "proxy_read_timeout 1s"},
		[2]string{"rate=10r/s", "rate=1r/m"}, [2]string{" burst=60 delay=30", ""})
	_, fetch := newPage(t)
	for _, want := range []string{
		`504 - {"title":"Gateway Timeout","status":504,`, `429 1 {"title":"Too Many Requests","status":429,`,
	} {
		if got := fetch("https://"+s.proxy+"/v1/pairs", withPassword); !strings.HasPrefix(got, want) {
			t.Errorf("got %.200q, want it to start with %q", got, want)
		}
	}
}
