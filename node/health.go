package node

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/margin"
	"github.com/gossip-price/gossip-price/node/internal/remotekey"
	"github.com/gossip-price/gossip-price/node/internal/writer"
	"github.com/gossip-price/gossip-price/node/members"
)

// newBoard creates a node's health checks and logs any warnings about its settings. registerer may be nil.
func newBoard(
	self identity, snapshot func() health.Snapshot, registerer prometheus.Registerer,
) *health.Board {
	board := health.NewBoard(snapshot, self.now, self.cfg.Bootstrap)
	board.Look()
	if registerer != nil {
		registerer.MustRegister(checkCollector(board))
	}
	for _, check := range health.FromSettingsAt(self.now(), self.policy, self.Address(), self.cfg.Bootstrap) {
		if check.State != health.OK {
			self.log.Warn("configuration warning", "check", check.Name, "detail", check.Detail, "remedy", check.Remedy)
		}
	}
	return board
}

// snapshot collects the state that the health checks need. It doesn't block on disk or network I/O.
func (n *Node) snapshot() health.Snapshot {
	writing := n.writer.State()
	machine := n.disk.lastResult()
	machine.Excess, machine.Missing = n.janitor.privilegeProblems()
	var outboxErr, storeErr error
	if errors.Is(writing.Err, store.ErrJournal) {
		outboxErr = writing.Err
	} else {
		storeErr = writing.Err
	}
	network, ownOutliers := n.link.diagnose()
	network.Margin = margin.Weakest(&network, margin.Current(&network))
	own := n.history.Own()
	own.Far = ownOutliers
	n.excused.Store(min(n.excused.Load(), uint64(n.currentRound()))) // the clock may have been set back
	return health.Snapshot{
		Now:        n.now(),
		Policy:     n.policy,
		Self:       n.Address(),
		Flush:      n.cfg.FlushInterval,
		Peers:      len(n.link.topicPeers()),
		Network:    network,
		Excused:    consensus.Round(n.excused.Load()),
		Explain:    func(pair price.Pair) string { return margin.Explain(&network, pair) },
		LastRounds: n.history.LastRounds(),
		Halts:      n.history.Halts(),
		Own:        own,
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
		Signer:     signerHealth(remotekey.StateOf(n.key)),
	}
}

func signerHealth(state remotekey.State) health.Signer {
	signer := health.Signer{Location: state.Location, Failures: bits.OnesCount16(state.Failed), Latency: state.Latency}
	if state.Failed&0b11 == 0b11 { // a single failure must not make the node unready
		signer.Err = state.Err
	}
	return signer
}

func (n *Node) backlog(writing writer.State) health.Backlog {
	backlog := health.Backlog{
		Waiting: writing.Backlog.Waiting,
		Stored:  writing.Stored,
		Refused: writing.Backlog.Refused,
		Reason:  writing.Backlog.Reason,
	}
	if backlog.Waiting > 0 {
		backlog.Due = writing.Backlog.Since.Add(n.cfg.SettlePeriod)
	}
	return backlog
}

// excuseStart returns the round up to which quorum_reached assumes that no price was needed. With
// GP_DEVIATIONTHRESHOLD, a node can't know that until the next round. The journal remembers a start until a
// quorum follows it, so that restarting again doesn't renew the excuse.
func excuseStart(ctx context.Context, self identity, journal *store.Journal) consensus.Round {
	if self.policy.DeviationThreshold == 0 {
		return 0
	}
	// Errors are left to the journal check, so that a node can start on a full disk.
	if round, _ := journal.UnconfirmedStart(ctx); round != 0 && round <= self.currentRound() {
		return round
	}
	_ = journal.SetUnconfirmedStart(ctx, self.currentRound())
	return self.currentRound()
}

// confirmStart waits for a quorum, and then lets the next restart be excused again.
func (n *Node) confirmStart(ctx context.Context) {
	for n.excused.Load() != 0 && global.Wait(ctx, global.UntilTick(health.Period)) {
		rounds := slices.Collect(maps.Values(n.history.LastRounds()))
		confirmed := len(rounds) > 0 && uint64(slices.Max(rounds)) >= n.excused.Load()
		if confirmed && n.journal.SetUnconfirmedStart(ctx, 0) == nil {
			return
		}
	}
}

