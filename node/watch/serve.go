package watch

import (
	"context"
	"log/slog"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

// Serve polls, serves the checks and metrics, and logs each change of a verdict, until ctx is canceled.
func (w *Watcher) Serve(ctx context.Context, server *api.Server, log *slog.Logger) error {
	server.Metrics().MustRegister(prometheus.CollectorFunc(w.Collect))
	server.Attach(w)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return server.Run(ctx) })
	levels := map[health.State]slog.Level{health.Warning: slog.LevelWarn, health.Failing: slog.LevelError}
	var last *Report
	w.Run(ctx, func(r *Report) bool {
		for i, c := range r.Checks {
			sameFeeds := last != nil && slices.EqualFunc(r.Feeds, last.Feeds, func(a, b Feed) bool { return a.Verdict == b.Verdict })
			if last == nil || c.State != last.Checks[i].State || r.verdicts[i] != last.verdicts[i] || c.Name == "prices" && !sameFeeds {
				log.Log(ctx, levels[c.State], "check changed", "check", c.Name, "state", c.State, "detail", c.Detail, "remedy", c.Remedy)
			}
		}
		last = r
		return true
	})
	return g.Wait()
}

// Process implements api.Checker.
func (*Watcher) Process() api.Process { return api.WatchProcess }

// Checks implements api.Checker.
func (w *Watcher) Checks() []health.Check {
	if r := w.report.Load(); r != nil {
		return slices.Clone(r.Checks)
	}
	return []health.Check{{Name: "chain", State: health.Failing, Detail: "can't tell: the first poll is running"}}
}

// Ready implements api.Checker.
func (w *Watcher) Ready() []health.Check {
	return slices.DeleteFunc(w.Checks(), func(c health.Check) bool { return c.State != health.Failing })
}

// Page implements api.Checker.
func (*Watcher) Page() http.Handler { return http.RedirectHandler("/v1/checks", http.StatusFound) }

// Collect exports the latest report as metrics. A value that the watcher doesn't know has no series.
func (w *Watcher) Collect(out chan<- prometheus.Metric) {
	r := w.report.Load()
	if r == nil {
		return
	}
	var labels prometheus.Labels
	gauge := func(name string, value float64, help string) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc("gossip_price_watch_"+name, help, nil, labels), prometheus.GaugeValue, value)
	}
	for i, c := range r.Checks {
		labels = prometheus.Labels{"name": c.Name}
		gauge("check", float64(slices.Index([]Verdict{Healthy, Changed, Failing, Unknown}, r.verdicts[i])),
			"State of each of a watcher's checks: 0 ok, 1 changed, 2 failing, 3 can't tell.")
	}
	for _, f := range r.Feeds {
		labels = prometheus.Labels{"pair": string(f.Pair), "feed": f.Address.String()}
		gauge("failing", global.OneIf(f.Verdict == Failing), "1 if the feed's price is missing, paused, too old or too far, else 0.")
		if !f.Price.IsZero() {
			gauge("price", f.Price.Float(), "The price that consumers read from the feed.")
			gauge("age_seconds", r.Time.Sub(f.UpdatedAt).Seconds(), "Age of that price, by the watcher's clock.")
		}
		if !f.Market.IsZero() {
			gauge("market_price", f.Market.Float(), "The price from the watcher's own sources.")
		}
	}
}
