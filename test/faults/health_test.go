//go:build slow

package faults_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// The bounds in docs/reference/checks.md, for 15 s rounds, a 5 s settle period and 5 s flush windows.
const (
	healthRound  = 15 * time.Second
	checkDelay   = 2 * health.Period // evaluation and debouncing
	signingBound = 4*healthRound + 7*time.Second + checkDelay
	storingBound = 5*time.Second + time.Minute + checkDelay
)

// TestHealthMatchesOutcome injects random faults that overlap, flap and repeat. It compares each node's checks
// with what was really signed and stored, in both directions, and its views of two pairs with each other.
func TestHealthMatchesOutcome(t *testing.T) { //nolint:paralleltest // see simulation.Run
	seeds, episodes := healthEpisodes()
	var total verdicts
	for seed := range seeds { //nolint:paralleltest // as above
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) {
				w := newWatcher(n, &total, seed%2 == 1)
				random := rand.New(rand.NewPCG(seed, 40))
				w.watch(time.Minute, w.steady("colluding for one pair", 2, 3)) // a tie
				w.watch(storingBound+2*healthRound, w.steady("database down", 3))
				for range episodes {
					w.runEpisode(random)
				}
				w.wantReadyWhileWorking()
			})
		})
	}
	t.Logf("%+v", total)
	if min(total.notSigned, total.named, total.notStored, total.working, total.workingUnderFault, total.outliers, total.ties) == 0 {
		t.Errorf("samples per rule = %+v, want at least one for each", total)
	}
}

// verdicts counts the samples to which each rule applied.
type verdicts struct{ notSigned, named, notStored, working, workingUnderFault, outliers, ties int }

// watcher injects faults, and samples every node's checks once a second.
type watcher struct {
	*simulation.Network
	quotes *quotes
	total  *verdicts

	cut        [4][4]bool
	started    [4]time.Time
	excused    [4]time.Time // when the node was last in its roster grace period
	firstStart [4]time.Time // the first start after a signed round
	disturbed  [4]time.Time // when a fault last affected the node
	blinded    [4]time.Time // when its database or its roster last kept it from seeing valid rows
	// When the node first had a round's certificate, and when its database first had the row.
	held, stored [4]map[consensus.Round]time.Time
	lastSigned   consensus.Round
	falseQuotes  sync.Map                    // the set of false quotes that the nodes' sources have returned
	unheard      [4]map[consensus.Round]bool // the rounds in which a fault may have kept the node's price from others
	samples      []sample
}

type sample struct {
	at         time.Time
	node       int
	failing    []health.Check
	blinded    time.Time // includes a restart
	underFault bool
}

func newWatcher(n *simulation.Network, total *verdicts, withThreshold bool) *watcher {
	w := &watcher{Network: n, quotes: newQuotes(n), total: total}
	n.Settings.SettlePeriod, n.Settings.FlushInterval = 5*time.Second, 5*time.Second
	quoted := n.Feed
	n.Feed = func(node int, round consensus.Round, pair price.Pair) string {
		quote := quoted(node, round, pair)
		if quote != "3000" {
			w.falseQuotes.Store(falseQuote{node, round, pair}, true)
		}
		return quote
	}
	if withThreshold { // the price rises by more than the threshold in every round
		feed, began := n.Feed, time.Now()
		n.Settings.DeviationThreshold = 100
		n.Feed = func(node int, round consensus.Round, pair price.Pair) string {
			quote, _ := strconv.Atoi(feed(node, round, pair))
			return fmt.Sprint(quote * (1000 + int(round.Start().Sub(began)/healthRound)))
		}
	}
	n.Links.Near()
	n.Nodes[3].UseOwnDatabase()
	for i, member := range n.Nodes {
		member.CopyRoster(change{members: 4, quorum: 3}.roster(n, time.Time{}))
		w.held[i] = map[consensus.Round]time.Time{}
		w.stored[i] = map[consensus.Round]time.Time{}
		w.unheard[i] = map[consensus.Round]bool{}
		w.started[i] = time.Now()
	}
	n.StartAll()
	w.watch(time.Minute, nil)
	return w
}

// healthFault is a fault that can be switched on and off for a node.
type healthFault struct {
	name   string
	blinds bool // the node can't see valid rows, so it can't know that they exist
	mutes  bool // the node's observations may not arrive
	set    func(member *simulation.Node, on bool)
}

