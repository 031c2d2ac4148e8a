// Package dashboard serves a node's status page and HTML API reference, which are rendered on the server and load
// nothing from other hosts. It may use the API's view of a node, its status and health, and the store's time series.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
//
// The status page works without JavaScript. Its script keeps it current, by fetching the page again and patching
// the DOM, and says when the node stops responding. All links are relative, so the page works behind a proxy under any
// path prefix. Text received from other nodes is always escaped.
//
// page.go builds the data for the templates in pages/. ranges.go loads chart data, and chart.go draws it.
// problems.go groups the health checks by cause. proof.go and round_page.go serve the pages about a single
// price and a single round.
package dashboard

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// Options holds what the pages show besides the node's state.
type Options struct {
	Version string
	// RosterFile is the absolute path of a roster that the examples may use, because the reader runs the node. If it is
	// empty, they tell the reader to get one from the operators.
	RosterFile string
}

// New returns a handler that serves a gossip node's status page at /, a price's page at /?price=ID, a round's page at
// /?pair=PAIR&round=TIME, the API reference at /api, and static files under /assets/.
func New(n api.Node, o Options) http.Handler {
	s := &nodeSite{
		node:    n,
		pages:   newCache[content](pageWait),
		rounds:  newCache[content](pageWait),
		lookups: newCache[content](lookupTimeout),
		ranges: storeQuery[priceRange]{
			name:    "chart",
			timeout: chartTimeout,
			read:    readRange,
			cache:   newCache[*priceRange](chartWait),
		},
		pairs: storeQuery[storedPairs]{
			name:    "24h changes",
			timeout: pairsTimeout,
			read:    readPairs,
			cache:   newCache[*storedPairs](pairsTimeout),
		},
	}
	return newHandler(o, s.page, func() price.Pair { return s.node.Pairs()[0] })
}

// nodeSite renders a gossip node's status page.
type nodeSite struct {
	node    api.Node
	pages   *cache[content]
	rounds  *cache[content] // the pages of the rounds in memory
	lookups *cache[content] // the pages that query the database while they render
	ranges  storeQuery[priceRange]
	pairs   storeQuery[storedPairs]
}

func (s *nodeSite) page(r *http.Request, f *files) (content, error) {
	ctx := r.Context()
	if r.URL.Query().Has("price") {
		return s.proof(ctx, r.URL.Query().Get("price"), f)
	}
	if r.URL.Query().Has("round") {
		return s.round(ctx, r.URL.Query(), f)
	}
	pairs := s.node.Pairs()
	v, found := parseView(r.URL.Query(), pairs)
	if !found {
		return renderUnknownPair(f, r.URL.Query().Get("pair"), pairs)
	}
	// Query the database before taking the render slot, so that a slow query never blocks other pages.
	var stored storedData
	if v.period != "" {
		stored.prices = s.ranges.get(ctx, s.node, v)
	}
	if len(pairs) > 1 {
		stored.pairs = s.pairs.get(ctx, s.node, view{})
	}
	return cachedPage(s.pages, v, func() (content, error) {
		return f.render("node.html", newNodePage(ctx, s.node, v, stored, f.frame))
	})
}

// lookupTimeout limits both the wait for other lookups and the lookup itself.
const lookupTimeout = 3 * time.Second

// lookUp returns the page for v. render may query the database.
func (s *nodeSite) lookUp(
	ctx context.Context, v view, f *files, render func(context.Context) (content, error),
) (content, error) {
	page, err := s.lookups.get(v, func() (content, time.Duration, error) {
		// The page is shared through the cache, so finish it even if this client disconnects.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
		defer cancel()
		page, err := render(ctx)
		return page, minPageAge, err
	})
	if errors.Is(err, errUnavailable) {
		return renderNotice(f, http.StatusServiceUnavailable, "Node busy", "Too many lookups are waiting. Try again.")
	}
	return page, err
}

// NewBootstrap returns a handler for a bootstrap node's status page, which shows the node's health checks and
// the paragraphs returned by text.
func NewBootstrap(n api.Checker, version string, text func() []string) http.Handler {
	pages := newCache[content](pageWait)
	page := func(_ *http.Request, f *files) (content, error) {
		return cachedPage(pages, view{}, func() (content, error) {
			return f.render("bootstrap.html", newBootstrapPage(n, text(), f.frame))
		})
	}
	return newHandler(Options{Version: version}, page, func() price.Pair { return "ETH-USD" })
}

// view identifies a variant of the status page. It comes from the URL and serves as the cache key.
type view struct {
	pair   price.Pair
	period string          // period.Key; empty for the in-memory rounds
	id     signing.Digest  // set only for a price's page
	round  consensus.Round // set only for a round's page
}

