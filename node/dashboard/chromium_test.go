//go:build slow

package dashboard_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/gossip-price/gossip-price/node/dashboard"
	"github.com/gossip-price/gossip-price/node/history"
)

// browserTimeout bounds what a browser may take for all of one test, on a busy machine.
const browserTimeout = 5 * time.Minute

// browser is a tab of a headless Chromium, and what it said and asked for.
type browser struct {
	ctx context.Context

	mu       sync.Mutex
	said     []string // on the console, violations of the policy too
	requests []string // URLs
}

// browse starts a Chromium for the test. A machine without one fails the test.
func browse(t *testing.T) *browser {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatalf("%v; on Debian: apt-get install chromium", err)
	}
	options := append([]chromedp.ExecAllocatorOption{},
		chromedp.ExecPath(path), chromedp.UserDataDir(t.TempDir()), chromedp.NoFirstRun, chromedp.NoDefaultBrowserCheck,
		chromedp.Headless, chromedp.DisableGPU, chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-sync", true),
		chromedp.WSURLReadTimeout(time.Minute),
	)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // its sandbox refuses root
	}
	limited, done := context.WithTimeout(context.Background(), browserTimeout)
	allocated, stop := chromedp.NewExecAllocator(limited, options...)
	b := &browser{}
	var closeTab context.CancelFunc
	b.ctx, closeTab = chromedp.NewContext(allocated)
	t.Cleanup(func() {
		_ = chromedp.Cancel(b.ctx) // waits for the browser's end
		closeTab()
		stop()
		done()
	})
	chromedp.ListenTarget(b.ctx, b.hear)
	b.run(t, log.Enable(), network.Enable())
	return b
}

func (b *browser) hear(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		b.said = append(b.said, e.ExceptionDetails.Error())
	case *log.EventEntryAdded:
		b.said = append(b.said, e.Entry.Text+" "+e.Entry.URL)
	case *network.EventRequestWillBeSent:
		b.requests = append(b.requests, e.Request.URL)
	}
}

func (b *browser) run(t *testing.T, actions ...chromedp.Action) {
	t.Helper()
	if err := chromedp.Run(b.ctx, actions...); err != nil {
		t.Fatal(err)
	}
}

// evaluate returns what an expression of JavaScript is in the page.
func evaluate[T any](t *testing.T, b *browser, expression string) (value T) {
	t.Helper()
	b.run(t, chromedp.Evaluate(expression, &value))
	return value
}

// look opens a page as a screen of a width shows it, light or dark.
func (b *browser) look(t *testing.T, url string, width int64, scheme string) {
	t.Helper()
	b.run(t,
		emulation.SetEmulatedMedia().WithFeatures([]*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}),
		chromedp.EmulateViewport(width, 844), chromedp.Navigate(url), chromedp.WaitVisible("footer"))
}

// calm expects that the page has asked nobody else, and that the browser found nothing to say.
func (b *browser) calm(t *testing.T) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.said) > 0 || len(b.requests) == 0 {
		t.Errorf("the browser says %q after %d requests", b.said, len(b.requests))
	}
	for _, url := range b.requests {
		if !strings.HasPrefix(url, "http://127.0.0.1:") {
			t.Errorf("the page asks for %s", url)
		}
	}
}

// unreadable returns the texts of the page whose contrast with what is behind them is below 4.5:1 (WCAG 2.2, 1.4.3).
const unreadable = `(() => {
  const parse = c => { const [r, g, b, a = 1] = c.match(/[\d.]+/g).map(Number); return [r, g, b, a] }
  const light = ([r, g, b]) => [r, g, b].map(v => v / 255)
    .map(v => v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4)
    .reduce((sum, v, i) => sum + v * [0.2126, 0.7152, 0.0722][i], 0)
  const ground = e => {
    const c = e ? parse(getComputedStyle(e).backgroundColor) : [255, 255, 255, 1]
    return c[3] === 1 ? c : ground(e.parentElement)
  }
  const found = []
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT)
  for (let n; n = texts.nextNode();) {
    const e = n.parentElement
    if (!n.data.trim() || !e.checkVisibility() || e.closest('script, noscript, title')) continue
    const [a, b] = [light(parse(getComputedStyle(e)[e.closest('svg') ? 'fill' : 'color'])), light(ground(e))]
    const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05)
    if (ratio < 4.5) found.push(n.data.trim() + ' ' + e.className + ' ' + ratio.toFixed(2))
  }
  return found
})()`

