package node

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/writer"
	"github.com/gossip-price/gossip-price/node/members"
)

// WriterState describes the prices that wait for the database.
//
// Deprecated: no function returns it. Use [Node.Checks].
type WriterState struct {
	Store      string
	Backlog    store.Backlog
	Err        error
	False      []string
	Unreadable []string
}

// newBoard returns the checks of a node, and logs what is wrong with its settings. registerer may be nil.
func newBoard(
	self identity, snapshot func() health.Snapshot, registerer prometheus.Registerer,
) *health.Board {
	board := health.NewBoard(snapshot, self.now, self.cfg.Bootstrap)
	board.Look()
	if registerer != nil {
		registerer.MustRegister(checkReadings(board))
	}
	for _, check := range health.FromSettingsAt(self.now(), self.policy, self.Address(), self.cfg.Bootstrap) {
		if check.State != health.OK {
			self.log.Warn(check.Detail, "check", check.Name, "remedy", check.Remedy)
		}
	}
	return board
}

// snapshot collects the facts that the checks need. It waits for no disk and no network.
func (n *Node) snapshot() health.Snapshot {
	writing := n.writer.State()
	machine := n.disk.lastResult()
	machine.Excess, machine.Missing = n.janitor.wrongRights()
	var outboxErr, storeErr error
	if errors.Is(writing.Err, store.ErrJournal) {
		outboxErr = writing.Err
	} else {
		storeErr = writing.Err
	}
	return health.Snapshot{
		Now:        n.now(),
		Policy:     n.policy,
		Self:       n.Address(),
		Flush:      n.cfg.FlushInterval,
		Peers:      len(n.link.topicPeers()),
		Network:    n.link.survey(),
		LastRounds: n.history.LastRounds(),
		Own:        n.history.Own(),
		Source:     n.lastFetch.result(),
		Sources:    n.history.Sources(),
		RosterErr:  n.rosterErr(),
		Journal:    n.keeper.err(),
		Outbox:     outboxErr,
		Store:      storeErr,
		Backlog:    n.backlog(writing),
		FalseRows:  writing.False,
		Unreadable: writing.Unreadable,
		Machine:    machine,
		Speed:      health.Speed(n.gauge.Reading()),
	}
}

func (n *Node) backlog(writing writer.State) health.Backlog {
	backlog := health.Backlog{
		Waiting: writing.Backlog.Waiting,
		Refused: writing.Backlog.Refused,
		Reason:  writing.Backlog.Reason,
	}
	if stored := n.announcer.lastStored.Load(); stored != nil {
		backlog.Stored = *stored
	}
	if oldest := n.oldestForCheck(writing); !oldest.IsZero() {
		backlog.Due = oldest.Add(n.cfg.SettlePeriod)
	}
	return backlog
}

// oldestForCheck is like oldestWaiting, for the check backlog, which must not warn by chance. A hash picks
// the writer (rule 8.5), so for many windows only one member may have seen a row. That member is believed,
// unless this node has met a fault itself.
func (n *Node) oldestForCheck(writing writer.State) time.Time {
	if writing.Leftover || writing.Err != nil {
		return n.oldestWaiting(writing)
	}
	oldest, found := n.history.NextUnstored(writing.Backlog.Stored)
	if !found {
		return time.Time{}
	}
	start, _, _ := n.policy.Times(oldest)
	return waitingSince(writing, start)
}

// oldestWaiting returns roughly when the oldest price was signed that is not known to be stored, or zero if
// there is none. A price is known to be stored if this node has seen its row, or if half of a quorum say so.
// One liar can't hide a fault that way.
func (n *Node) oldestWaiting(writing writer.State) time.Time {
	halfQuorum := (n.runningTerm().Quorum + 1) / 2
	saidStored, _ := n.members.StoredUntil(writing.Store, halfQuorum)
	oldest := n.history.NextCertified(max(saidStored, writing.Backlog.Stored))
	if oldest == 0 {
		return time.Time{}
	}
	return waitingSince(writing, oldest.Start())
}

