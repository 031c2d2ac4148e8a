package node

import (
	"context"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/store/stagger"
	"github.com/gossip-price/gossip-price/consensus/store/writer"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/api/dashboard"
	"github.com/gossip-price/gossip-price/node/heartbeat"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/keep"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/monitor"
	"github.com/gossip-price/gossip-price/node/query"
	"github.com/gossip-price/gossip-price/node/repair"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
	"github.com/gossip-price/gossip-price/node/repair/gaps"
	"github.com/gossip-price/gossip-price/node/sign"
)

// assemble opens a gossip node's resources, and creates its parts in dependency order.
func assemble(ctx context.Context, cfg config.Config, parts Parts, opened *closer) (*Node, error) {
	env, err := loadEnvironment(ctx, cfg, parts)
	if err != nil {
		return nil, err
	}
	if err := checkSettings(env); err != nil {
		return nil, err
	}
	stores, err := openStores(ctx, env, parts.Prices, opened)
	if err != nil {
		return nil, err
	}
	m, err := restoreMemory(ctx, env, stores, parts.Metrics)
	if err != nil {
		return nil, err
	}
	known, err := keep.LoadPeers(ctx, stores.journal)
	if err != nil {
		return nil, err
	}
	n := &Node{memory: m, opened: opened, listedPairs: listPairs(cfg, parts.PairOrder), inputs: cfg.Inputs()}
	announcer := newAnnouncer(env, m, parts.Observe)
	n.addStoring(env, stores, announcer)

	// Messages can arrive from this point on.
	direct := heartbeat.NewDirect(env, m.members)
	n.link, err = joinNetwork(env, parts, opened, gossip.Config{
		Known:  append(known, parts.Peers...),
		Static: parts.Peers != nil,
		Topics: append(m.core.Topics(env), heartbeat.Topic(env, m.members)),
		Serve:  []gossip.ServeConfig{syncService(n.keeper), direct.Service()},
	})
	if err != nil {
		return nil, err
	}
	n.janitor = &keep.Janitor{Env: env, Journal: n.Journal, Prices: n.Prices, KnownPeers: n.link.Network.Known}
	n.heartbeats = heartbeat.NewSender(heartbeat.Parts{
		Env:      env,
		Version:  parts.Version,
		Members:  m.members,
		Received: m.history.Received,
		Link:     n.link,
		Writer:   n.Writer,
		Direct:   direct,
	})
	n.addRepair(env)
	n.addSigning(env, openSource(ctx, env, m, n.series, parts.Source, opened), announcer)
	n.addMonitoring(ctx, env, parts)
	return n, nil
}

func (n *Node) addStoring(env environment.Env, s stores, a *announcer) {
	n.keeper = keep.New(keep.Parts{
		Env:            env,
		Journal:        s.journal,
		Attestations:   s.attestations,
		Engine:         n.core.Engine,
		Announce:       a.announceSigned,
		WakeSigner:     n.core.Changed,
		WakeReconciler: n.rosterChanged,
	})
	n.Reader = &query.Reader{
		Env:     env,
		Journal: s.journal,
		Prices:  s.prices,
		Earlier: s.earlier,
		Engine:  n.core.Engine,
		History: n.history,
		Members: n.members,
	}
	n.Writer = writer.New(writer.Config{
		Policy:        env.Policy,
		SettlePeriod:  env.Config.SettlePeriod,
		FlushInterval: env.Config.FlushInterval,
		Journal:       s.journal,
		Prices:        s.prices,
		Schedule:      stagger.Schedule{Policy: env.Policy, Self: env.Address(), Members: n.members},
		Now:           env.Now,
		Log:           env.Log,
		Stored:        a.announceStored,
	})
	n.loader = &keep.AverageLoader{
		Env:      env,
		Averages: n.averages,
		Journal:  s.journal,
		Prices:   s.prices,
		IsSigned: n.IsSigned,
	}
	n.series = store.NewSeries(s.prices, env.Config.Network, store.PaceOf(&env.Policy), env.Now)
}