// parseView parses the page's query parameters. A missing pair defaults to the first pair, and an unknown
// period to the first period. found is false if the pair is invalid or the node does not sign it.
func parseView(query url.Values, pairs []price.Pair) (v view, found bool) {
	period := strings.ToLower(input.Trim(query.Get("chart")))
	if periodIndex(period) < 0 {
		period = ""
	}
	if input.Trim(query.Get("pair")) == "" {
		return view{pair: pairs[0], period: period}, true
	}
	pair, err := input.Pair(query.Get("pair"))
	return view{pair: pair, period: period}, err == nil && slices.Contains(pairs, pair)
}

// contentPolicy allows only same-origin resources, and the inline icon of a page that has lost its node. It forbids
// inline scripts and styles, forms, and framing.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// newHandler serves the status page at /, the API reference at /api and static assets under /assets/. Templates and
// assets are loaded on the first request, because most nodes in a simulation never receive one.
func newHandler(o Options, statusPage func(*http.Request, *files) (content, error), examplePair func() price.Pair) http.Handler {
	loaded := sync.OnceValue(func() *files { return loadFiles(o) })
	apiDocs := sync.OnceValues(func() (content, error) {
		return loaded().render("api.html", newAPIPage(examplePair(), loaded().frame))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", contentPolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("Cross-Origin-Resource-Policy", "same-origin")
		f := loaded()
		if asset, ok := f.assets[strings.TrimPrefix(r.URL.Path, "/")]; ok {
			header.Set("Cache-Control", "public, max-age=31536000, immutable") // the URL includes a content hash
			asset.send(w, r)
			return
		}
		header.Set("Cache-Control", "no-store")
		var page content
		var err error
		switch r.URL.Path {
		case "/":
			page, err = statusPage(r, f)
		case "/api":
			page, err = apiDocs()
		default:
			http.Error(w, "Asset not found. It may be from another version; reload the page.", http.StatusNotFound)
			return
		}
		if err != nil {
			faultlog.Record(r.Context(), "status page: render", err)
			header.Set("Retry-After", "1")
			http.Error(w, "Failed to render the page. See the node's log for details.", http.StatusServiceUnavailable)
			return
		}
		page.send(w, r)
	})
}

//go:embed assets pages
var embedded embed.FS

// files holds the parsed templates and static assets. It is immutable once loaded.
type files struct {
	templates *template.Template
	assets    map[string]content // by relative URL
	frame     frame              // Title and Time are unset
}

// loadFiles loads the embedded files. Each asset's URL includes a hash of its content, so browsers can cache
// it indefinitely.
func loadFiles(o Options) *files {
	assets := map[string]content{}
	addAsset := func(contentType string, names ...string) (link string) {
		var body []byte
		for _, name := range names {
			part, _ := embedded.ReadFile("assets/" + name) // can't fail for an embedded file
			body = append(body, part...)
		}
		digest := sha256.Sum256(body)
		stem, extension, _ := strings.Cut(names[0], ".")
		link = fmt.Sprintf("assets/%s.%x.%s", stem, digest[:6], extension)
		assets[link] = newContent(contentType, body)
		return link
	}
	shared := frame{
		Options: o,
		Style:   addAsset("text/css; charset=utf-8", "style.css"),
		Script:  addAsset("text/javascript; charset=utf-8", "live.js", "chart.js"),
		Icon:    addAsset("image/svg+xml", "icon.svg"),
	}
	templates := template.Must(template.New("").Funcs(templateFuncs).ParseFS(embedded, "pages/*.html"))
	return &files{templates: templates, assets: assets, frame: shared}
}

func (f *files) render(name string, data any) (content, error) {
	var b bytes.Buffer
	err := f.templates.ExecuteTemplate(&b, name, data)
	return newContent("text/html; charset=utf-8", b.Bytes()), err
}

// content is a rendered page or an asset. It is compressed once, up front. Compressing per request, as the
// API does, would tie up about 1 MiB for each slow client, and there can be 2,048 of them.
type content struct {
	status        int
	contentType   string
	body, gzipped []byte
}

func newContent(contentType string, body []byte) content {
	var gzipped bytes.Buffer
	z := gzip.NewWriter(&gzipped)
	_, _ = z.Write(body) // writing to a buffer can't fail
	_ = z.Close()
	return content{status: http.StatusOK, contentType: contentType, body: body, gzipped: gzipped.Bytes()}
}

func (c *content) send(w http.ResponseWriter, r *http.Request) {
	body := c.body
	w.Header().Add("Vary", "Accept-Encoding")
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		body = c.gzipped
	}
	w.Header().Set("Content-Type", c.contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(c.status)
	_, _ = w.Write(body) // fails only if the client disconnected or timed out
}
