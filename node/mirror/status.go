package mirror

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/health"
)

// status turns the events of a following mirror into logs, metrics and health checks.
type status struct {
	log         *slog.Logger
	rows        *prometheus.CounterVec
	sourceUp    *prometheus.GaugeVec
	latestRound *prometheus.GaugeVec
	stalled     prometheus.Gauge

	mu        sync.Mutex       // guards the fields below
	failures  map[string]error // the result of the last attempt, by task, such as a source name or databaseTask
	lastSkip  string
	skippedAt time.Time
	// A store failure expires instead of being cleared, because other scans succeed if they have nothing to insert.
	storeErr      error
	storeFailedAt time.Time
}

const (
	databaseTask  = "database"
	storeErrorAge = 30 * time.Second
)

func historyOf(source string) string { return "history of " + source }

func newStatus(log *slog.Logger, registry prometheus.Registerer) *status {
	metrics := promauto.With(registry)
	return &status{
		log:      log,
		failures: map[string]error{},
		rows: metrics.NewCounterVec(prometheus.CounterOpts{
			Name: "gossip_price_mirror_rows_total",
			Help: "Rows read from a source, by result: stored, duplicate, invalid, or rejected by the database.",
		}, []string{"source", "result"}),
		sourceUp: metrics.NewGaugeVec(prometheus.GaugeOpts{
			Name: "gossip_price_mirror_source_up",
			Help: "1 if the last poll of a source succeeded.",
		}, []string{"source"}),
		latestRound: metrics.NewGaugeVec(prometheus.GaugeOpts{
			Name: "gossip_price_mirror_latest_round_seconds",
			Help: "Start of the newest stored round of a pair, in Unix seconds.",
		}, []string{"pair"}),
		stalled: metrics.NewGauge(prometheus.GaugeOpts{
			Name: "gossip_price_mirror_stalled",
			Help: "1 if the mirror's newest price is stale or missing, and the sources report no halt or quiet market, else 0.",
		}),
	}
}

// checkCollector exports the health checks. The metric isn't a node's gossip_price_check, because the bundled alert
// rules would mistake the mirror for a node.
func checkCollector(checks func() []health.Check) prometheus.CollectorFunc {
	values := map[health.State]float64{health.OK: 0, health.Warning: 1, health.Failing: 2}
	description := prometheus.NewDesc("gossip_price_mirror_check",
		"State of each health check: 0 ok, 1 warning, 2 failing.", []string{"name"}, nil)
	return func(out chan<- prometheus.Metric) {
		for _, check := range checks() {
			out <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, values[check.State], check.Name)
		}
	}
}

// record stores the result of a task, and logs when the task starts or stops failing.
func (s *status) record(task string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if failed := s.failures[task] != nil; err != nil && !failed {
		s.log.Warn("failing; will retry", "task", task, "err", err)
	} else if err == nil && failed {
		s.log.Info("recovered", "task", task)
		delete(s.failures, historyOf(task)) // the same outage probably caused these errors
		if task == databaseTask {
			s.storeFailedAt = time.Time{}
		}
	}
	s.failures[task] = err
}

func (s *status) polled(src *source, err error) {
	s.sourceUp.WithLabelValues(src.name).Set(global.OneIf(err == nil))
	s.record(src.name, err)
}

func (s *status) storeFailed(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.storeFailedAt) > storeErrorAge {
		s.log.Warn("cannot store prices; will retry", "err", err)
	}
	s.storeErr, s.storeFailedAt = err, time.Now()
}

func (s *status) skipped(src *source, what string, err error) {
	s.log.Warn("row skipped", "source", src.name, "row", what, "err", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastSkip, s.skippedAt = fmt.Sprintf("skipped %s from %s: %v", what, src.name, err), time.Now()
}

func (s *status) progress(src *source, t *tally) {
	s.log.Info("copying", "source", src.name, "rows", t.String(), "round", input.FormatTime(t.last))
}

// checks returns the health checks. newest is the newest round of any pair, and stale lists the stale pairs.
func (s *status) checks(sources []*source, newest time.Time, stale []string) []health.Check {
	s.mu.Lock()
	defer s.mu.Unlock()
	var problems []string
	sourcesState := health.Failing
	for _, src := range sources {
		if s.failures[src.name] == nil {
			sourcesState = health.Warning
		}
		if err := cmp.Or(s.failures[src.name], s.failures[historyOf(src.name)]); err != nil {
			problems = append(problems, err.Error())
		}
	}
	storeErr := s.failures[databaseTask]
	if time.Since(s.storeFailedAt) < storeErrorAge {
		storeErr = s.storeErr
	}
	checks := []health.Check{
		{Name: "sources", State: health.OK, Detail: "all sources are readable"},
		{Name: "store", State: health.OK, Detail: "the database is reachable"},
		{Name: "rows", State: health.OK, Detail: "no row was skipped in the last hour"},
		{Name: "price", State: health.OK, Detail: "the newest price is from " + input.FormatTime(newest)},
	}
	report := func(i int, state health.State, detail, meaning, remedy string) {
		checks[i] = health.Check{Name: checks[i].Name, State: state, Detail: detail, Meaning: meaning, Remedy: remedy}
	}
	if len(problems) > 0 {
		report(0, sourcesState, strings.Join(problems, "; "),
			"Prices that no other source has are not copied.", "Check the source, or add another with --from.")
	}
	if storeErr != nil {
		report(1, health.Failing, storeErr.Error(),
			"New prices are not stored.", "Fix the database. The mirror will catch up.")
	}
	if time.Since(s.skippedAt) < time.Hour {
		report(2, health.Warning, s.lastSkip, "Some prices may be missing from this mirror.",
			"Check --network, and that --signers is up to date. If both are right, tell the source's operator.")
	}
	if newest.IsZero() {
		report(3, health.Failing, "there is no price yet", "This mirror has nothing to serve.",
			"Check --network, --signers and the sources.")
	} else if len(stale) > 0 {
		report(3, health.Warning, "the price is stale for "+health.Named(stale, ", "),
			"The network has stopped signing these prices, or the sources are withholding them.",
			"Check the sources. If the network skips unchanged prices, pass --heartbeat. "+
				"If it has retired a pair, restart the mirror with the new network.env in the --signers directory, "+
				"or with the remaining pairs in GP_PAIRS.")
	}
	return checks
}
