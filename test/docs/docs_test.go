// Package docs_test compares documents, deployment files and the architecture with the code.
package docs_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay"
	"github.com/gossip-price/gossip-price/test/forge"
)

const root = "../../"

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(root + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// documents returns the README, the manual and the pages for contributors.
func documents(t *testing.T) (names []string) {
	t.Helper()
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", ".github/*.md"} {
		found, err := filepath.Glob(root + pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range found {
			names = append(names, strings.TrimPrefix(name, root))
		}
	}
	return names
}

// section checks the generated text between the markers <!-- NAME --> and <!-- end NAME -->.
// With UPDATE_DOCS=1 it rewrites the text instead.
func section(t *testing.T, name, want string) {
	t.Helper()
	begin, end := "<!-- "+name+" -->\n", "<!-- end "+name+" -->"
	marked := regexp.MustCompile("(?s)" + regexp.QuoteMeta(begin) + "(.*?)" + regexp.QuoteMeta(end))
	seen := false
	for _, file := range documents(t) {
		content := read(t, file)
		found := marked.FindStringSubmatch(content)
		seen = seen || found != nil
		switch {
		case len(found) < 2 || found[1] == want:
		case os.Getenv("UPDATE_DOCS") == "":
			t.Errorf("%s: section %q is out of date; run UPDATE_DOCS=1 go test ./test/docs", file, name)
		default:
			updated := marked.ReplaceAllLiteralString(content, begin+want+end)
			if err := os.WriteFile(root+file, []byte(updated), 0o644); err != nil { //nolint:gosec // a document
				t.Fatal(err)
			}
		}
	}
	if !seen {
		t.Errorf("no document has the section %q: add the lines %q and %q", name, begin, end)
	}
}

// table builds a Markdown table.
type table struct{ strings.Builder }

func newTable(head ...string) *table {
	t := new(table)
	t.row(head...)
	t.WriteString(strings.Repeat("|---", len(head)) + "|\n")
	return t
}

func (t *table) row(cells ...string) { t.WriteString("| " + strings.Join(cells, " | ") + " |\n") }

func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

func settingsTable(settings []config.Setting) string {
	t := newTable("Variable", "Default", "Description")
	for _, s := range settings {
		t.row(code(s.Name), code(s.Default), s.Description)
	}
	return t.String()
}

// metricsTable lists our own metrics, without those of the Go runtime, the process and libp2p.
func metricsTable(t *testing.T, registry prometheus.Gatherer) string {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	list := newTable("Metric", "Type", "Labels", "Description")
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), "gossip_price_") {
			list.row(code(f.GetName()), strings.ToLower(f.GetType().String()), labels(f), f.GetHelp())
		}
	}
	return list.String()
}

// The tables are generated one at a time, because some share a document.
func TestGeneratedTablesAreUpToDate(t *testing.T) {
	t.Parallel()
	section(t, "settings", settingsTable(config.Settings()))
	section(t, "relay settings", settingsTable(config.RelaySettings()))

	checks := newTable("Check", "Worst state", "Meaning")
	for _, r := range health.Rules() {
		checks.row(code(r.Name), string(r.Worst), r.Meaning)
	}
	section(t, "checks", checks.String())

	routes, metrics := routesAndMetrics(t)
	section(t, "routes", routes)
	section(t, "metrics", metrics)

	registry := prometheus.NewRegistry()
	relay.New(relay.Options{
		Relay: config.Relay{RPC: "http://rpc.test", Pairs: []price.Pair{"ETH-USD"}}, Connections: []evmrpc.Connection{nil},
		Log: slog.New(slog.DiscardHandler), Metrics: registry,
	})
	section(t, "relay metrics", metricsTable(t, registry))
	section(t, "sources", sources())
	section(t, "source terms", sourceTerms())
}

// sourceTerms returns the table of the exchanges' terms of use.
func sourceTerms() string {
	list := newTable("Source", "Commercial use")
	for _, e := range source.Exchanges() {
		if e.Commercial != "" {
			list.row(code(e.Name), e.Commercial)
		}
	}
	return list.String()
}

// sources returns the table of exchanges, with a working example request for ETH.
func sources() string {
	list := newTable("Source", "Usual quote currencies", "Example request", "Batch request")
	for _, e := range source.Exchanges() {
		quotes := strings.Fields(e.Quotes)
		if len(quotes) == 0 {
			quotes = []string{"USD"}
		}
		example := strings.NewReplacer("{BASE}", "ETH", "{QUOTE}", quotes[0], "{base}", "eth",
			"{quote}", strings.ToLower(quotes[0]), "{:}", "")
		in := strings.Join(strings.Fields(e.Quotes), ", ")
		if in == "" {
			in = "any"
		}
		list.row(code(e.Name), in, code(e.Address+example.Replace(e.One.Get)), code(example.Replace(e.All.Get)))
	}
	return list.String()
}

// routesAndMetrics starts a node's API, and returns the tables of its routes and metrics.
func routesAndMetrics(t *testing.T) (routes, metrics string) {
	t.Helper()
	server, err := api.Listen(t.Context(), api.Options{Addr: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.Default()
	cfg.Signers = forge.Addresses(forge.Keys(t, 4))
	cfg.PrivateKey, cfg.DataDir = forge.Keys(t, 1)[0], t.TempDir()
	cfg.ConnectionAddr = []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	parts := node.Parts{Log: slog.New(slog.DiscardHandler), Now: time.Now, Metrics: server.Metrics()}
	n, err := node.New(t.Context(), cfg, parts)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if err := n.Run(ctx); err != nil { // closes the node
			t.Error(err)
		}
	}()
	registry, ok := server.Metrics().(prometheus.Gatherer)
	if !ok {
		t.Fatalf("the server's registry is a %T, want a prometheus.Gatherer", server.Metrics())
	}
	return routesOf(t, "http://"+server.Addr()), metricsTable(t, registry)
}

func routesOf(t *testing.T, base string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, base+"/v1/openapi.json", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var described struct {
		Paths map[string]map[string]struct{ Summary string }
	}
	if err := json.NewDecoder(resp.Body).Decode(&described); err != nil {
		t.Fatal(err)
	}
	routes := newTable("Route", "Response")
	for _, path := range slices.Sorted(maps.Keys(described.Paths)) {
		routes.row(code(path), described.Paths[path]["get"].Summary)
	}
	return routes.String()
}

// labels returns a family's label names and their values. It omits values that depend on the configuration.
func labels(f *dto.MetricFamily) string {
	values := map[string][]string{}
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			values[l.GetName()] = append(values[l.GetName()], l.GetValue())
		}
	}
	var words []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if name == "member" || name == "pair" || name == "source" || name == "version" {
			words = append(words, "`"+name+"`")
			continue
		}
		slices.Sort(values[name])
		words = append(words, fmt.Sprintf("`%s`: %s", name, strings.Join(slices.Compact(values[name]), ", ")))
	}
	return strings.Join(words, "; ")
}
