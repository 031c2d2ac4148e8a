//go:build slow

package public_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// notPublic is part of nginx's response to a path that isn't on the allowlist.
const notPublic = "this path is not public"

// The subtests share one devnet behind nginx, and cover TLS, the allowlist, rate limits, streams and real clients.
func TestNginxProxiesOnlyPublicAPI(t *testing.T) {
	t.Parallel()
	s := newDevnetSite(t)
	for name, test := range map[string]func(*testing.T, *site){
		"TLS": testTLS, "routes": testRoutes, "paths": testPaths, "methods": testMethods,
		"rate limit": testRateLimit, "relay startup": testRelayStartup,
		"events": testEvents, "idle stream": testIdleStream, "commands": testCommands, "page": testPage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, s)
		})
	}
}

// The status page and the rounds quote errors, which can name internal hosts.
func TestNginxHidesErrorMessagesByDefault(t *testing.T) {
	t.Parallel()
	c := newSite(t, fmt.Sprint("127.0.0.1:", cluster.FreePort(t))).newClient(t)
	for _, path := range []string{"/", "/v1/rounds", "/v1/rounds/latest"} {
		if r := c.get(path); r.status != http.StatusNotFound || !strings.Contains(r.body, notPublic) {
			t.Errorf("%s: got %d %.200s, want nginx's 404", path, r.status, r.body)
		}
	}
}

func testTLS(t *testing.T, s *site) {
	for version, want := range map[uint16]bool{tls.VersionTLS11: false, tls.VersionTLS12: true, tls.VersionTLS13: true} {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		dialer := tls.Dialer{Config: &tls.Config{RootCAs: s.roots, MinVersion: version, MaxVersion: version}}
		conn, err := dialer.DialContext(ctx, "tcp", s.proxy)
		cancel()
		if err == nil {
			_ = conn.Close()
		}
		if (err == nil) != want {
			t.Errorf("%s: error %v, want accepted = %t", tls.VersionName(version), err, want)
		}
	}
}

// testRoutes fails if the node has a route that is classified as neither public nor private.
func testRoutes(t *testing.T, s *site) {
	public := []string{
		"/", "/api", "/v1/openapi.json", "/v1/pairs", "/v1/halts", "/v1/thresholds",
		"/v1/roster", "/v1/stream", "/v1/candles", "/v1/candles.csv",
		"/v1/prices", "/v1/prices.csv", "/v1/prices/latest", "/v1/prices/{id}", "/v1/rounds", "/v1/rounds/{round}",
	}
	private := []string{"/metrics", "/healthz", "/readyz", "/v1/checks", "/v1/summary", "/v1/network", "/v1/inputs"}

	c := s.newClient(t)
	var document struct{ Paths map[string]any }
	if err := json.Unmarshal([]byte(c.get("/v1/openapi.json").body), &document); err != nil || len(document.Paths) == 0 {
		t.Fatalf("no routes in the OpenAPI document: %v", err)
	}
	for path := range document.Paths {
		if !slices.Contains(public, path) && !slices.Contains(private, path) {
			t.Errorf("classify %s here, in deploy/nginx/gossip-price.conf and in docs/guides/public.md", path)
		}
	}

	var latest struct {
		RoundTime string `json:"round_time"`
		Proof     struct{ ID string }
	}
	if err := json.Unmarshal([]byte(c.get("/v1/prices/latest").body), &latest); err != nil {
		t.Fatal(err)
	}
	fill := strings.NewReplacer("{id}", latest.Proof.ID, "{round}", latest.RoundTime)
	for _, path := range public {
		method := http.MethodGet
		if path == "/v1/stream" {
			method = http.MethodHead // a GET never ends
		}
		if r := c.do(method, fill.Replace(path)); r.status != http.StatusOK || strings.Contains(r.body, s.node) {
			t.Errorf("%s: want 200 without the node's address, got %d %.200s", path, r.status, r.body)
		}
	}
	if r := c.get("/v1/prices?pending=1"); r.status != http.StatusOK || r.header.Get("Cache-Control") != "no-store" {
		t.Errorf("pending prices: got %d %v, want 200 and no caching", r.status, r.header)
	}
	if r := c.get("/v1/prices?pending=maybe"); !strings.Contains(r.body, "invalid pending") {
		t.Errorf("invalid parameter: got %d %.200s, want the node's error", r.status, r.body)
	}
	for _, path := range private {
		if r := c.get(path); r.status != http.StatusNotFound || !strings.Contains(r.body, notPublic) {
			t.Errorf("%s: got %d %.200s, want nginx's 404", path, r.status, r.body)
		}
	}
}

