// Package metrics defines a node's Prometheus metrics: metrics.go counts events as they happen, and scrape.go renders the
// health report at each scrape. It may use that report, the settings and gossip's counters, but no disk or database.
package metrics

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

const (
	metricPrefix = "gossip_price_"
	// maxSeries limits how many pairs, and how many members, get their own time series.
	maxSeries = 64
	// allOthers is the label value that aggregates the rest.
	allOthers = "all"
)

// Step is a stage that a price passes through.
type Step string

// Values of the step label.
const (
	Fetched  Step = "fetched"
	Verified Step = "verified"
	Stored   Step = "stored"
)

// Config describes the node that is measured.
type Config struct {
	Settings config.Config
	Policy   consensus.Policy
	Self     signing.Address
	Now      func() time.Time
	// Registerer may be nil, in which case the metrics are collected but not exposed.
	Registerer prometheus.Registerer
}

// Metrics holds a node's counters and histograms. Every series is created at startup, so that rate() doesn't
// miss the first event. It is safe for concurrent use.
type Metrics struct {
	settings   config.Config
	registerer prometheus.Registerer
	now        func() time.Time
	started    time.Time
	policy     *consensus.Policy
	self       signing.Address
	pairLabels map[price.Pair]string // at most maxSeries

	sourceAnswers *prometheus.CounterVec
	sourceErrors  *prometheus.CounterVec
	syncs         *prometheus.CounterVec
	syncFetched   prometheus.Counter
	steps         *prometheus.CounterVec
	observations  *prometheus.CounterVec
	signatures    *prometheus.CounterVec
	fetchSeconds  prometheus.Histogram
	quorumSeconds prometheus.Histogram
	storeSeconds  prometheus.Histogram

	mu           sync.Mutex                 // guards the fields below
	memberLabels map[signing.Address]string // at most maxSeries
	lastRounds   map[pairStep]consensus.Round
	missed       map[string]*missedRounds // by pair label
	requests     map[string]lastRequests  // by source name
}

// lastRequests records the last rounds in which a source returned a price or a halt, and in which a request to it
// failed.
type lastRequests struct {
	answered consensus.Round
	failed   consensus.Round
}

// pairStep identifies a series by pair label and step.
type pairStep struct {
	pair string
	step Step
}

// New registers a node's counters and histograms.
func New(cfg Config) *Metrics {
	r := cfg.Registerer
	if r == nil {
		r = prometheus.NewRegistry()
	}
	sources := cfg.Settings.Feeds.Names(cfg.Settings.Sources)
	m := &Metrics{
		settings:   cfg.Settings,
		registerer: r,
		now:        cfg.Now,
		started:    cfg.Now(),
		policy:     &cfg.Policy,
		self:       cfg.Self,
		pairLabels: map[price.Pair]string{},
		lastRounds: map[pairStep]consensus.Round{},
		missed:     map[string]*missedRounds{},
		requests:   map[string]lastRequests{},

		sourceAnswers: newCounters(r, "source_answers_total", "Prices returned by each source.",
			"source", sources),
		sourceErrors: newSourceErrors(r, sources),
		syncs: newCounters(r, "syncs_total", "Requests to peers for missed certificates, by result.",
			"result", []string{"failed", "fetched", "same"}),
		syncFetched: promauto.With(r).NewCounter(prometheus.CounterOpts{
			Name: metricPrefix + "sync_fetched_total",
			Help: "Missed certificates fetched from peers.",
		}),
		steps: newCounters(r, "steps_total",
			"Prices that reached a quorum (price_quorum), reached it with this node as proposer "+
				"(price_proposed), or were seen in the database (price_stored).",
			"step", []string{"price_quorum", "price_proposed", "price_stored"}),
		observations: newCounters(r, "member_observations_total", "Observations received from each member.",
			"member", []string{allOthers}),
		signatures: newCounters(r, "member_signatures_total", "Signatures by each member in certificates.",
			"member", []string{allOthers}),
		fetchSeconds: newHistogram(r, "fetch_seconds",
			"Time to fetch the prices for one attempt.",
			.05, .1, .25, .5, 1, 2.5, 5, 10, 30),
		quorumSeconds: newHistogram(r, "quorum_seconds",
			"Time from the start of an attempt to the last signature of its certificate.",
			.1, .25, .5, .75, 1, 1.5, 2.5, 5, 10, 30, 60),
		storeSeconds: newHistogram(r, "store_seconds",
			"Time from a price's last signature until this node wrote its row.",
			5, 10, 20, 30, 45, 60, 90, 120, 180, 300, 600, 3600, 6*3600, 24*3600),
	}
	m.labelPairs(cfg.Settings.Pairs)
	m.LabelMembers(cfg.Policy.Admitted(cfg.Now()))
	return m
}