func (w *watcher) faults() []healthFault {
	choose := func(on bool, faulty, normal int64) int64 { return map[bool]int64{true: faulty, false: normal}[on] }
	// quote gives each faulty node a different price for the pairs, unless step is 0.
	quote := func(base, step int64, pairs ...int) func(*simulation.Node, bool) {
		return func(member *simulation.Node, on bool) {
			for _, pair := range pairs {
				w.quotes[member.Number][pair].Store(choose(on, base+step*int64(member.Number), 3000))
			}
		}
	}
	return []healthFault{
		{name: "stopped", mutes: true, set: func(member *simulation.Node, on bool) {
			if member.Stop(); !on {
				member.Start()
				w.started[member.Number] = time.Now()
				if first := &w.firstStart[member.Number]; first.Before(w.lastSigned.Start().Add(healthRound)) {
					*first = time.Now()
				}
			}
		}},
		{name: "outlier", set: quote(3100, 93, 0, 1)},
		{name: "outlier for one pair", set: quote(3100, 93, 0)},
		{name: "colluding for one pair", set: quote(2850, 0, 1)},
		{name: "no source", set: quote(0, 0, 0, 1)},
		{name: "no source for one pair", set: quote(0, 0, 1)},
		{name: "cut off", mutes: true, set: func(member *simulation.Node, on bool) { w.setCut(member.Number, on, 0, 1, 2, 3) }},
		{name: "behind NAT", mutes: true, set: func(member *simulation.Node, on bool) { w.setCut(member.Number, on, 1, 2, 3) }},
		{name: "clock ahead", mutes: true, set: func(member *simulation.Node, on bool) {
			member.Ahead.Store(choose(on, int64(6*time.Second), 0))
		}},
		{name: "database down", blinds: true, set: func(member *simulation.Node, on bool) {
			member.DatabaseDown.Store(on)
		}},
		{name: "database discards", blinds: true, set: func(member *simulation.Node, on bool) {
			member.DatabaseDiscards.Store(on)
		}},
		{name: "other roster", mutes: true, blinds: true, set: func(member *simulation.Node, on bool) {
			member.CopyRoster(change{members: 4, quorum: int(choose(on, 4, 3))}.roster(w.Network, time.Time{}))
		}},
	}
}

func (w *watcher) setCut(number int, on bool, others ...int) {
	for _, other := range others {
		w.cut[number][other] = on
	}
	cut := w.cut
	w.Links.Cut(func(from, to int) bool { return cut[from][to] || cut[to][from] })
}

// activeFault is a fault on one node. It is steady if its period is zero, and flaps otherwise.
type activeFault struct {
	healthFault
	member     *simulation.Node
	period     int // in seconds
	offSeconds int
	on         bool
}

// steady returns the named fault for each of the given nodes.
func (w *watcher) steady(name string, numbers ...int) (active []*activeFault) {
	faults := w.faults()
	fault := faults[slices.IndexFunc(faults, func(f healthFault) bool { return f.name == name })]
	for _, number := range numbers {
		active = append(active, &activeFault{healthFault: fault, member: w.Nodes[number]})
	}
	return active
}

// runEpisode applies one or two kinds of fault for up to four minutes, and then lets the network recover.
func (w *watcher) runEpisode(random *rand.Rand) {
	var active []*activeFault
	faults := w.faults()
	for _, kind := range random.Perm(len(faults))[:1+random.IntN(2)] {
		for _, number := range random.Perm(4)[:1+random.IntN(4)] {
			f := &activeFault{healthFault: faults[kind], member: w.Nodes[number]}
			if random.IntN(2) == 0 {
				f.period = 4 + random.IntN(60)
				f.offSeconds = 1 + random.IntN(f.period-1)
			}
			w.T.Logf("%s: node %d: %s, off for %d s every %d s",
				time.Now().Format(time.TimeOnly), number, f.name, f.offSeconds, f.period)
			active = append(active, f)
		}
	}
	w.watch(time.Duration(100+random.IntN(140))*time.Second, active)
	w.watch(time.Duration(random.IntN(120))*time.Second, nil)
}

func (w *watcher) watch(length time.Duration, active []*activeFault) {
	for second := range int(length / time.Second) {
		for _, f := range active {
			if on := f.period == 0 || second%f.period >= f.offSeconds; on != f.on {
				f.on = on
				f.set(f.member, on)
			}
			w.disturbed[f.member.Number] = time.Now()
			if policy := w.Policy(); f.mutes { // reconnecting may take another round
				w.unheard[f.member.Number][policy.RoundAt(time.Now())] = true
				w.unheard[f.member.Number][policy.RoundAt(time.Now().Add(healthRound))] = true
			}
			if f.blinds {
				w.blinded[f.member.Number] = time.Now()
			}
		}
		simulation.Pass(time.Second)
		w.sample(len(active) > 0)
	}
	for _, f := range active {
		if f.on {
			f.set(f.member, false)
		}
	}
}