func testPaths(t *testing.T, s *site) {
	c := s.newClient(t)
	for _, path := range []string{
		"//metrics", "/./metrics", "/%6detrics", "/metrics/", "/metrics?/v1/prices", "/metrics%3f/v1/prices",
		"/v1//checks", "/v1/prices/../checks", "/v1/prices/%2e%2e/checks", "/v1/prices/..%2fchecks",
		"/v1/prices/%252e%252e/checks", "/v1/rounds/..%2f..%2fmetrics", "/assets/../metrics", "/assets/..%5cmetrics",
		"/v1/prices%0a/metrics", "/metrics.csv",
	} {
		r := c.get(path)
		if !strings.Contains(r.body, notPublic) || r.header.Get("Content-Type") != "application/problem+json" {
			t.Errorf("%s: got %d %v %.200s, want nginx's rejection as problem+json", path, r.status, r.header, r.body)
		}
	}
	// The node must receive the normalized path. It would redirect these, or match another route.
	for _, path := range []string{"//v1/pairs", "/metrics/../v1/pairs", "/v1/rounds/..%2fpairs"} {
		if r := c.get(path); r.status != http.StatusOK || !strings.Contains(r.body, `"pairs":[`) {
			t.Errorf("%s: want the pairs, got %d %.200s", path, r.status, r.body)
		}
	}
}

func testMethods(t *testing.T, s *site) {
	c := s.newClient(t)
	for method, want := range map[string]int{
		http.MethodHead:    http.StatusOK,
		http.MethodOptions: http.StatusNoContent,
		http.MethodPost:    http.StatusForbidden,
		http.MethodPut:     http.StatusForbidden,
		http.MethodDelete:  http.StatusForbidden,
	} {
		if r := c.do(method, "/v1/prices"); r.status != want {
			t.Errorf("%s: got %d, want %d", method, r.status, want)
		}
	}
}

