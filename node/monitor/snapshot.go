package monitor

import (
	"errors"
	"fmt"
	"math/bits"
	"sync/atomic"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/store/writer"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/keep"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
	"github.com/gossip-price/gossip-price/node/repair/gaps"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// snapshot returns the facts that both kinds of node have.
func (m *Monitor) snapshot() health.Snapshot {
	now := m.Now()
	return health.Snapshot{
		Now:       now,
		Started:   m.started,
		Policy:    m.Policy,
		Self:      m.Address(),
		Bootstrap: m.Config.Bootstrap,
		Settle:    m.Config.SettlePeriod,
		Flush:     m.Config.FlushInterval,
		Network:   members.Describe(m.members.Survey(now, m.link.Connected()), m.foreignPeers()...),
		RosterErr: m.RosterErr(),
		Machine:   m.disk.lastResult(),
	}
}

// foreignPeers returns the peers with a different protocol version or network name that are worth reporting.
func (m *Monitor) foreignPeers() (foreign []members.Foreign) {
	for _, err := range m.link.Network.Foreign() {
		if m.Policy.Open() && err.OtherNetwork() {
			continue // anyone can connect to an open network, even by mistake
		}
		address := m.link.AddressOf(err.Peer)
		foreign = append(foreign, members.Foreign{
			Address:      address,
			Protocol:     err.Version,
			OtherNetwork: err.OtherNetwork(),
			Text:         err.About(m.Policy.Members().Names().Label(address)),
		})
	}
	return foreign
}

// Node holds the parts that only a gossip node has.
type Node struct {
	environment.Env
	Link    *link.Link
	Engine  *consensus.Engine
	Gauge   *load.Gauge
	History *history.History
	Sources *sources.Tracker
	Keeper  *keep.Keeper
	Janitor *keep.Janitor
	Writer  *writer.Writer
	Gaps    *gaps.Finder
	Loader  *keep.AverageLoader
	Syncer  *catchup.Syncer
	// KnowsOfPrice reports whether the node has ever seen a signed price.
	KnowsOfPrice func() bool

	excused atomic.Uint64 // a round; see ExcuseStart
}

// Complete adds the state of those parts to a snapshot. It doesn't block on disk or network I/O.
func (n *Node) Complete(s *health.Snapshot) {
	s.Peers = len(n.Link.TopicPeers())
	s.Excused = n.excusedRound()
	s.Verdicts = n.History.Verdicts(n.Engine.Attempts(), s.Now)
	s.LastRounds, s.Halts, s.Overdue = n.History.LastRounds(), n.History.Halts(), n.History.Overdue(s.Now)
	s.Own = n.History.Own()
	latest := n.Sources.Latest()
	s.Source, s.Caps = DescribeSource(n.Env, latest, n.KnowsOfPrice()), sources.DescribeCaps(latest.Responses)
	s.Sources, s.Thin = n.Sources.States(), n.Sources.Thin()
	s.Loading = len(n.Loader.Averages.Bases()) > 0 && (!n.Loader.IsDone() || s.Peers > 0 && !n.Syncer.HasCaughtUp())
	s.Journal = n.Keeper.Err()
	s.Machine.Excess, s.Machine.Missing = n.Janitor.PrivilegeProblems()
	s.Speed = health.Speed(n.Gauge.Reading())
	s.Signer = signerHealth(nodekey.StateOf(n.Key))

	s.Gaps, s.GapCommand = n.describeGaps()
	writing := n.Writer.State()
	s.Backlog, s.FalseRows, s.Unreadable = n.backlog(writing), writing.False, writing.Unreadable
	if errors.Is(writing.Err, store.ErrJournal) {
		s.Outbox = writing.Err
	} else {
		s.Store = writing.Err
	}
}

func signerHealth(state nodekey.State) health.Signer {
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
		backlog.Due = writing.Backlog.Since.Add(n.Config.SettlePeriod)
	}
	return backlog
}

// describeGaps returns the periods that the database is missing, and the command that fills them all.
func (n *Node) describeGaps() (periods []string, command string) {
	found := n.Gaps.Gaps()
	if len(found) == 0 {
		return nil, ""
	}
	for _, gap := range found {
		after, before := global.RFC3339(gap.After.Start()), global.RFC3339(gap.Before.Start())
		periods = append(periods, fmt.Sprintf("between %s and %s", after, before))
	}
	return periods, gaps.MirrorCommand(&n.Config, found[0].After)
}