// barred reports whether the bar of recorded prices is what a reader sees at the top of the window, from side to side.
const barred = `[1, innerWidth / 2, document.documentElement.clientWidth - 1]
  .every(x => document.elementFromPoint(x, 1)?.closest('.recorded'))`

// The page is readable on a phone and a screen, light and dark. TEST_SCREENSHOTS names a folder for pictures of it.
func TestLooks(t *testing.T) {
	t.Parallel()
	b := browse(t)
	replayed := healthy(t, 4, 1)
	replayed.recorded = true
	for name, handler := range map[string]http.Handler{
		"four": dashboard.New(healthy(t, 4, 1), "v2.0.0"), "many?chart=day": dashboard.New(healthy(t, 31, 100), "v2.0.0"),
		"sick": dashboard.New(sick(t, 4), "v2.0.0"), "sick31?chart=week": dashboard.New(sick(t, 31), "v2.0.0"),
		"replay": dashboard.New(replayed, "v2.0.0"), "quiet?chart=hour": dashboard.New(quiet(t), "v2.0.0"), "new": dashboard.New(fresh(t), "v2.0.0"),
		"bootstrap": dashboard.NewBootstrap(sick(t, 4), "v2.0.0", func() []string { return []string{"Nodes meet here."} }),
	} {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		name, query, _ := strings.Cut(name, "?")
		for _, scheme := range []string{"light", "dark"} {
			for _, width := range map[string][]int64{"light": {360, 800, 1280}, "dark": {1280}}[scheme] {
				b.inspect(t, name, server.URL+"/?"+query, width, scheme)
			}
		}
	}
	b.calm(t)
}

// Small and larger networks, with one pair and many, are readable too. The price is on the first screen.
func TestLooksOfNetworks(t *testing.T) {
	t.Parallel()
	b := browse(t)
	for name, node := range map[string]*stocked{
		"4-nodes-1-pair?chart=day":          stock(t, healthy(t, 4, 1)),
		"9-nodes-20-pairs?chart=week":       stock(t, healthy(t, 9, 20)),
		"4-nodes-20-pairs-lying?chart=hour": stock(t, lying(t, 4, 20)),
		"9-nodes-1-pair-lying?":             stock(t, lying(t, 9, 1)),
	} {
		server := httptest.NewServer(dashboard.New(node, "v2.0.0"))
		t.Cleanup(server.Close)
		name, query, _ := strings.Cut(name, "?")
		for _, scheme := range []string{"light", "dark"} {
			for _, width := range []int64{390, 1280} {
				b.inspect(t, name, server.URL+"/?"+query, width, scheme)
			}
		}
		if strings.HasPrefix(name, "4-nodes-1-") {
			b.inspect(t, "manual", server.URL+"/api", 390, "light")
			b.inspect(t, "manual", server.URL+"/api", 1280, "dark")
		}
	}
	b.calm(t)
}

// A faulty member and a price's page are readable too.
func TestLooksOfOutlierAndProof(t *testing.T) {
	t.Parallel()
	b := browse(t)
	liar := httptest.NewServer(dashboard.New(withLiar(t, 4), "v2.0.0"))
	t.Cleanup(liar.Close)
	n := newSignedNode(t)
	proof := httptest.NewServer(dashboard.New(n, "v2.0.0"))
	t.Cleanup(proof.Close)
	for _, scheme := range []string{"light", "dark"} {
		for _, width := range []int64{390, 1280} {
			b.inspect(t, "liar", liar.URL, width, scheme)
			b.inspect(t, "proof", proof.URL+"/?price="+n.row.ID.String(), width, scheme)
		}
	}
	b.calm(t)
}

const priceIsFarDown = `document.querySelector('.amount')?.getBoundingClientRect().bottom > 300`