func (n *Node) addRepair(env environment.Env) {
	since := n.restored
	if env.Policy.DeviationThreshold > 0 { // the last price of a pair that was just added can be this old
		since = min(since, env.RoundAgo(env.Policy.Heartbeat))
	}
	n.Syncer = catchup.New(catchup.Config{
		Policy:       env.Policy,
		Self:         env.Address(),
		HasBootstrap: len(env.Config.BootstrapAddr) > 0,
		Since:        since,
		Peers:        n.link,
		Engine:       n.Engine,
		Journal:      n.Journal,
		Keeper:       n.keeper,
		Now:          env.Now,
		Log:          env.Log,
		Synced:       n.metrics.CountSync,
		FoundGap:     n.averages.FoundGap,
	})
	n.Gaps = gaps.New(gaps.Config{
		Policy:      env.Policy,
		Archive:     env.Config.Archive,
		Path:        filepath.Join(env.Config.DataDir, env.Config.Network+".gaps.json"),
		Journal:     n.Journal,
		Prices:      n.Prices,
		Now:         env.Now,
		Log:         env.Log,
		FirstSigned: n.Syncer.FirstSigned,
		Command:     func(since consensus.Round) string { return gaps.MirrorCommand(&env.Config, since) },
	})
	n.reconciler = &repair.Reconciler{
		Env:     env,
		Journal: n.Journal,
		Keeper:  n.keeper,
		Syncer:  n.Syncer,
		Engine:  n.Engine,
		Forget:  n.forget,
		Wake:    n.rosterChanged,
	}
}

func (n *Node) addSigning(env environment.Env, source Source, a *announcer) {
	n.observer, n.signer = sign.New(sign.Parts{
		Env:        env,
		Core:       n.core,
		Source:     source,
		Averages:   n.averages,
		Members:    n.members,
		Link:       n.link,
		Keeper:     n.keeper,
		Syncer:     n.Syncer,
		Heartbeats: n.heartbeats,
		Fetched:    a.announceObserved,
		Ended:      a.announceEnded,
	})
}

// addMonitoring comes last, because the health report and the status page read from the whole node.
func (n *Node) addMonitoring(ctx context.Context, env environment.Env, parts Parts) {
	n.facts = &monitor.Node{
		Env:     env,
		Link:    n.link,
		Engine:  n.Engine,
		Gauge:   n.core.Gauge,
		History: n.history,
		Sources: n.sources,
		Keeper:  n.keeper,
		Janitor: n.janitor,
		Writer:  n.Writer,
		Gaps:    n.Gaps,
		Loader:  n.loader,
		Syncer:  n.Syncer,

		KnowsOfPrice: n.knowsOfPrice,
	}
	n.facts.ExcuseStart(ctx)
	n.monitor = monitor.New(env, n.link, n.members, n.facts.Complete)
	n.Board = n.monitor.Board
	n.heartbeats.SetBlockedBy(monitor.BlockedBy(n.Ready(), n.observer.HasTestedSources()))
	n.page = dashboard.New(n, dashboard.Options{Version: parts.Version, RosterFile: parts.ExampleRoster})
	n.metrics.Watch(n.Board, n.link.Network)
}

// joinNetwork starts the libp2p host, unless parts provides one, and joins the network with role's topics,
// services and peers.
func joinNetwork(env environment.Env, parts Parts, opened *closer, role gossip.Config) (_ *link.Link, err error) {
	host := parts.Host
	if host == nil {
		if host, err = link.StartHost(env, parts.Metrics); err != nil {
			return nil, err
		}
		opened.add(host.Close)
	}
	joined, err := link.Join(env, host, role)
	if err != nil {
		return nil, err
	}
	opened.add(joined.Network.Close)
	return joined, nil
}

// syncService returns the service for peers' requests for certificates. It marks invalid ones, so that gossip penalizes
// their senders.
func syncService(k *keep.Keeper) gossip.ServeConfig {
	service := catchup.Service(k.Policy, k.Journal, k)
	serve := service.Handler
	service.Handler = func(ctx context.Context, id peer.ID, request []byte) ([]byte, error) {
		response, err := serve(ctx, id, request)
		return response, link.BlameSender(err)
	}
	return service
}
