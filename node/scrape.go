package node

import (
	"path"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// readings are metrics whose values are computed at each scrape. They wait for no disk and no network.
type readings func(scrape)

// Describe implements prometheus.Collector.
func (r readings) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(r, out) }

// Collect implements prometheus.Collector.
func (r readings) Collect(out chan<- prometheus.Metric) { r(scrape{out: out}) }

// scrape takes the values of one scrape.
type scrape struct {
	out         chan<- prometheus.Metric
	labelNames  []string
	labelValues []string
}

// with returns a scrape whose values get one more label.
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

// checkReadings returns the results of the checks of a gossip node or a bootstrap node.
func checkReadings(board *health.Board) readings {
	values := map[health.State]float64{health.OK: 0, health.Warning: 1, health.Failing: 2}
	return func(s scrape) {
		for _, check := range board.Checks() {
			s.with("name", check.Name).gauge("check", values[check.State],
				"How a check of the node on itself ended: 0 is ok, 1 a warning, 2 failing (docs/checks.md).")
		}
	}
}

func (n *Node) registerReadings() {
	n.metrics.MustRegister(
		readings(n.metrics.readLastRounds),
		readings(n.metrics.readMissedRounds),
		readings(n.metrics.readStart),
		readings(n.readSettings),
		readings(n.readTraffic),
		readings(n.readReadiness),
		readings(n.readOutbox),
		readings(n.readSources),
		readings(n.readMembers),
	)
}

func (m *metrics) readLastRounds(s scrape) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for series, round := range m.lastRounds {
		s.with("pair", series.pair).with("step", series.step).gauge("last_round_timestamp_seconds", float64(round),
			"Start of the last round of which this node fetched a price, had a certificate, and knew the row to "+
				"be stored, or that needed none (GP_DEVIATIONTHRESHOLD); the node's start while there is none.")
	}
}

func (m *metrics) readMissedRounds(s scrape) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for pair, missed := range m.missed {
		s.with("pair", pair).counter("rounds_missed_total", float64(missed.total(m.now())),
			"Rounds that ended without a certified price on this node, though they needed one "+
				"(GP_DEVIATIONTHRESHOLD).")
	}
}

// readStart maps an instance to its member, so that NodeDown can inhibit MemberSilent.
func (m *metrics) readStart(s scrape) {
	s.with("member", m.memberLabel(m.self)).gauge("start_timestamp_seconds", float64(m.started.Unix()),
		"When this node started. The label says which member it is.")
}

// readSettings gives alerts the settings to compare with.
func (n *Node) readSettings(s scrape) {
	s.gauge("round_seconds", n.cfg.FetchPriceInterval.Seconds(),
		"Length of a round (GP_FETCHPRICEINTERVAL).")
	s.gauge("settle_seconds", n.cfg.SettlePeriod.Seconds(),
		"From the last signature to the row (GP_SETTLEPERIOD).")
	s.gauge("flush_seconds", n.cfg.FlushInterval.Seconds(),
		"Length of a flush window (GP_FLUSHINTERVAL).")
	s.gauge("clock_skew_seconds", n.cfg.ClockSkew.Seconds(),
		"How far apart the clocks of nodes may be (GP_CLOCKSKEW).")
	s.gauge("roster_members", float64(len(n.runningTerm().Members)),
		"Members of the running round (GP_SIGNERS); 0: the network is open.")
}

func (n *Node) readTraffic(s scrape) {
	network := n.link.network
	counts := network.Counts()
	for cause, count := range counts.Causes() {
		s.with("cause", cause).counter("messages_total", float64(count),
			"What became of the messages that peers sent.")
	}
	s.counter("messages_unsent_total", float64(counts.Outbound),
		"Sendings given up: the queue to a peer was full.")
	s.counter("peers_cut_total", float64(counts.Banned),
		"Bans of peers, for flooding or invalid messages.")
	s.gauge("peer_score_lowest", network.LowestScore(),
		"The lowest score of a peer: 0 is good, at -5 it is banned.")
	s.gauge("peers", float64(len(n.link.topicPeers())),
		"Connected peers that take part in the topics.")
	for topic, count := range network.Meshes() {
		s.with("topic", path.Base(topic)).gauge("mesh_peers", float64(count),
			"Peers to which messages of a topic are passed on at once.")
	}
}

func (n *Node) readReadiness(s scrape) {
	s.gauge("roster_grace", oneIf(n.InRosterGrace()),
		"1 in the first hour after this node left the network, or missed a change of the roster.")
	s.gauge("ready", oneIf(len(n.Ready()) == 0),
		"1 while /readyz says so: prices can reach quorum and get stored.")
}

func (n *Node) readOutbox(s scrape) {
	writing := n.writer.State()
	var age time.Duration
	if oldest := n.oldestWaiting(writing); !oldest.IsZero() {
		age = max(0, n.now().Sub(oldest))
	}
	s.gauge("outbox_certificates", float64(writing.Backlog.Waiting),
		"Prices that this node has not seen stored.")
	s.gauge("outbox_oldest_seconds", age.Seconds(),
		"Age of the oldest price that is not known to be there; 0: none.")
	s.gauge("false_rows", float64(len(writing.False)),
		"False rows that this node last found in the price store.")
}

func (n *Node) readSources(s scrape) {
	s.counter("disagreements_total", float64(n.history.Own().Disagreements),
		"Prices that this node saw too far from the answer.")
	states := map[string]history.SourceState{}
	for _, state := range n.history.Sources() {
		states[state.Source] = state
	}
	for _, name := range n.cfg.Sources {
		state := states[name]
		of := s.with("source", name)
		of.gauge("source_distance_ratio", float64(state.Distance)/1e6, // from ppm
			"How far a source was from the median of the others in the last round, for the worst pair.")
		of.gauge("source_bad_rounds", float64(state.Rounds),
			"Rounds in a row in which a source gave no price of a pair, or one far from the others.")
		of.gauge("source_frozen", oneIf(state.Frozen != ""),
			"1 if a price of a source has not moved for an hour and six rounds.")
		of.gauge("source_silent", oneIf(n.metrics.isSilent(name)),
			"1 if all requests to a source failed in the last round in which it was asked.")
	}
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

func (n *Node) readMembers(s scrape) {
	network := n.link.survey()
	var offset float64
	if network.Clock.Offset != nil {
		offset = float64(*network.Clock.Offset) / 1000 // from milliseconds
	}
	s.gauge("clock_offset_seconds", offset,
		"This node's clock less the median of the others'; 0 while too few are heard of.")

	problems := map[members.Kind]float64{}
	for _, problem := range network.Problems {
		problems[problem.Kind]++
	}
	for _, kind := range members.Kinds() {
		s.with("kind", string(kind)).gauge("findings", problems[kind],
			"What is wrong with the network, as this node sees it.")
	}

	known := map[string]float64{}
	alive := map[string]float64{}
	for _, member := range network.Members {
		label := n.metrics.memberLabel(member.Address)
		known[label]++
		if member.Alive {
			alive[label]++
		}
	}
	for label := range known {
		s.with("member", label).gauge("member_silent", known[label]-alive[label],
			"Members that are not heard of.")
	}
}