func (w *watcher) sample(underFault bool) {
	readsRows := time.Now().Second()%5 == 0
	for i, member := range w.Nodes {
		for _, e := range member.Events(node.Certified) {
			round := e.Certificate.Round
			w.held[i][round] = cmp.Or(w.held[i][round], time.Now())
			w.lastSigned = max(w.lastSigned, round)
		}
		if readsRows {
			for _, row := range member.Rows() {
				w.stored[i][row.Round()] = cmp.Or(w.stored[i][row.Round()], time.Now())
			}
		}
	}
	for i, member := range w.Nodes {
		if !member.Running() {
			continue
		}
		if time.Now().Unix()%7 == int64(i) { // 7 s visits every phase of a round
			w.wantConsistentViews(member)
		}
		failing := member.Ready()
		w.samples = append(w.samples, sample{time.Now(), i, failing, latest(w.blinded[i], w.started[i]), underFault})
		if member.Report().InRosterGrace { // see TestRosterGracePeriodCannotBeRenewed for its bound
			w.excused[i] = time.Now()
		}
		if time.Since(w.excused[i]) <= checkDelay {
			continue
		}
		isExcused := w.Settings.DeviationThreshold > 0 && time.Since(w.firstStart[i]) <= signingBound
		if time.Since(w.lastSigned.Start()) > signingBound && !isExcused {
			w.wantSigningAlarm(member, failing)
		}
		if readsRows && time.Since(w.lastProgress(member)) > storingBound {
			w.total.notStored++
			if !slices.ContainsFunc(failing, func(c health.Check) bool { return c.Name == "backlog" || c.Name == "store" }) {
				w.T.Fatalf("%v: node %d has stored nothing since %v, but reports %+v; want backlog or store to fail",
					time.Now(), i, w.lastProgress(member), failing)
			}
		}
	}
}

// wantSigningAlarm checks that quorum_reached fails, and that it blames faulty members and no others.
func (w *watcher) wantSigningAlarm(member *simulation.Node, failing []health.Check) {
	w.total.notSigned++
	i := slices.IndexFunc(failing, func(c health.Check) bool { return c.Name == "quorum_reached" })
	if i < 0 {
		w.T.Fatalf("%v: no price is being signed, but node %d reports %+v; want quorum_reached to fail",
			time.Now(), member.Number, failing)
	}
	if time.Since(w.started[member.Number]) < 3*healthRound { // it hasn't seen a whole attempt yet
		return
	}
	w.total.named++
	detail := failing[i].Detail
	named := regexp.MustCompile(`0x\w{8}`).FindAllString(detail, -1)
	isFaulty := func(other *simulation.Node) bool { return time.Since(w.disturbed[other.Number]) < 2*time.Minute }
	blamed := func(other *simulation.Node) bool { return slices.Contains(named, other.Signer().Short()) }
	blamesFaulty := slices.ContainsFunc(w.Nodes, func(other *simulation.Node) bool { return blamed(other) && isFaulty(other) })
	if len(named) == 0 || !blamesFaulty && !isFaulty(member) {
		w.T.Fatalf("%v: node %d reports %q, want it to name a faulty member", time.Now(), member.Number, detail)
	}
}

// lastProgress returns when the node last had no price to store, or saw one being stored.
func (w *watcher) lastProgress(member *simulation.Node) time.Time {
	var last time.Time
	held, stored := w.held[member.Number], w.stored[member.Number]
	for round, at := range stored {
		last = latest(last, at, held[round])
	}
	oldest := time.Now()
	policy := member.Policy()
	for _, e := range member.Events(node.Certified) {
		c := e.Certificate
		if stored[c.Round].IsZero() && consensus.HasQuorum(c.Attestations, policy.In(c.Round)) && held[c.Round].Before(oldest) {
			oldest = held[c.Round]
		}
	}
	return latest(last, oldest)
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// wantReadyWhileWorking checks the other direction. A node must be ready if it contributed to each of the
// three previous rounds, the current one and the next, and all of them were signed and stored on time.
func (w *watcher) wantReadyWhileWorking() {
	var worked [4]map[consensus.Round]bool
	for i, member := range w.Nodes {
		worked[i] = map[consensus.Round]bool{}
		for round, stored := range w.stored[i] {
			isOwn := func(o *consensus.Observation) bool { return o.Observer == member.Signer() }
			worked[i][round] = stored.Sub(round.Start()) <= 2*healthRound &&
				w.held[i][round].Sub(round.Start()) < healthRound &&
				slices.ContainsFunc(member.Certificates(round), func(c *consensus.Certificate) bool {
					return slices.ContainsFunc(c.Observations, isOwn)
				})
		}
	}
	policy := w.Policy()
	for _, s := range w.samples {
		working := s.at.Sub(s.blinded) > 2*healthRound
		for offset := -3 * healthRound; offset <= healthRound; offset += healthRound {
			working = working && worked[s.node][policy.RoundAt(s.at.Add(offset))]
		}
		if !working {
			continue
		}
		w.total.working++
		if s.underFault {
			w.total.workingUnderFault++
		}
		if len(s.failing) > 0 {
			w.T.Fatalf("%v: node %d works, but reports %+v; want no failing check", s.at, s.node, s.failing)
		}
	}
}
