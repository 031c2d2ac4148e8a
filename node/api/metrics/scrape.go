package metrics

import (
	"cmp"
	"math"
	"path"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// collector returns a collector whose metrics are computed at scrape time. read must not block on disk or
// network I/O.
func collector(read func(scrape)) prometheus.CollectorFunc {
	return func(out chan<- prometheus.Metric) { read(scrape{out: out}) }
}

// scrape receives the values of one scrape.
type scrape struct {
	out         chan<- prometheus.Metric
	labelNames  []string
	labelValues []string
}

// with returns a scrape that adds a label to every value.
func (s scrape) with(label, value string) scrape {
	return scrape{
		out:         s.out,
		labelNames:  append(slices.Clip(s.labelNames), label),
		labelValues: append(slices.Clip(s.labelValues), value),
	}
}

func (s scrape) gauge(name string, value float64, help string) {
	s.add(prometheus.GaugeValue, name, value, help)
}

func (s scrape) counter(name string, value float64, help string) {
	s.add(prometheus.CounterValue, name, value, help)
}

func (s scrape) add(kind prometheus.ValueType, name string, value float64, help string) {
	description := prometheus.NewDesc(metricPrefix+name, help, s.labelNames, nil)
	s.out <- prometheus.MustNewConstMetric(description, kind, value, s.labelValues...)
}

// CheckCollector exports the health check states of a gossip node or bootstrap node.
func CheckCollector(board *health.Board) prometheus.Collector {
	values := map[health.State]float64{health.OK: 0, health.Warning: 1, health.Failing: 2}
	return collector(func(s scrape) {
		for _, check := range board.Checks() {
			s.with("name", check.Name).gauge("check", values[check.State],
				"State of each health check: 0 ok, 1 warning, 2 failing (docs/reference/checks.md).")
		}
	})
}

// Watch registers the metrics that are computed at scrape time. Call it once, when the node is assembled.
func (m *Metrics) Watch(board *health.Board, network *gossip.Network) {
	m.registerer.MustRegister(CheckCollector(board), collector(func(s scrape) {
		m.readLastRounds(s)
		m.readMissedRounds(s)
		m.readStart(s)
		m.readSettings(s)
		readTraffic(s, network)

		report := board.Report()
		readReadiness(s, report)
		readOutbox(s, report)
		m.readHalts(s, report)
		m.readSources(s, report)
		m.readMembers(s, report.Network.WithParticipation())
	}))
}

func (m *Metrics) readLastRounds(s scrape) {
	m.mu.Lock()
	defer m.mu.Unlock()
	fetches := m.policy.Admits(m.self, m.now()) // a non-member has no use for prices
	for series, round := range m.lastRounds {
		if series.step == Fetched && !fetches {
			continue
		}
		s.with("pair", series.pair).with("step", string(series.step)).gauge("last_round_timestamp_seconds", float64(round),
			"Start of the latest round in which a pair was fetched, verified (signed by a quorum) or stored. "+
				"Rounds that needed no update (GP_DEVIATIONTHRESHOLD or a halt) count too. Initially the node's start time.")
	}
}

func (m *Metrics) readMissedRounds(s scrape) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for pair, missed := range m.missed {
		s.with("pair", pair).counter("rounds_missed_total", float64(missed.total(m.now())),
			"Rounds that ended without a signed price on this node, excluding rounds that needed no update "+
				"(GP_DEVIATIONTHRESHOLD or a halt).")
	}
}

// readStart maps an instance to its member, so that NodeDown can inhibit MemberSilent.
func (m *Metrics) readStart(s scrape) {
	s.with("member", m.memberLabel(m.self)).gauge("start_timestamp_seconds", float64(m.started.Unix()),
		"Start time of this node. The label identifies the member.")
}

// readSettings exports the settings that alert rules use as thresholds.
func (m *Metrics) readSettings(s scrape) {
	s.gauge("round_seconds", m.settings.FetchPriceInterval.Seconds(),
		"Round length (GP_FETCHPRICEINTERVAL).")
	s.gauge("settle_seconds", m.settings.SettlePeriod.Seconds(),
		"Delay between a price's last signature and its database write (GP_SETTLEPERIOD).")
	s.gauge("flush_seconds", m.settings.FlushInterval.Seconds(),
		"Interval between database writes (GP_FLUSHINTERVAL).")
	s.gauge("clock_skew_seconds", m.settings.ClockSkew.Seconds(),
		"Maximum allowed clock difference between nodes (GP_CLOCKSKEW).")
	s.gauge("roster_quorum", float64(m.policy.At(m.now()).Quorum),
		"Signatures that a price needs in the current round.")
	s.gauge("roster_members", float64(len(m.policy.At(m.now()).Members)),
		"Members in the current round (GP_SIGNERS), or 0 in an open network.")
}

func readTraffic(s scrape, network *gossip.Network) {
	counts := network.Counts()
	for cause, count := range counts.Causes() {
		s.with("cause", cause).counter("messages_total", float64(count),
			"Messages received from peers, by outcome.")
	}
	s.counter("messages_unsent_total", float64(counts.Outbound),
		"Outbound messages dropped because a peer's queue was full.")
	s.counter("peers_cut_total", float64(counts.Banned),
		"Peers banned for flooding or invalid messages.")
	s.gauge("peer_score_lowest", network.LowestScore(),
		"Lowest peer score. 0 is normal, and a peer is banned at -5.")
	for topic, count := range network.Meshes() {
		s.with("topic", path.Base(topic)).gauge("mesh_peers", float64(count),
			"Peers in each topic's mesh, which receive its messages directly.")
	}
}