// A price that is broken in two lines reads as another price.
func TestLongPrices(t *testing.T) {
	t.Parallel()
	b := browse(t)
	for name, text := range map[string]string{"tiny": "0.000000001234", "huge": "1000754525207265"} {
		f := healthy(t, 4, 2)
		long := parse(t, text)
		latest := f.latest["BTC-USD"]
		latest.Price, latest.Lowest, latest.Highest = long, long, long
		f.latest["BTC-USD"] = latest
		for i := range f.rounds {
			p := &f.rounds[i].Prices[0]
			p.Price, p.Lowest, p.Highest = &long, &long, &long
		}
		server := httptest.NewServer(dashboard.New(f, "v2.0.0"))
		t.Cleanup(server.Close)
		b.inspect(t, name, server.URL, 390, "dark")
		b.inspect(t, name, server.URL, 1280, "dark")
	}
}

const isWrapped = `[...document.querySelectorAll('.round .when, b.what, .amount, .figure')]
	.some(e => e.clientHeight > 2 * parseFloat(getComputedStyle(e).fontSize))`

// The pair list has two columns on a wide screen, and one otherwise.
const isMisaligned = `new Set([...document.querySelectorAll('.pairs .figure')]
	.map(e => Math.round(e.getBoundingClientRect().right))).size > (innerWidth >= 1024 ? 2 : 1)`

// inspect looks at one page, folded and unfolded.
func (b *browser) inspect(t *testing.T, name, url string, width int64, scheme string) {
	t.Helper()
	name = fmt.Sprintf("%s-%s-%d", name, scheme, width)
	b.look(t, url, width, scheme)
	b.picture(t, name)
	if evaluate[bool](t, b, priceIsFarDown) {
		t.Errorf("%s: the price is not the first thing on the page", name)
	}
	b.run(t, chromedp.Evaluate(`document.querySelectorAll('details, input').forEach(e => e.open = e.checked = true)`, nil))
	if wide := evaluate[int64](t, b, `document.documentElement.scrollWidth`); wide > width {
		t.Errorf("%s: the page is %d wide", name, wide)
	}
	if evaluate[bool](t, b, isWrapped) {
		t.Errorf("%s: a price, or the time of a round, takes two lines", name)
	}
	if evaluate[bool](t, b, isMisaligned) {
		t.Errorf("%s: the prices in the pair list are not aligned", name)
	}
	b.run(t, chromedp.Evaluate(`scrollTo(0, 1e6)`, nil))
	if strings.HasPrefix(name, "replay") && !evaluate[bool](t, b, barred) {
		t.Errorf("%s: at the end of the page no bar says that the prices are recorded", name)
	}
	if found := evaluate[[]string](t, b, unreadable); len(found) > 0 {
		t.Errorf("%s: %d texts of too little contrast: %q", name, len(found), found[:min(len(found), 5)])
	}
	if scheme == "light" {
		b.picture(t, name+"-open")
	}
}

// picture writes the page as it is, if pictures are wanted.
func (b *browser) picture(t *testing.T, name string) {
	t.Helper()
	folder := os.Getenv("TEST_SCREENSHOTS")
	if folder == "" {
		return
	}
	var png []byte
	b.run(t, chromedp.FullScreenshot(&png, 100))
	if err := os.WriteFile(filepath.Join(folder, name+".png"), png, 0o600); err != nil {
		t.Fatal(err)
	}
}

// switched is a server of a page that can be changed, behind a proxy that serves it under /gp/.
type switched struct{ now atomic.Pointer[http.Handler] }

func (s *switched) to(h http.Handler) { s.now.Store(&h) }

func (s *switched) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	http.StripPrefix("/gp", *s.now.Load()).ServeHTTP(w, r)
}

// until waits until an expression of JavaScript is true in the page.
func until(expression string) chromedp.Action {
	return chromedp.Poll(expression, nil, chromedp.WithPollingTimeout(browserTimeout))
}