// fetchAll requests the latest price from several goroutines, and counts the responses by status.
func fetchAll(c *client, goroutines, each int) map[int]int {
	var mu sync.Mutex
	var wg sync.WaitGroup
	statuses := map[int]int{}
	for range goroutines {
		wg.Go(func() {
			for range each {
				r := c.get("/v1/prices/latest")
				if r.status == http.StatusTooManyRequests && (r.header.Get("Retry-After") == "" || !json.Valid([]byte(r.body))) {
					c.t.Errorf("want Retry-After and JSON, got %v %s", r.header, r.body)
				}
				mu.Lock()
				statuses[r.status]++
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return statuses
}

func testRateLimit(t *testing.T, s *site) {
	start := time.Now()
	got := fetchAll(s.newClient(t), 150, 1)
	allowed := 61 + int(10*time.Since(start).Seconds()) // the burst plus the rate
	if len(got) != 2 || got[http.StatusTooManyRequests] == 0 || got[http.StatusOK] < 30 || got[http.StatusOK] > allowed {
		t.Errorf("responses by status: %v, want 30 to %d with 200 and the rest with 429", got, allowed)
	}
}

// testRelayStartup makes the requests of a relay with 96 pairs. They must be slowed down but not rejected.
func testRelayStartup(t *testing.T, s *site) {
	c := s.newClient(t)
	c.stream("/v1/stream", "")
	start := time.Now()
	if got := fetchAll(c, 16, 6); !maps.Equal(got, map[int]int{http.StatusOK: 96}) {
		t.Errorf("responses by status: %v, want 96 with 200", got)
	}
	if took := time.Since(start); took < 6*time.Second {
		t.Errorf("96 requests took %s, want at least 6s (10 per second after a burst of 30)", took)
	}
}

// testEvents checks that no event is held back: each arrives while its price is still the latest.
func testEvents(t *testing.T, s *site) {
	c := s.newClient(t)
	next := c.stream("/v1/stream", "")
	position := next("id: ")
	first := next("data: ")
	deadline := time.Now().Add(timeout / 2)
	for inARow := 0; inARow < 4; { // on a busy machine, the next round can overtake the comparison
		next("event: certificate")
		var row struct{ ID string }
		if err := json.Unmarshal([]byte(next("data: ")), &row); err != nil || row.ID == "" {
			t.Fatalf("event has ID %q (error: %v), want JSON with an ID", row.ID, err)
		}
		inARow++
		if !strings.Contains(c.get("/v1/prices/latest").body, row.ID) {
			inARow = 0
		}
		if time.Now().After(deadline) {
			t.Fatalf("within %s, %d events in a row arrived while still the latest, want 4", timeout/2, inARow)
		}
	}
	if resumed := c.stream("/v1/stream", position)("data: "); resumed != first {
		t.Errorf("Last-Event-ID resumed at\n%s\nwant\n%s", resumed, first)
	}
}

// testIdleStream follows a pair that has no prices until the node's first keepalive, after 15 seconds.
func testIdleStream(t *testing.T, s *site) {
	next := s.newClient(t).stream("/v1/stream?pair=BTC-USD", "")
	next("id: ")
	start := time.Now()
	next("id: ")
	if idle := time.Since(start); idle < 10*time.Second {
		t.Errorf("the stream was idle for %s, want at least 10s", idle)
	}
}

func testCommands(t *testing.T, s *site) {
	url := "https://" + s.proxy
	for command, want := range map[string]string{"prices": "ETH-USD", "pairs": "ETH-USD", "candles": "twap", "why latest": "ETH-USD"} {
		if out := s.run(t, s.program, append(strings.Fields(command), "--url", url)...); !strings.Contains(out, want) {
			t.Errorf("%s: want %q in\n%s", command, want, out)
		}
	}
}

// newBrowser returns the context of a Chromium that runs until the test ends.
func newBrowser(t *testing.T) context.Context {
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath("chromium"), chromedp.UserDataDir(t.TempDir()), chromedp.NoFirstRun, chromedp.Headless,
		chromedp.DisableGPU, chromedp.IgnoreCertErrors, chromedp.StartTimeout(timeout),
		chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
		chromedp.Flag("no-sandbox", os.Geteuid() == 0), // the sandbox doesn't run as root
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 3*timeout)
	t.Cleanup(cancel)
	ctx, stop := chromedp.NewExecAllocator(ctx, options...)
	t.Cleanup(stop)
	ctx, _ = chromedp.NewContext(ctx)
	t.Cleanup(func() { _ = chromedp.Cancel(ctx) }) // waits for the browser to exit
	return ctx
}

// testPage loads the status page in Chromium and waits for two live updates.
func testPage(t *testing.T, s *site) {
	ctx := newBrowser(t)
	var mu sync.Mutex
	var problems []string
	loaded := map[network.ResourceType]int{}
	err := chromedp.Listen(ctx, func(event any) {
		mu.Lock()
		defer mu.Unlock()
		switch e := event.(type) {
		case *log.EventEntryAdded: // includes failed requests and Content-Security-Policy violations
			problems = append(problems, fmt.Sprint(e.Entry.Text, " ", e.Entry.URL))
		case *network.EventResponseReceived:
			loaded[e.Type]++
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	err = chromedp.Do(ctx,
		chromedp.Navigate("https://"+s.proxy),
		chromedp.Evaluate[chromedp.Void](`var updates = 0; document.addEventListener('updated', () => updates++)`),
		chromedp.Poll[chromedp.Void](`updates >= 2`, chromedp.WithPollingInterval(100*time.Millisecond)))
	mu.Lock()
	defer mu.Unlock()
	if err != nil || len(problems) > 0 || loaded[network.ResourceTypeStylesheet] == 0 {
		t.Errorf("error %v, console %q, loaded %v; want two updates, a stylesheet and no errors", err, problems, loaded)
	}
}

// The node is a stub, because a devnet's responses complete too quickly to overlap or be aborted.
func TestNginxLimitsConnectionsAndForwardsAborts(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, "first line")
		_ = http.NewResponseController(w).Flush()
		if r.URL.Query().Has("abort") {
			panic(http.ErrAbortHandler) // as a node does when its database fails during an export
		}
		<-r.Context().Done()
	}))
	t.Cleanup(node.Close)
	s := newSite(t, node.Listener.Addr().String())

	for path, limit := range map[string]int{"/v1/stream": 8, "/v1/prices.csv": 2, "/v1/candles.csv": 2, "/v1/prices": 32} {
		c := s.newClient(t)
		for range limit {
			c.stream(path, "")("first line")
		}
		for _, spelling := range []string{path, "/" + strings.ReplaceAll(path, "s", "%73")} {
			if r := c.do(http.MethodHead, spelling); r.status != http.StatusTooManyRequests {
				t.Errorf("%s: request %d got %d, want 429", spelling, limit+1, r.status)
			}
		}
		s.newClient(t).stream(path, "") // other clients are unaffected
	}
	if r := s.newClient(t).get("/v1/prices.csv?abort"); !strings.Contains(r.body, "unexpected EOF") {
		t.Errorf("aborted export: got %d %q, want an unexpected EOF", r.status, r.body)
	}
}
