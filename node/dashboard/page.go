// Package dashboard shows a node to people: one page, made on the node, that needs nothing from elsewhere.
//
// The page is HTML that says everything without a script. With one it brings itself up to date: it asks for itself
// again and takes over what differs. All links are relative, so it works under any path. What comes from other nodes is
// text to it, never markup.
package dashboard

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// contentPolicy lets the page use what the node serves, and nothing else: no inline script or style, no form, no frame.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

const (
	// A page is given to all who ask for a while: at least freshFor, and renderShare times as long as it took to make, so
	// that pages take a twentieth of a core however many people look.
	freshFor    = time.Second
	renderShare = 20
	// staleAfter bounds that: if a page takes as long, it waited for something.
	staleAfter = 10 * time.Second
	// renderTimeout bounds what one page may ask of the node.
	renderTimeout = 5 * time.Second
	// maxViews bounds the pages, and the charts of the price store, that are kept.
	maxViews = 64
)

// board serves the page and its assets.
type board struct {
	kit    func() kit // read at the first request: most nodes of a simulation are never looked at
	charts *storedCharts
	choose func(query url.Values) view
	render func(ctx context.Context, k kit, v view, stored storedChart) ([]byte, error)

	mu    sync.Mutex // held while a page is made: others who ask wait for it
	pages map[view]made
}

// view is what a reader can choose.
type view struct {
	pair   price.Pair
	period string // of the chart: the Key of one of periods
}

type made struct {
	content
	until time.Time
}

// New returns what serves the page of a gossip node at /, and its assets under /assets/.
func New(n api.Node, version string) http.Handler {
	return newBoard(newStoredCharts(n), func(query url.Values) view {
		v, pairs := view{price.Pair(query.Get("pair")), query.Get("chart")}, n.Policy().Pairs
		if !slices.Contains(pairs, v.pair) {
			v.pair = pairs[0]
		}
		if !slices.ContainsFunc(periods(), func(p period) bool { return p.Key == v.period }) {
			v.period = ""
		}
		return v
	}, func(ctx context.Context, k kit, v view, stored storedChart) ([]byte, error) {
		return k.execute("node.html", newPage(ctx, n, version, v, stored, k.links))
	})
}

// NewBootstrap returns what serves the page of a bootstrap node: its checks, and the paragraphs that text returns.
func NewBootstrap(n api.Checker, version string, text func() []string) http.Handler {
	choose := func(url.Values) view { return view{} }
	return newBoard(nil, choose, func(_ context.Context, k kit, _ view, _ storedChart) ([]byte, error) {
		now := time.Now().UTC()
		return k.execute("bootstrap.html", struct {
			frame
			Health checks
			Text   []string
		}{frame{"gossip-price bootstrap node", version, now, k.links}, newChecks(n.Checks(), false, now), text()})
	})
}

func newBoard(charts *storedCharts, choose func(url.Values) view, render func(context.Context, kit, view, storedChart) ([]byte, error)) *board {
	return &board{charts: charts, kit: sync.OnceValue(load), choose: choose, render: render, pages: map[view]made{}}
}

// ServeHTTP serves / and /assets/.
func (b *board) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	k := b.kit()
	if a, ok := k.assets[strings.TrimPrefix(r.URL.Path, "/")]; ok {
		h.Set("Cache-Control", "public, max-age=31536000, immutable") // other content has another name
		a.send(w, r)
		return
	}
	h.Set("Cache-Control", "no-store")
	if r.URL.Path != "/" {
		http.Error(w, "no such file; a page of another version may have asked for it", http.StatusNotFound)
		return
	}
	page, err := b.page(r.Context(), k, b.choose(r.URL.Query()))
	if err != nil {
		http.Error(w, fmt.Sprintf("the page can't be made: %v", err), http.StatusInternalServerError)
		return
	}
	page.send(w, r)
}

// content is compressed once for all who ask for it.
type content struct {
	media        string
	body, zipped []byte
}

func newContent(media string, body []byte) content {
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = z.Write(body) // a buffer takes everything
	_ = z.Close()
	return content{media, body, zipped.Bytes()}
}

func (c *content) send(w http.ResponseWriter, r *http.Request) {
	h, body := w.Header(), c.body
	h.Set("Content-Type", c.media)
	h.Add("Vary", "Accept-Encoding")
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		body = c.zipped
	}
	h.Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // a client that went away misses nothing
}