// The script brings the page up to date in place, under any path: what the reader has unfolded and focused stays. If
// the node does not answer, the page says so, and goes on when it is back.
func TestUpdate(t *testing.T) {
	t.Parallel()
	b := browse(t)
	s := &switched{}
	s.to(dashboard.New(healthy(t, 4, 1), "v2.0.0"))
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	b.look(t, server.URL+"/gp/", 390, "light")
	if got := evaluate[string](t, b, `document.getElementById('members').innerText`); strings.Contains(got, "clock") {
		t.Errorf("got %q, want no routine details", got)
	}
	b.run(t, chromedp.Evaluate(`window.round = document.querySelector('.round');
		document.getElementById('member-details').click();
		round.querySelector('summary').click();
		window.link = document.querySelector('.periods a'); link.focus()`, nil))

	next := sick(t, 4)
	next.recorded = true
	newest := next.rounds[0]
	newest.Round += 600
	newest.RoundTime.Time = newest.Round.Start()
	next.rounds = append([]history.Round{newest}, next.rounds...)
	next.network.Members[3].Version = `<b id="x">v9</b>`
	s.to(dashboard.New(next, "v2.0.0"))
	b.run(t, until(`document.querySelector('.failing') !== null`))
	for what, expression := range map[string]string{
		"the page is the same":             `window.round !== undefined`,
		"the title follows":                `document.title.startsWith('(!) Recorded: BTC-USD 93,516.31')`,
		"recorded prices are marked":       `document.querySelector('.recorded') !== null`,
		"the round is unfolded":            `round.isConnected && round.open`,
		"another round came above it":      `document.querySelectorAll('.round')[1] === round`,
		"the round stays visible in a run": `round.matches('.repeat') && round.checkVisibility()`,
		"the rest of the run is hidden":    `!document.querySelectorAll('.round')[2].checkVisibility()`,
		"member details stay visible":      `document.querySelector('.detail span:not(.notable)').checkVisibility()`,
		"the examples use the page's URL":  `document.querySelector('#use pre').textContent.includes(location.href + 'v1/')`,
		"the others are folded":            `document.querySelectorAll('.round[open]').length === 1`,
		"the link has the focus":           `document.activeElement === link`,
		"what nodes say is text":           `document.body.textContent.includes('<b id="x">v9') && !document.getElementById('x')`,
	} {
		if !evaluate[bool](t, b, expression) {
			t.Errorf("%s: not so", what)
		}
	}
	b.run(t, chromedp.Click(".run"))
	if got := evaluate[int](t, b, `[...document.querySelectorAll('.round')].filter(r => r.checkVisibility()).length`); got != 10 {
		t.Errorf("got %d visible rounds after expanding a run, want 10", got)
	}
	b.calm(t)

	s.to(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	b.run(t, until(`document.getElementById('lost').textContent.includes("Can't reach the node")`))
	s.to(dashboard.New(healthy(t, 4, 1), "v2.0.0"))
	b.run(t, until(`document.getElementById('lost').textContent === '' && document.querySelector('.failing') === null`))
	if !evaluate[bool](t, b, `window.round !== undefined`) {
		t.Error("the page was loaded anew")
	}
}

// Each period of the chart is a link away, and has its points within the chart.
func TestPeriods(t *testing.T) {
	t.Parallel()
	b := browse(t)
	server := httptest.NewServer(dashboard.New(healthy(t, 4, 1), "v2.0.0"))
	t.Cleanup(server.Close)
	b.look(t, server.URL, 360, "light")
	for _, name := range []string{"Hour", "Day", "Week", "Month", "Latest"} {
		b.run(t, chromedp.Click(`//nav/a[text()="`+name+`"]`, chromedp.BySearch),
			chromedp.WaitVisible(`//nav/a[@aria-current and text()="`+name+`"]`, chromedp.BySearch), chromedp.WaitVisible("footer"))
		if !evaluate[bool](t, b, `(() => {
			const inside = (a, b) => a.left >= b.left - 10 && a.right <= b.right + 10 && a.top >= b.top && a.bottom <= b.bottom
			const chart = document.querySelector('.plot').getBoundingClientRect()
			const line = document.querySelector('.plot .line').getBoundingClientRect()
			return document.querySelectorAll('.hit').length > 3 && line.width > 200 && inside(line, chart)
		})()`) {
			t.Errorf("%s: the line is not in the chart", name)
		}
	}
	b.calm(t)
}
