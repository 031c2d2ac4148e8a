// Package dashboard shows a node to people: one page, made on the node, that needs nothing from elsewhere.
//
// The page is complete without its script. The script keeps it up to date: it fetches the page again and
// applies the differences. All links are relative, so the page works under any path. What other nodes send is
// always shown as text, never as markup.
//
// page.go gathers the data for the templates in pages/. A chart is read in ranges.go and drawn in chart.go.
package dashboard

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

// New returns the handler of a gossip node's page at /, of the API's manual at /api, and of their assets
// under /assets/. The list of pairs has their change only if the node is an api.SeriesNode.
func New(n api.Node, version string) http.Handler {
	s := &nodeSite{
		node:  api.AsSeriesNode(n),
		pages: newCache[content](pageWait, 0),
		ranges: storeQuery[priceRange]{
			name:    "chart",
			timeout: chartTimeout,
			read:    readRange,
			cache:   newCache[*priceRange](chartWait, storeBackoff),
		},
		pairs: storeQuery[storedPairs]{
			name:    "24h changes",
			timeout: pairsTimeout,
			read:    readPairs,
			cache:   newCache[*storedPairs](pairsTimeout, storeBackoff),
		},
	}
	return newHandler(version, s.page, func() price.Pair { return s.node.Pairs()[0] })
}

// nodeSite makes the pages of a gossip node.
type nodeSite struct {
	node   api.SeriesNode
	pages  *cache[content]
	ranges storeQuery[priceRange]
	pairs  storeQuery[storedPairs]
}

func (s *nodeSite) page(r *http.Request, f *files) (content, error) {
	ctx := r.Context()
	pairs := s.node.Pairs()
	v, found := parseView(r.URL.Query(), pairs)
	if !found {
		return renderUnknownPair(f, r.URL.Query().Get("pair"), pairs)
	}
	// The price store is read before the page is rendered, so that other pages never wait for it.
	var stored storedParts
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

// NewBootstrap returns the handler of a bootstrap node's page. The page shows the node's checks, and the
// paragraphs that text returns.
func NewBootstrap(n api.Checker, version string, text func() []string) http.Handler {
	pages := newCache[content](pageWait, 0)
	page := func(_ *http.Request, f *files) (content, error) {
		return cachedPage(pages, view{}, func() (content, error) {
			return f.render("bootstrap.html", newBootstrapPage(n, text(), f.frame))
		})
	}
	return newHandler(version, page, func() price.Pair { return "ETH-USD" })
}

// view is what a reader can choose.
type view struct {
	pair   price.Pair
	period string // the Key of the chart's period; empty: the rounds in memory
}

// parseView reads the reader's choices. No pair, and an unknown period, give the first one. found is false
// for a pair that the node lacks.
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

// contentPolicy lets the page use only what the node serves: no inline script or style, no form, no frame.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// handler serves a page, the manual and their assets. It makes what never changes at the first request: most
// nodes of a simulation never get one.
type handler struct {
	files  func() *files
	manual func() (content, error)
	page   pageMaker
}

type pageMaker func(*http.Request, *files) (content, error)

func newHandler(version string, page pageMaker, examplePair func() price.Pair) http.Handler {
	loaded := sync.OnceValue(func() *files { return loadFiles(version) })
	manual := sync.OnceValues(func() (content, error) {
		return loaded().render("api.html", newManualPage(examplePair(), loaded().frame))
	})
	return &handler{files: loaded, manual: manual, page: page}
}

// ServeHTTP serves /, /api and /assets/.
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
	var page content
	var err error
	switch r.URL.Path {
	case "/":
		page, err = h.page(r, f)
	case "/api":
		page, err = h.manual()
	default:
		http.Error(w, "Asset not found. It may belong to a different version; reload the page.", http.StatusNotFound)
		return
	}
	if err != nil {
		faultlog.Record(r.Context(), "status page: render", err)
		header.Set("Retry-After", "1")
		http.Error(w, "Failed to render the page. See the node's log for details.", http.StatusServiceUnavailable)
		return
	}
	page.send(w, r)
}

//go:embed assets pages
var embedded embed.FS

// files has the templates and assets. It never changes once it is loaded.
type files struct {
	templates *template.Template
	assets    map[string]content // by link
	frame     frame              // without a title and a time
}

// loadFiles reads the embedded files. The link to an asset has a part of its digest, so browsers may cache
// the asset for ever.
func loadFiles(version string) *files {
	assets := map[string]content{}
	addAsset := func(media string, names ...string) (link string) {
		var body []byte
		for _, name := range names {
			part, _ := embedded.ReadFile("assets/" + name) // can't fail for an embedded file
			body = append(body, part...)
		}
		digest := sha256.Sum256(body)
		stem, extension, _ := strings.Cut(names[0], ".")
		link = fmt.Sprintf("assets/%s.%x.%s", stem, digest[:6], extension)
		assets[link] = newContent(media, body)
		return link
	}
	shared := frame{
		Version: version,
		Style:   addAsset("text/css; charset=utf-8", "style.css"),
		Script:  addAsset("text/javascript; charset=utf-8", "live.js", "chart.js"),
		Icon:    addAsset("image/svg+xml", "icon.svg"),
	}
	templates := template.Must(template.New("").Funcs(templateFuncs).ParseFS(embedded, "pages/*.html"))
	return &files{templates: templates, assets: assets, frame: shared}
}

// render executes a template.
func (f *files) render(name string, data any) (content, error) {
	var b bytes.Buffer
	err := f.templates.ExecuteTemplate(&b, name, data)
	return newContent("text/html; charset=utf-8", b.Bytes()), err
}

// content is a page or an asset. It is compressed once for all readers: compressing for each one, as the API
// does, takes about 1 MiB for as long as that reader is slow, and there can be 2,048 of them.
type content struct {
	status       int
	media        string
	body, zipped []byte
}

func newContent(media string, body []byte) content {
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = z.Write(body) // writing to a buffer can't fail
	_ = z.Close()
	return content{status: http.StatusOK, media: media, body: body, zipped: zipped.Bytes()}
}

func (c *content) send(w http.ResponseWriter, r *http.Request) {
	body := c.body
	w.Header().Add("Vary", "Accept-Encoding")
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		body = c.zipped
	}
	w.Header().Set("Content-Type", c.media)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(c.status)
	_, _ = w.Write(body) // fails only if the reader is gone or too slow
}
