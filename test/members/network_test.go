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
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// network is an organization's processes. Only its test's goroutine may use it.
type network struct {
	t        *testing.T
	fault    fault
	org      *organization
	cluster  *cluster.Cluster
	database string  // the owner's URL
	nodes    []*node // the bootstrap node, node1, node2 and so on
	seen     *readerResults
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
	text, _ := os.ReadFile(p.LogFile) // the file doesn't exist until the node starts
	return string(text)
}

func newNetwork(t *testing.T, shared services, size int, f fault) *network {
	t.Helper()
	o := newOrganization(t, shared.program, size)
	owner, role := shared.postgres.NodeDatabase(t)
	o.run([]string{"GP_DATABASEURL=" + owner, "GP_NODEDATABASEURL=" + role}, "migrate")
	c := cluster.NewDirect(t, shared.program, o.key("bootstrap"))
	c.Settings = append(c.Settings,
		"GP_DATABASEURL="+role,
		"GP_MINIMUMSIGNERCOUNT=", // as in network.env
		"GP_PAIRS="+strings.Join(pairs(), ","),
		"GP_PRICEURL="+shared.priceURL,
		"GP_SOURCES=coinbase",
		fmt.Sprint("GP_FETCHPRICEINTERVAL=", interval),
		// Rows are written more often than heartbeats are sent, which is the hard case for a node with an outdated
		// roster.
		"GP_SETTLEPERIOD=3s",
		"GP_FLUSHINTERVAL=3s")
	n := &network{t: t, fault: f, org: o, cluster: c, database: owner, seen: &readerResults{}}
	n.install("bootstrap", c.Nodes[0])
	for i := range size {
		n.add(fmt.Sprint("node", i+1))
	}
	return n
}

func (n *network) add(name string) *node { return n.install(name, n.cluster.Add(n.org.key(name))) }

// install configures a process with its files from the operator's directory.
func (n *network) install(name string, process *cluster.Process) *node {
	p := &node{Process: process, name: name, address: n.org.key(name).Address()}
	p.Set("GP_SIGNERS="+p.rosterFile(), "GP_NETWORKKEY="+n.org.setting(name+".env", "GP_NETWORKKEY"))
	n.copyRoster(p)
	n.nodes = append(n.nodes, p)
	n.t.Cleanup(func() {
		if n.t.Failed() { // the file is deleted with the test's directory
			n.t.Logf("the log of %s, %s:\n%s", p.name, p.address.Short(), p.log())
		}
	})
	return p
}

// deliverRoster copies the roster to nodes, and waits until the running ones have reloaded it.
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

// copyRoster overwrites a node's file in place, as cp does.
func (n *network) copyRoster(to *node) {
	must(n.t, os.WriteFile(to.rosterFile(), []byte(n.org.read("roster.txt")), 0o600))
}

func (n *network) bootstrap() *node { return n.named("bootstrap") }

// faulty returns the node that has the network's fault, if there is one.
func (n *network) faulty() *node { return n.named("node1") }

// witness returns a node that is always healthy, and always a member.
func (n *network) witness() *node { return n.named("node2") }

func (n *network) named(name string) *node {
	return n.nodes[slices.IndexFunc(n.nodes, func(p *node) bool { return p.name == name })]
}

func (n *network) isLate(p *node) bool { return n.fault == oneLate && p == n.faulty() }

// upToDate returns the nodes that get each roster on time.
func (n *network) upToDate() []*node { return slices.DeleteFunc(slices.Clone(n.nodes), n.isLate) }

// members returns the current members, whether or not they are running.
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
	isMissingPeers := func(m members.Member) bool { return len(m.ConnectedTo) < len(n.members())-1 }
	for _, p := range n.members() {
		n.await(p.name+" knows that all are connected", func() bool {
			var view members.Network
			must(n.t, fetchJSON(n.t.Context(), p.URL+"/v1/network", &view))
			return !slices.ContainsFunc(view.Members, isMissingPeers)
		})
	}
}

// watch starts a reader for each node. A reader fails the test on any alarm that the fault doesn't explain.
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

// status returns the output of 'status'. It ignores the exit code, because the readers already watch the checks.
func (n *network) status(p *node) string {
	command := exec.CommandContext(n.t.Context(), p.Program, "status", "--url", p.URL)
	command.Env = []string{"HOME=" + p.Folder}
	out, _ := command.CombinedOutput()
	return string(out)
}

// await is like cluster.Eventually, but polls slowly enough for six networks to share a machine.
func (n *network) await(what string, is func() bool) {
	n.t.Helper()
	for end := time.Now().Add(waitTimeout); !is(); <-time.After(time.Second) {
		if time.Now().After(end) {
			n.t.Fatalf("timed out after %v waiting until %s", waitTimeout, what)
		}
	}
}
