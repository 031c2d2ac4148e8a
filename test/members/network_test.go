//go:build slow

package members_test

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/members"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// network is the processes of an organisation. It belongs to the goroutine of its test.
type network struct {
	t        *testing.T
	fault    fault
	org      *organisation
	cluster  *cluster.Cluster
	database string  // the owner's URL
	nodes    []*node // the bootstrap node, node1, node2 and so on
	seen     *sightings
}

// node is a process with its own copy of the roster.
type node struct {
	*cluster.Process
	name       string
	address    signing.Address
	running    bool
	left       bool
	stopReader func() // nil until it is watched
}

func (p *node) rosterFile() string { return p.Folder + ".roster" }

func (p *node) log() string {
	text, _ := os.ReadFile(p.LogFile) // there is none before its start
	return string(text)
}

func newNetwork(t *testing.T, shared services, size int, f fault) *network {
	t.Helper()
	o := newOrganisation(t, shared.program, size)
	owner, role := shared.postgres.NodeDatabase(t)
	o.run([]string{"GP_DATABASEURL=" + owner, "GP_NODEDATABASEURL=" + role}, "migrate")
	c := cluster.NewDirect(t, shared.program, o.key("bootstrap"))
	c.Settings = append(c.Settings,
		"GP_DATABASEURL="+role,
		"GP_MINIMUMSIGNERCOUNT="+o.setting("network.env", "GP_MINIMUMSIGNERCOUNT"),
		"GP_PAIRS="+strings.Join(pairs(), ","),
		"GP_PRICEURL="+shared.priceURL,
		"GP_SOURCES=coinbase",
		fmt.Sprint("GP_FETCHPRICEINTERVAL=", interval),
		// Rows are written sooner than a heartbeat comes, which is the hard case for a late node.
		"GP_SETTLEPERIOD=3s",
		"GP_FLUSHINTERVAL=3s")
	n := &network{t: t, fault: f, org: o, cluster: c, database: owner, seen: &sightings{}}
	n.install("bootstrap", c.Nodes[0])
	for i := range size {
		n.add(fmt.Sprint("node", i+1))
	}
	return n
}

func (n *network) add(name string) *node { return n.install(name, n.cluster.Add(n.org.key(name))) }

// install gives a process its files from the operator's folder.
func (n *network) install(name string, process *cluster.Process) *node {
	p := &node{Process: process, name: name, address: n.org.key(name).Address()}
	p.Set("GP_SIGNERS="+p.rosterFile(), "GP_NETWORKKEY="+n.org.setting(name+".env", "GP_NETWORKKEY"))
	n.copyRoster(p)
	n.nodes = append(n.nodes, p)
	n.t.Cleanup(func() {
		if n.t.Failed() { // the file is deleted with the test's folder
			n.t.Logf("the log of %s, %s:\n%s", p.name, p.address.Short(), p.log())
		}
	})
	return p
}

// deliverRoster copies the roster to nodes, and waits until those that run have put it in force.
func (n *network) deliverRoster(to ...*node) {
	adopted := func(p *node) int { return strings.Count(p.log(), "roster reloaded") }
	before := map[*node]int{}
	for _, p := range to {
		before[p] = adopted(p)
		n.copyRoster(p)
	}
	for _, p := range to {
		n.await(p.name+" has read the roster", func() bool { return !p.running || adopted(p) > before[p] })
	}
}

// copyRoster writes over a node's file in place, as cp does.
func (n *network) copyRoster(to *node) {
	must(n.t, os.WriteFile(to.rosterFile(), []byte(n.org.read("roster.txt")), 0o600))
}

func (n *network) bootstrap() *node { return n.named("bootstrap") }

// faulty returns the node that has the network's fault, if there is one.
func (n *network) faulty() *node { return n.named("node1") }

// witness returns a node that is always well, and always a member.
func (n *network) witness() *node { return n.named("node2") }

func (n *network) named(name string) *node {
	return n.nodes[slices.IndexFunc(n.nodes, func(p *node) bool { return p.name == name })]
}

func (n *network) isLate(p *node) bool { return n.fault == oneLate && p == n.faulty() }

// punctual returns the nodes that get each file in time.
func (n *network) punctual() []*node { return slices.DeleteFunc(slices.Clone(n.nodes), n.isLate) }

// members returns the present members, whether they run or not.
func (n *network) members() []*node {
	return slices.DeleteFunc(slices.Clone(n.nodes[1:]), func(p *node) bool { return p.left })
}

// start starts nodes, and waits until they are ready.
func (n *network) start(nodes ...*node) {
	for _, p := range nodes {
		p.Start()
		p.running = true
	}
	for _, p := range nodes {
		n.await(p.name+" is ready", func() bool {
			_, ready := p.Get("/readyz")
			return ready
		})
	}
}

// awaitMesh waits until each member knows that all members are connected to each other.
func (n *network) awaitMesh() {
	lacksPeers := func(m members.Member) bool { return len(m.ConnectedTo) < len(n.members())-1 }
	for _, p := range n.members() {
		n.await(p.name+" knows that all are connected", func() bool {
			var view members.Network
			must(n.t, fetchJSON(n.t.Context(), p.URL+"/v1/network", &view))
			return !slices.ContainsFunc(view.Members, lacksPeers)
		})
	}
}

// watch gives each node a reader, which fails the test at an alarm that the fault does not explain.
func (n *network) watch(nodes ...*node) {
	for _, p := range nodes {
		p.stopReader = n.startReader(p)
	}
}

func (n *network) kill(p *node) {
	p.stopReader()
	p.Kill()
	p.running = false
}

// status returns what 'status' prints. Its exit code repeats the checks, which the readers watch.
func (n *network) status(p *node) string {
	command := exec.CommandContext(n.t.Context(), p.Program, "status", "--url", p.URL)
	command.Env = []string{"HOME=" + p.Folder}
	out, _ := command.CombinedOutput()
	return string(out)
}

// await is cluster.Eventually at a pace that six networks can afford.
func (n *network) await(what string, is func() bool) {
	n.t.Helper()
	for end := time.Now().Add(patience); !is(); <-time.After(time.Second) {
		if time.Now().After(end) {
			n.t.Fatalf("not within %v: %s", patience, what)
		}
	}
}