// waitingSince returns since when a price of an attempt with this start can have waited in the outbox, or
// zero if nothing waits there.
func waitingSince(writing writer.State, start time.Time) time.Time {
	if writing.Backlog.Waiting == 0 {
		return time.Time{}
	}
	if start.After(writing.Backlog.Since) {
		return start
	}
	return writing.Backlog.Since
}

const (
	// unreadyGrace is how long a node may be unready before its log says why. Most need seconds to start.
	unreadyGrace = 20 * time.Second
	// maxLogged bounds the problems of the network that are logged at once.
	maxLogged = 8
)

// logReadiness runs the checks until ctx ends, also if nobody asks for them. It logs why the node is not
// ready, and when that is over.
func logReadiness(ctx context.Context, board *health.Board, log *slog.Logger) {
	lastReady := time.Now()
	warned := false
	for global.Wait(ctx, global.UntilTick(health.Period)) {
		failing := board.Ready()
		if len(failing) == 0 {
			if warned {
				log.Info("the node is ready")
			}
			lastReady = time.Now()
			warned = false
			continue
		}
		if !warned && time.Since(lastReady) >= unreadyGrace {
			first := failing[0]
			log.Warn("the node is not ready: "+first.Detail, "check", first.Name, "remedy", first.Remedy)
			warned = true
		}
	}
}

// problemLog logs what is wrong with the network. It belongs to one goroutine.
type problemLog struct {
	log    *slog.Logger
	logged map[string]bool // for each problem of the last call: whether its start was logged
}

// logChanges logs the problems that have begun since the last call, and the end of those that it has logged.
func (l *problemLog) logChanges(problems []members.Problem) {
	present := map[string]bool{}
	room := maxLogged
	for _, problem := range problems {
		name := problemName(problem)
		logged, known := l.logged[name]
		if !known && room > 0 {
			l.log.Warn("network: "+problem.Text, "kind", problem.Kind)
			logged = true
			room--
		}
		present[name] = logged
	}
	for _, name := range slices.Sorted(maps.Keys(l.logged)) {
		_, lasts := present[name]
		if l.logged[name] && !lasts {
			l.log.Info("network: well again", "problem", name)
		}
	}
	l.logged = present
}

func problemName(problem members.Problem) string {
	words := []string{string(problem.Kind)}
	for _, member := range problem.Members {
		words = append(words, member.Short())
	}
	return strings.Join(words, " ")
}

// diskProbe measures the free space and inspects the key file, so that the checks never wait for a disk.
type diskProbe struct {
	inspect func() health.Machine
	last    atomic.Pointer[health.Machine]
	began   atomic.Pointer[time.Time] // of the running inspection; nil: none runs
}

// probeLimit is how long an inspection may take until the disk counts as hanging.
const probeLimit = 4 * time.Second

func newDiskProbe(cfg config.Config) *diskProbe {
	p := &diskProbe{inspect: func() health.Machine { return inspectDisk(cfg) }}
	p.last.Store(new(p.inspect()))
	return p
}

// Run inspects the disk every few seconds until ctx ends.
func (p *diskProbe) Run(ctx context.Context) {
	// Nothing interrupts a call to a disk that hangs, so a node that stops leaves this goroutine behind.
	go func() {
		for global.Wait(ctx, global.UntilTick(health.Period)) {
			p.began.Store(new(time.Now()))
			p.last.Store(new(p.inspect()))
			p.began.Store(nil)
		}
	}()
	<-ctx.Done()
}

// lastResult returns the last inspection. While the next one is late, it says that the disk does not answer.
func (p *diskProbe) lastResult() health.Machine {
	machine := *p.last.Load()
	if began := p.began.Load(); began != nil && time.Since(*began) >= probeLimit {
		machine.FreeErr = errors.New("the disk does not answer")
	}
	return machine
}

func inspectDisk(cfg config.Config) (m health.Machine) {
	m.Free, m.FreeErr = health.FreeSpace(cfg.DataDir)
	if cfg.PrivateKey.IsZero() {
		m.KeyFile = cfg.KeyPath()
		m.KeyErr = signing.CheckKeyFile(m.KeyFile)
	}
	return m
}
