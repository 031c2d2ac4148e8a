// Package dashboard shows a node to people: one page, made on the node, that needs nothing from elsewhere.
//
// The page is complete without its script. The script keeps it up to date: it fetches the page again and
// applies the differences. All links are relative, so the page works under any path. What other nodes send is
// always shown as text, never as markup.
//
// This file routes requests, cache.go shares pages between readers, and page.go gathers the data for the
// templates in pages/. The larger parts of the page have files of their own.
package dashboard

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// New returns the handler of a gossip node's page at /, and of its assets under /assets/.
func New(n api.Node, version string) http.Handler {
	n = discreetNode{n}
	charts := newStoredCharts(n)
	cache := newPageCache()
	return newHandler(func(r *http.Request, f *files) (content, error) {
		v := parseView(r.URL.Query(), n.Policy().Pairs)
		// The price store is read before the cache is locked, so that other pages never wait for it.
		var stored storedChart
		if v.period != "" {
			stored = charts.fetch(r.Context(), v)
		}
		return cache.getOrRender(v, func() ([]byte, error) {
			return f.render("node.html", newNodePage(r.Context(), n, v, stored, frame{version, f.links}))
		})
	})
}

// NewBootstrap returns the handler of a bootstrap node's page. The page shows the node's checks, and the
// paragraphs that text returns.
func NewBootstrap(n api.Checker, version string, text func() []string) http.Handler {
	cache := newPageCache()
	return newHandler(func(_ *http.Request, f *files) (content, error) {
		return cache.getOrRender(view{}, func() ([]byte, error) {
			return f.render("bootstrap.html", newBootstrapPage(n, text(), frame{version, f.links}))
		})
	})
}

// view is what a reader can choose.
type view struct {
	pair   price.Pair
	period string // the Key of the chart's period; empty: the rounds in memory
}

// parseView reads the reader's choices. An unknown pair or period gives the first one.
func parseView(query url.Values, pairs []price.Pair) view {
	pair, err := input.Pair(query.Get("pair"))
	if err != nil || !slices.Contains(pairs, pair) {
		pair = pairs[0]
	}
	period := strings.ToLower(input.Trim(query.Get("chart")))
	if periodIndex(period) < 0 {
		period = ""
	}
	return view{pair: pair, period: period}
}

// contentPolicy lets the page use only what the node serves: no inline script or style, no form, no frame.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// handler serves a page and its assets.
type handler struct {
	files func() *files // loads them at the first request: most nodes of a simulation never get one
	page  func(*http.Request, *files) (content, error)
}

func newHandler(page func(*http.Request, *files) (content, error)) *handler {
	return &handler{files: sync.OnceValue(loadFiles), page: page}
}

// ServeHTTP serves / and /assets/.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Content-Security-Policy", contentPolicy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	f := h.files()
	if asset, ok := f.assets[strings.TrimPrefix(r.URL.Path, "/")]; ok {
		header.Set("Cache-Control", "public, max-age=31536000, immutable") // other content has another name
		asset.send(w, r)
		return
	}
	header.Set("Cache-Control", "no-store")
	if r.URL.Path != "/" {
		http.Error(w, "no such file; a page of another version may have asked for it", http.StatusNotFound)
		return
	}
	page, err := h.page(r, f)
	if err != nil {
		faultlog.Record(r.Context(), "the page can't be made", err)
		header.Set("Retry-After", "1")
		http.Error(w, "The page can't be made; the node's log has the cause.", http.StatusServiceUnavailable)
		return
	}
	page.send(w, r)
}
