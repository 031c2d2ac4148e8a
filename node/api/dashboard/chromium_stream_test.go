//go:build slow

package dashboard_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/gossip-price/gossip-price/node/api"
)

// streamingNode is a node with a feed.
type streamingNode struct {
	*fake
	feed *api.Feed
}

func (n streamingNode) Feed() *api.Feed { return n.feed }

func startAPI(t *testing.T, addr, origin string) (server *api.Server, stop func()) {
	t.Helper()
	options := api.Options{Addr: addr, Log: slog.New(slog.DiscardHandler), Origins: []string{origin}}
	server, err := api.Listen(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = server.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return server, stop
}

// readerPage counts a stream's events. It can also send a request with a header that needs a preflight.
const readerPage = `<!doctype html><script>
var node = 'http://%s'
var seen = {open: 0, error: 0, missed: 0, certificate: 0}
var source = new EventSource(node + '/v1/stream')
for (const kind in seen) source.addEventListener(kind, () => seen[kind]++)
function ask() {
  fetch(node + '/v1/prices', {headers: {'Sentry-Trace': '1'}})
    .then(answer => seen.retryAfter = answer.headers.get('Retry-After'))
}
</script>`

// await waits for a condition in readerPage. It fails as soon as the EventSource has given up.
func (b *browser) await(t *testing.T, condition string) {
	t.Helper()
	const closed = "source.readyState == EventSource.CLOSED"
	poll := chromedp.Poll[chromedp.Void](condition+" || "+closed, chromedp.WithPollingTimeout(time.Minute))
	err := chromedp.Do(b.ctx, poll)
	if err != nil || evaluate[bool](t, b, closed) {
		t.Fatalf("want %s, got %v (error: %v)", condition, evaluate[any](t, b, "seen"), err)
	}
}

// A page on another origin keeps its EventSource while the node stops, is down, and starts again.
func TestBrowserStreamSurvivesNodeRestart(t *testing.T) {
	t.Parallel()
	pages := http.NewServeMux()
	site := httptest.NewServer(pages)
	t.Cleanup(site.Close)
	server, stop := startAPI(t, "127.0.0.1:0", site.URL)
	addr := server.Addr()
	pages.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, readerPage, addr) })
	node := healthy(t, 4, 1)
	feed := api.NewFeed(time.Now(), node.Recorded)
	server.Attach(streamingNode{node, feed})

	b := browse(t)
	b.run(t, chromedp.Navigate(site.URL))
	b.await(t, "seen.open == 1")
	feed.Certified(node.rows[0])
	b.await(t, "seen.certificate == 1")

	stop()
	b.await(t, "seen.error >= 2") // the end of the stream, then a refused connection

	server, _ = startAPI(t, addr, site.URL)
	b.await(t, "seen.open >= 2")
	b.run(t, chromedp.Evaluate[chromedp.Void]("ask()"))
	b.await(t, "seen.retryAfter == '1'")

	feed = api.NewFeed(time.Now(), node.Recorded)
	server.Attach(streamingNode{node, feed})
	b.await(t, "seen.missed == 1") // proves that the browser kept its last event ID
	feed.Certified(node.rows[0])
	b.await(t, "seen.certificate == 2")
}