func readReadiness(s scrape, r *health.Report) {
	s.gauge("peers", float64(r.Peers),
		"Connected peers that subscribe to the gossip topics.")
	s.gauge("roster_grace", global.OneIf(r.InRosterGrace),
		"1 during the first hour after this node left the network or missed a roster change.")
	s.gauge("ready", global.OneIf(len(r.Failing()) == 0),
		"1 if no health check is failing. Unlike /readyz, it ignores that a member has left.")
}

func readOutbox(s scrape, r *health.Report) {
	var age time.Duration
	if r.Backlog.Waiting > 0 {
		age = max(0, r.Now.Sub(r.Backlog.Due)+r.Settle)
	}
	s.gauge("outbox_certificates", float64(r.Backlog.Waiting),
		"Pending prices: signed, but not yet seen in the database by this node.")
	s.gauge("outbox_oldest_seconds", age.Seconds(),
		"Age of the oldest pending price, or 0 if there is none.")
	s.gauge("false_rows", float64(len(r.FalseRows)),
		"Invalid rows that this node has found in the database.")
}

func (m *Metrics) readHalts(s scrape, r *health.Report) {
	halted := map[string]float64{}
	for _, pair := range m.policy.Pairs[:min(len(m.policy.Pairs), maxSeries+1)] {
		halted[m.pairLabel(pair)] = 0
	}
	for _, halt := range r.Halts {
		halted[m.pairLabel(halt.Pair)]++
	}
	for label, count := range halted {
		s.with("pair", label).gauge("halted", count,
			"1 if this node's sources report a halt for a pair, or its average's window is filling. "+
				"For pair=\"all\", the number of such pairs.")
	}
}

func (m *Metrics) readSources(s scrape, r *health.Report) {
	s.counter("disagreements_total", float64(r.Own.Disagreements),
		"Prices observed by this node that were more than GP_MAXDEVIATION from a median that a quorum agreed on.")
	states := map[string]sources.State{}
	for _, state := range r.Sources {
		states[state.Source] = state
	}
	for _, name := range m.settings.Feeds.Names(m.settings.Sources) {
		state := states[name]
		of := s.with("source", name)
		of.gauge("source_distance_ratio", float64(state.Distance)/1e6, // from ppm
			"Relative distance of a source from the other sources' median in the last round, for its worst pair.")
		of.gauge("source_bad_rounds", float64(max(state.Rounds, state.Delisted.Rounds)),
			"Consecutive rounds in which a source returned no price, or an outlier, for a pair.")
		of.gauge("source_frozen", global.OneIf(state.Frozen != ""),
			"1 if one of a source's prices has not changed for at least an hour and at least six rounds.")
		of.gauge("source_silent", global.OneIf(m.isSilent(name) && state.Rounds > 0), // Rounds ignores halted pairs
			"1 if every request to a source failed in the last round in which it was queried.")
	}
}

func (m *Metrics) readMembers(s scrape, network health.Network) {
	var offset float64
	if network.Clock.Offset != nil {
		offset = float64(*network.Clock.Offset) / 1000 // from milliseconds
	}
	s.gauge("clock_offset_seconds", offset,
		"This node's clock minus the median of the other members' clocks, or 0 if too few are directly connected.")

	s.gauge("safety_margin", float64(network.Margin.Failures),
		"How many more members can fail before prices stop being signed. Negative if they have stopped.")
	s.gauge("members_mismatched", float64(network.Outlook.Mismatched),
		"Members that the safety margin leaves out, because their roster or settings differ from this node's.")

	problems := map[health.Kind]float64{}
	for _, problem := range network.Problems {
		problems[problem.Kind]++
	}
	for _, kind := range health.Kinds() {
		s.with("kind", string(kind)).gauge("findings", problems[kind],
			"Network problems that this node currently sees, by kind.")
	}

	silent := map[string]float64{}
	for _, member := range network.Members {
		label := m.memberLabel(member.Address)
		silent[label] += global.OneIf(!member.Alive)
		if label != allOthers {
			readParticipation(s.with("member", label), cmp.Or(member.Participation, new(members.Participation)))
		}
	}
	for label, count := range silent {
		s.with("member", label).gauge("member_silent", count,
			"1 if a member's status heartbeats aren't arriving. For member=\"all\", the number of such members.")
	}
}

// readParticipation exports NaN for values that aren't known.
func readParticipation(s scrape, p *members.Participation) {
	s.gauge("member_participation_ratio", float64(p.Observed)/float64(p.Rounds),
		"Share of the last 16 rounds in which this node received a price from a member.")
	deviation := math.NaN()
	if p.Deviation != nil {
		deviation = float64(*p.Deviation) / 1e6 // from ppm
	}
	s.gauge("member_deviation_ratio", deviation,
		"Relative distance of a member's price from the median in the last round, for its worst pair. "+
			"NaN if it had no price, or if no price had a majority.")
}