// labelPairs gives the first maxSeries pairs their own label values. It initializes every pair and step to the
// node's start time, so that alerts count from startup.
func (m *Metrics) labelPairs(pairs []price.Pair) {
	for i, pair := range pairs {
		if i < maxSeries {
			m.pairLabels[pair] = string(pair)
		}
		label := m.pairLabel(pair)
		m.missed[label] = newMissedRounds(m.policy, m.started)
		for _, step := range []Step{Fetched, Verified, Stored} {
			m.lastRounds[pairStep{label, step}] = consensus.Round(m.started.Unix())
		}
	}
}

// LabelMembers gives every member its own series, or none if there are more than maxSeries. It deletes the
// series of former members.
func (m *Metrics) LabelMembers(members []signing.Address) {
	if len(members) > maxSeries {
		members = nil
	}
	labels := map[signing.Address]string{}
	for _, member := range members {
		labels[member] = member.Short()
		m.observations.WithLabelValues(member.Short())
		m.signatures.WithLabelValues(member.Short())
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for member, label := range m.memberLabels {
		if labels[member] == "" {
			m.observations.DeleteLabelValues(label)
			m.signatures.DeleteLabelValues(label)
		}
	}
	m.memberLabels = labels
}

func newCounters(r prometheus.Registerer, name, help, label string, values []string) *prometheus.CounterVec {
	options := prometheus.CounterOpts{Name: metricPrefix + name, Help: help}
	counters := promauto.With(r).NewCounterVec(options, []string{label})
	for _, value := range values {
		counters.WithLabelValues(value)
	}
	return counters
}

func newSourceErrors(r prometheus.Registerer, sources []string) *prometheus.CounterVec {
	options := prometheus.CounterOpts{
		Name: metricPrefix + "source_errors_total",
		Help: "Failed requests to each source, plus one for each fetch that skips it because of Retry-After or backoff.",
	}
	counters := promauto.With(r).NewCounterVec(options, []string{"source", "cause"})
	for _, name := range sources {
		for _, cause := range source.Causes() {
			counters.WithLabelValues(name, string(cause))
		}
	}
	return counters
}

func newHistogram(r prometheus.Registerer, name, help string, buckets ...float64) prometheus.Histogram {
	options := prometheus.HistogramOpts{Name: metricPrefix + name, Help: help, Buckets: buckets}
	return promauto.With(r).NewHistogram(options)
}

// CountRequest counts a request to a source.
func (m *Metrics) CountRequest(name string, answers int, err error) {
	m.sourceAnswers.WithLabelValues(name).Add(float64(answers))
	isHalted := errors.Is(err, price.ErrHalted)
	if err != nil && !isHalted {
		m.sourceErrors.WithLabelValues(name, string(source.CauseOf(err))).Inc()
	}
	round := m.policy.RoundAt(m.now())
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.requests[name]
	if answers > 0 || isHalted {
		last = lastRequests{answered: round}
	} else if err != nil {
		last.failed = round
	}
	m.requests[name] = last
}

// isSilent reports whether a source returned only errors in the last round in which it was queried.
func (m *Metrics) isSilent(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.requests[name]
	return last.failed != 0 && last.failed != last.answered
}

// CountSync counts a request to a peer for missed certificates.
func (m *Metrics) CountSync(fetched int, err error) {
	switch {
	case err != nil:
		m.syncs.WithLabelValues("failed").Inc()
	case fetched > 0:
		m.syncs.WithLabelValues("fetched").Inc()
		m.syncFetched.Add(float64(fetched))
	default:
		m.syncs.WithLabelValues("same").Inc()
	}
}

// CountObservation counts a member's observation.
func (m *Metrics) CountObservation(observer signing.Address) {
	m.observations.WithLabelValues(m.memberLabel(observer)).Inc()
}

// CountCertificate counts a certificate that was written to the journal.
func (m *Metrics) CountCertificate(c *consensus.Certificate) {
	m.RecordPairs(Verified, c.Round, c.Pairs)
	prices := float64(len(c.Pairs))
	m.steps.WithLabelValues("price_quorum").Add(prices)
	if c.Proposer == m.self {
		m.steps.WithLabelValues("price_proposed").Add(prices)
	}
	for _, attestation := range c.Attestations {
		m.signatures.WithLabelValues(m.memberLabel(attestation.Signer)).Inc()
	}
}

// TimeQuorum records how long an attempt took to produce a certificate.
func (m *Metrics) TimeQuorum(took time.Duration) { m.quorumSeconds.Observe(took.Seconds()) }

// TimeStore records how long after its last signature this node wrote a row.
func (m *Metrics) TimeStore(took time.Duration) { m.storeSeconds.Observe(took.Seconds()) }

// CountStored counts rows that this node saw in the database.
func (m *Metrics) CountStored(rows []consensus.Row) {
	m.steps.WithLabelValues("price_stored").Add(float64(len(rows)))
	m.recordSteps(Stored, len(rows), func(i int) (consensus.Round, price.Pair) {
		return rows[i].Round(), rows[i].Pair
	})
}

// CountFetch counts a fetch that returned prices, or found every pair halted.
func (m *Metrics) CountFetch(round consensus.Round, quotes []price.Quote, took time.Duration) {
	m.fetchSeconds.Observe(took.Seconds())
	m.recordSteps(Fetched, len(quotes), func(i int) (consensus.Round, price.Pair) {
		return round, quotes[i].Pair
	})
}

// RecordPairs records that pairs reached a step in a round.
func (m *Metrics) RecordPairs(step Step, round consensus.Round, pairs []price.Pair) {
	m.recordSteps(step, len(pairs), func(i int) (consensus.Round, price.Pair) { return round, pairs[i] })
}

// recordSteps records that a number of prices reached a step. priceAt returns the round and pair of each.
func (m *Metrics) recordSteps(step Step, prices int, priceAt func(i int) (consensus.Round, price.Pair)) {
	now := m.now()
	m.mu.Lock()
	defer m.mu.Unlock()
	var othersRound consensus.Round // unlabeled pairs share a series, so record it once per round
	for i := range prices {
		round, pair := priceAt(i)
		if label, has := m.pairLabels[pair]; has {
			m.recordStep(pairStep{label, step}, round, now)
		} else if round != othersRound {
			m.recordStep(pairStep{allOthers, step}, round, now)
			othersRound = round
		}
	}
}

// recordStep tracks the newest round in which a pair reached a step. Rounds can arrive out of order, for
// example after a database outage. The caller holds m.mu.
func (m *Metrics) recordStep(series pairStep, round consensus.Round, now time.Time) {
	last := m.lastRounds[series]
	// A round in the future means that the clock was set back.
	if round > last || last.Start().After(now) {
		m.lastRounds[series] = round
	}
	if missed := m.missed[series.pair]; missed != nil && series.step == Verified {
		missed.recordPrice(round)
	}
}

func (m *Metrics) pairLabel(pair price.Pair) string { return cmp.Or(m.pairLabels[pair], allOthers) }

func (m *Metrics) memberLabel(member signing.Address) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.memberLabels[member], allOthers)
}