const (
	// unreadyGrace is how long a node may be unready before it logs the reason. A normal startup takes a few
	// seconds.
	unreadyGrace = 20 * time.Second
	// maxLogged limits the new network problems logged in one call.
	maxLogged = 8
)

// logReadiness evaluates the checks periodically until ctx is canceled, even if there are no requests. It
// logs when the node stays unready, and when it recovers.
func logReadiness(ctx context.Context, board *health.Board, log *slog.Logger) {
	lastReady := time.Now()
	warned := false
	for global.Wait(ctx, global.UntilTick(health.Period)) {
		failing := board.Ready()
		if len(failing) == 0 {
			if warned {
				log.Info("node ready")
			}
			lastReady = time.Now()
			warned = false
			continue
		}
		if !warned && time.Since(lastReady) >= unreadyGrace {
			first := failing[0]
			log.Warn("node not ready", "check", first.Name, "detail", first.Detail, "remedy", first.Remedy)
			warned = true
		}
	}
}

// problemLog logs network problems. It is not safe for concurrent use.
type problemLog struct {
	log    *slog.Logger
	logged map[string]string // the problems seen in the last call, with the text that was logged, if any
}

// logChanges logs the problems that appeared since the last call, and the resolution of those it logged
// earlier.
func (l *problemLog) logChanges(problems []members.Problem) {
	present := map[string]string{}
	room := maxLogged
	for _, problem := range problems {
		name := problemName(problem)
		logged, known := l.logged[name]
		if !known && room > 0 {
			l.log.Warn("network problem", "kind", problem.Kind, "detail", problem.Text)
			logged = problem.Text
			room--
		}
		present[name] = logged
	}
	for _, name := range slices.Sorted(maps.Keys(l.logged)) {
		_, persists := present[name]
		if l.logged[name] != "" && !persists {
			l.log.Info("network problem resolved", "problem", name, "was", l.logged[name])
		}
	}
	l.logged = present
}

// problemName identifies a problem by address, so that renaming a member doesn't make it a new problem.
func problemName(problem members.Problem) string {
	words := []string{string(problem.Kind)}
	for _, member := range problem.Members {
		words = append(words, member.Short())
	}
	return strings.Join(words, " ")
}

// diskProbe checks the free space and the key file in the background, so that health checks never block on
// the disk.
type diskProbe struct {
	inspect func() health.Machine
	last    atomic.Pointer[health.Machine]
	began   atomic.Pointer[time.Time] // start of the inspection in progress; nil if there is none
}

// probeLimit is how long an inspection may take before the disk is considered hung.
const probeLimit = 4 * time.Second

func newDiskProbe(cfg config.Config) *diskProbe {
	p := &diskProbe{inspect: func() health.Machine { return inspectDisk(cfg) }}
	p.last.Store(new(p.inspect()))
	return p
}

// Run inspects the disk every few seconds until ctx is canceled.
func (p *diskProbe) Run(ctx context.Context) {
	// A system call on a hung disk can't be interrupted, so Run doesn't wait for this goroutine.
	go func() {
		for global.Wait(ctx, global.UntilTick(health.Period)) {
			p.began.Store(new(time.Now()))
			p.last.Store(new(p.inspect()))
			p.began.Store(nil)
		}
	}()
	<-ctx.Done()
}

// lastResult returns the latest inspection result. If the current inspection has exceeded probeLimit, FreeErr
// reports a hung disk.
func (p *diskProbe) lastResult() health.Machine {
	machine := *p.last.Load()
	if began := p.began.Load(); began != nil && time.Since(*began) >= probeLimit {
		machine.FreeErr = errors.New("the disk is not responding")
	}
	return machine
}

func inspectDisk(cfg config.Config) (m health.Machine) {
	m.Free, m.FreeErr = health.FreeSpace(cfg.DataDir)
	if cfg.PrivateKey.IsZero() && cfg.RemoteKey == "" {
		m.KeyFile = cfg.KeyPath()
		m.KeyErr = signing.CheckKeyFile(m.KeyFile)
	}
	return m
}

// WriterState describes the prices that are waiting to be stored.
//
// Deprecated: no function returns it. Use [Node.Checks].
type WriterState struct {
	Store      string
	Backlog    store.Backlog
	Err        error
	False      []string
	Unreadable []string
}
