//go:build slow && unix

package scale_test

import (
	"log/slog"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/simulation"
)

const (
	pairs = 20
	// warmUp is ample for discovery, and for the meshes to form.
	warmUp = 20 * time.Second
	// window is the measured time. It covers four rounds of the preset, and the timeout of a cut connection.
	window = time.Minute
	// resolution is how often the nodes are checked for a round's prices.
	resolution = 10 * time.Millisecond
)

// scenario describes a network and what happens to it.
type scenario struct {
	name string
	// idle selects the default settings, and measures between two rounds. Other scenarios use the onchain preset.
	idle bool
	// reachable is the number of members that aren't behind NAT, or zero for all.
	reachable int
	// fault, if set, is called just before the first measured round.
	fault func(*simulation.Network, *rand.Rand)
}

func scenarios() []scenario {
	return []scenario{
		{name: "idle", idle: true},
		{name: "healthy"},
		{name: "third down", fault: stopThird},
		{name: "5% loss", fault: func(n *simulation.Network, _ *rand.Rand) { n.Links.Lose(0.05) }},
		{name: "half cut", fault: cutHalf},
		behindNAT(),
	}
}

// behindNAT has the two reachable members that the consortium guide asks for, and stops one of them.
func behindNAT() scenario {
	stopOne := func(n *simulation.Network, random *rand.Rand) { n.Nodes[random.IntN(2)].Stop() }
	return scenario{name: "behind NAT", reachable: 2, fault: stopOne}
}

// stopThird leaves exactly a quorum running.
func stopThird(n *simulation.Network, random *rand.Rand) {
	for _, number := range random.Perm(len(n.Nodes))[n.Settings.MinimumSignerCount:] {
		n.Nodes[number].Stop()
	}
}

// cutHalf silently cuts half of the links. It spares a chain through all members, so that none is isolated.
func cutHalf(n *simulation.Network, random *rand.Rand) {
	type link struct{ from, to int }
	var candidates []link
	chain := random.Perm(len(n.Nodes))
	for i, from := range chain {
		for _, to := range chain[min(i+2, len(chain)):] {
			candidates = append(candidates, link{from, to})
		}
	}
	links := len(chain) * (len(chain) - 1) / 2
	cut := map[link]bool{}
	for _, i := range random.Perm(len(candidates))[:links/2] {
		cut[candidates[i]] = true
	}
	n.Links.Cut(func(from, to int) bool { return cut[link{from, to}] || cut[link{to, from}] })
}

// result describes the running nodes during the window, in one or more simulations.
type result struct {
	Sent []int         // bytes, for each node
	CPU  time.Duration // of all nodes and the simulator
	Due  int           // rounds times nodes
	// Delays has an entry for each node that had all of a round's prices before the round ended.
	Delays []time.Duration
}

func (r *result) add(other result) {
	r.Sent = append(r.Sent, other.Sent...)
	r.CPU += other.CPU
	r.Due += other.Due
	r.Delays = append(r.Delays, other.Delays...)
}

// simulate runs the scenario once. The seed selects the faults, but not gossipsub's meshes.
func (s scenario) simulate(t *testing.T, members int, seed uint64) (r result) {
	t.Helper()
	simulation.Run(t, members, func(n *simulation.Network) {
		n.Links.Seed(seed)
		s.start(n)
		if s.fault != nil {
			s.fault(n, rand.New(rand.NewPCG(seed, 1)))
		}
		r = s.measure(n)
	})
	return r
}

// start brings the network up, and returns a second before a round of the preset.
func (s scenario) start(n *simulation.Network) {
	n.Log = slog.LevelError
	n.Discovery = true
	if !s.idle {
		n.UsePreset()
		n.SetPairs(pairs)
	}
	if s.reachable > 0 {
		n.Links.Cut(func(from, to int) bool { return from >= s.reachable && to >= s.reachable })
	}
	for _, node := range n.Nodes {
		node.Start()
		simulation.Pass(time.Duration(n.Links.Random() * float64(time.Second/2)))
	}
	simulation.Pass(warmUp)
	if s.idle {
		simulation.Pass(time.Minute) // until the first price is stored
		return
	}
	interval := n.Settings.FetchPriceInterval
	simulation.Pass(time.Until(time.Now().Truncate(interval).Add(interval - time.Second)))
}

func (s scenario) measure(n *simulation.Network) (r result) {
	var running []*simulation.Node
	sentBefore := map[int]int{}
	for _, node := range n.Nodes {
		if node.Running() {
			running = append(running, node)
			sentBefore[node.Number] = n.Links.Sent(node.Number)
		}
	}
	cpuBefore, end := cpuTime(n.T), time.Now().Add(window)
	for range window / n.Settings.FetchPriceInterval {
		r.Due += len(running)
		r.Delays = append(r.Delays, awaitNextPrices(n, running)...)
	}
	simulation.Pass(time.Until(end))
	r.CPU = cpuTime(n.T) - cpuBefore
	for _, node := range running {
		r.Sent = append(r.Sent, n.Links.Sent(node.Number)-sentBefore[node.Number])
	}
	return r
}

// awaitNextPrices returns how far into the next round the nodes had all its prices. It omits those that didn't.
func awaitNextPrices(n *simulation.Network, nodes []*simulation.Node) (delays []time.Duration) {
	round := n.NextRound()
	for len(nodes) > 0 && time.Since(round.Start())+resolution < n.Settings.FetchPriceInterval {
		simulation.Pass(resolution)
		var waiting []*simulation.Node
		for _, node := range nodes {
			priced := map[string]bool{}
			for _, certificate := range node.Certificates(round) {
				for _, pair := range certificate.Pairs {
					priced[string(pair)] = true
				}
			}
			if len(priced) == pairs {
				delays = append(delays, time.Since(round.Start()))
			} else {
				waiting = append(waiting, node)
			}
		}
		nodes = waiting
	}
	return delays
}

func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// One reachable member must pass on every message, even to more peers than fit in gossipsub's default mesh.
func TestEveryMemberBehindNATGetsPricesPromptly(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, members := range []int{13, 25} {
		r := behindNAT().simulate(t, members, 1)
		if len(r.Delays) != r.Due || r.delay(100) > 2*time.Second {
			t.Errorf("%d members: %d of %d deliveries, within %v; want all within 2s", members, len(r.Delays), r.Due, r.delay(100))
		}
	}
}

// The members that start first are in the most meshes. If they crash, their peers keep them there until the
// connections time out.
func TestSparseMeshesSurviveCrashOfFirstMembers(t *testing.T) { //nolint:paralleltest // see simulation.Run
	const members, crashed = 16, 5 // exactly a quorum is left
	crash := scenario{fault: func(n *simulation.Network, _ *rand.Rand) {
		n.Links.Cut(func(from, to int) bool { return from < crashed || to < crashed })
		for _, node := range n.Nodes[:crashed] {
			node.Stop()
		}
	}}
	if r := crash.simulate(t, members, 1); len(r.Delays) != r.Due {
		t.Errorf("%d of %d deliveries, want all", len(r.Delays), r.Due)
	}
}