// page returns the last page while it is fresh, and otherwise makes one.
func (b *board) page(ctx context.Context, k kit, v view) (content, error) {
	var stored storedChart
	if v.period != "" {
		stored = b.charts.fetch(ctx, v) // before the lock: other pages need no database
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	began := time.Now()
	if p := b.pages[v]; began.Before(p.until) {
		return p.content, nil
	}
	// The reader who asked first may go away: the page is for all.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), renderTimeout)
	defer cancel()
	body, err := b.render(ctx, k, v, stored)
	if err != nil {
		return content{}, err
	}
	if len(b.pages) >= maxViews {
		clear(b.pages)
	}
	page := newContent("text/html; charset=utf-8", body)
	took := time.Since(began)
	b.pages[v] = made{page, began.Add(took + min(max(freshFor, renderShare*took), staleAfter))}
	return page, nil
}

//go:embed assets pages
var files embed.FS

// kit is what pages are made with.
type kit struct {
	pages  *template.Template
	assets map[string]content // by name
	links  map[string]string
}

// load reads templates and assets. The name of an asset has a part of its digest, so it may be cached for ever.
func load() kit {
	pages := template.Must(template.New("").Funcs(words()).ParseFS(files, "pages/*.html"))
	k := kit{pages, map[string]content{}, map[string]string{}}
	for name, media := range map[string]string{
		"style.css": "text/css; charset=utf-8", "live.js": "text/javascript; charset=utf-8", "icon.svg": "image/svg+xml",
	} {
		body, _ := files.ReadFile("assets/" + name) // embedded
		digest := sha256.Sum256(body)
		ext := path.Ext(name)
		link := "assets/" + strings.TrimSuffix(name, ext) + "." + hex.EncodeToString(digest[:6]) + ext
		k.assets[link], k.links[ext[1:]] = newContent(media, body), link
	}
	return k
}

func (k kit) execute(name string, data any) ([]byte, error) {
	var b bytes.Buffer
	err := k.pages.ExecuteTemplate(&b, name, data)
	return b.Bytes(), err
}

// frame is what all pages have.
type frame struct {
	Title, Version string
	Time           time.Time
	Links          map[string]string // by the extension of the asset
}

// page is all that the page of a gossip node shows. The templates read most of it as the API has it.
type page struct {
	frame
	Network  members.Network
	Online   int // how many members are
	Recorded bool
	Health   checks
	Price    priceView
	Pairs    []history.Latest // none if there is only one
	Periods  []period
	Period   string // the Key of the one that is shown
	Chart    *chart // nil: there is nothing to draw
	Away     bool   // the price store could not be read, so there is no chart
	Rounds   []round
	Fault    error // why there are no rounds
	Matrix   matrix
	Ring     ring
}

// Node returns a member for the template that names it.
func (p *page) Node(a signing.Address) node { return node{a, a == p.Network.Self} }

// newPage asks the node for everything.
func newPage(
	ctx context.Context, n api.Node, version string, v view, stored storedChart, links map[string]string,
) *page {
	network, policy := n.Network(), n.Policy()
	now := network.Time.Time
	p := &page{
		frame: frame{Version: version, Time: now, Links: links}, Network: network, Online: online(&network),
		Recorded: n.Recorded(), Health: newChecks(n.Checks(), n.Recorded(), now), Price: newPriceView(n, v.pair, now),
		Periods: periods(), Period: v.period, Matrix: newMatrix(&network), Ring: newRing(&network),
	}
	var rounds []history.Round
	rounds, p.Fault = n.Rounds(ctx, history.Query{Pair: v.pair, Limit: chartRounds})
	for i := range rounds[:min(len(rounds), shownRounds)] {
		p.Rounds = append(p.Rounds, newRound(&rounds[i], v.pair, network.Self))
	}
	if v.period == "" {
		p.Chart = newChart(pointsOf(rounds, v.pair, p.Price.Price), policy.Interval*3/2, now.Add(-2*policy.Interval))
	} else {
		p.Chart = stored.chart
		p.Away = stored.away
	}
	p.Title = fmt.Sprintf("%s %s · %s", v.pair, group(p.Price.Price), network.Name)
	if p.Recorded {
		p.Title = "Recorded: " + p.Title
	}
	p.Health.say(&p.Price.Latest)
	if p.Health.State != health.OK {
		p.Title = "(!) " + p.Title
	}
	if len(policy.Pairs) > 1 {
		for _, pair := range policy.Pairs {
			latest, _ := n.Latest(pair) // without a price if there is none
			latest.Pair = pair
			p.Pairs = append(p.Pairs, latest)
		}
	}
	return p
}

// checks is what is wrong, and what to do about it.
type checks struct {
	Time     time.Time
	State    health.State // the worst
	Headline string
	Wrong    []health.Check // those that fail first
	Well     []health.Check
}

// newChecks sorts the checks. Of recorded prices the page says more than the check.
func newChecks(list []health.Check, recorded bool, now time.Time) checks {
	c := checks{Time: now, State: health.OK, Headline: "All is well"}
	var warnings []health.Check
	for _, found := range list {
		switch {
		case recorded && found.Name == "live_prices":
		case found.State == health.Failing:
			c.Wrong = append(c.Wrong, found)
		case found.State == health.Warning:
			warnings = append(warnings, found)
		default:
			c.Well = append(c.Well, found)
		}
	}
	switch {
	case len(c.Wrong) > 0:
		c.State, c.Headline = health.Failing, "Something is wrong"
	case len(warnings) > 0:
		c.State, c.Headline = health.Warning, "Something needs a look"
	}
	c.Wrong = append(c.Wrong, warnings...)
	return c
}

// say makes the headline answer the first question of a reader: do prices come?
func (c *checks) say(latest *history.Latest) {
	if c.State == health.OK && (latest.Stale || latest.Price.IsZero()) {
		c.State = health.Warning
	}
	switch {
	case latest.Price.IsZero():
		c.Headline = "There is no price yet"
	case latest.Stale:
		c.Headline = "No new price for " + span(time.Duration(latest.Age)*time.Millisecond)
	case slices.ContainsFunc(c.Wrong, func(w health.Check) bool { return w.Name == "store" && w.State == health.Failing }):
		c.Headline = "Prices are signed, but not saved"
	case c.State != health.OK:
		c.Headline = "Prices are signed, but s" + c.Headline[1:]
	}
}

// maxText bounds texts that others wrote, in bytes.
const maxText = 400

// words are the functions of the templates.
func words() template.FuncMap {
	return template.FuncMap{
		"span":   span,
		"millis": func(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond },
		"clock":  func(t time.Time) string { return t.UTC().Format(time.TimeOnly) },
		"stamp":  func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
		"offset": offset,
		"group":  group,
		"count":  count,
		"clip":   clip,
		"parts":  func(text string) []string { return strings.SplitN(text, ": ", 2) },
		"join":   func(texts []string) string { return strings.Join(texts, "; ") },
	}
}

// node names a node by the first four bytes of its address, as logs and commands do.
type node struct {
	Address signing.Address
	Self    bool
}

// span says how long something is.
func span(d time.Duration) string {
	d = d.Abs()
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

// every says how often something comes.
func every(d time.Duration) string {
	switch d {
	case time.Minute:
		return "every minute"
	case time.Hour:
		return "every hour"
	}
	return "every " + span(d)
}

// offset says how far a clock is ahead.
func offset(ms int64) string {
	if -1000 < ms && ms < 1000 {
		return minus(fmt.Sprintf("%+d ms", ms))
	}
	return minus(fmt.Sprintf("%+.1f s", float64(ms)/1000))
}

// minus sets the sign that is as wide as a plus.
func minus(text string) string { return strings.Replace(text, "-", "−", 1) }

// group sets commas between the thousands of a price, and gives it two decimals at least.
func group(p price.Price) string {
	if p.IsZero() {
		return "no price yet"
	}
	whole, fraction, _ := strings.Cut(p.String(), ".")
	fraction += strings.Repeat("0", max(0, 2-len(fraction)))
	return thousands(whole) + "." + fraction
}

func thousands(whole string) string {
	for i := len(whole) - 3; i > 0; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}
	return whole
}

// percent writes millionths as percent.
func percent(millionths int64) string {
	return fmt.Sprintf("%d.%04d %%", millionths/10_000, millionths%10_000)
}

// count says how many of something there are: "1 node", "3 nodes".
func count(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %ss", n, one)
}

// clip makes valid UTF-8 of a text and cuts it at maxText.
func clip(text string) string {
	text = strings.ToValidUTF8(text, "?")
	if len(text) <= maxText {
		return text
	}
	cut := maxText
	for !utf8.RuneStart(text[cut]) {
		cut--
	}
	return text[:cut] + " .."
}
