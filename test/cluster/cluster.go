// Package cluster runs a network of real processes on loopback, for tests. All connections of a node go through a proxy
// that can cut them, unless NewDirect has made the network.
package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/forge"
)

// Cluster is a bootstrap node and gossip nodes that share a stand-in for the price sources. It has recorded prices, a new
// one each minute.
type Cluster struct {
	Settings []string // of all nodes, as NAME=VALUE; add to it before they start
	Roster   []signing.Address
	Nodes    []*Process // number 0 is the bootstrap node
	Replay   *source.Replay

	t      testing.TB
	binary string
	folder string
	direct bool // its nodes have no proxies

	mu     sync.Mutex // guards faults
	faults map[string]source.Fault
}

// Break makes a price source answer wrongly from now on. The zero Fault ends that.
func (c *Cluster) Break(name string, f source.Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults[name] = f
}

func (c *Cluster) fault(name string) source.Fault {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.faults[name]
}

// Network is the network's name.
const Network = "cluster"

// Sources returns the names of the price sources.
func Sources() []string { return []string{"coinbase", "kraken", "bitstamp", "gemini"} }

// New builds the program, with the arguments of go build, and makes a network of n nodes. It starts none of them.
func New(t testing.TB, n, quorum int, build ...string) *Cluster {
	t.Helper()
	keys := forge.Keys(t, n+1)
	c := newCluster(t, Build(t, build...), keys[0], false)
	c.Roster = forge.Addresses(keys[1:])
	c.Settings = append(c.Settings,
		fmt.Sprint("GP_MINIMUMSIGNERCOUNT=", quorum),
		"GP_SIGNERS="+strings.Trim(strings.ReplaceAll(fmt.Sprint(c.Roster), " ", ","), "[]"))
	for _, key := range keys[1:] {
		c.Add(key)
	}
	return c
}

// Build builds the program, with the arguments of go build, and returns its path.
func Build(t testing.TB, build ...string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "gossip-price")
	arguments := slices.Concat([]string{"build", "-o", program}, build, []string{"../../cmd/gossip-price"})
	if out, err := exec.CommandContext(t.Context(), "go", arguments...).CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return program
}

// NewDirect makes a network that has only its bootstrap node, and does not start it. The caller sets
// GP_SIGNERS. The nodes can't be cut, because they have no proxies: those are too slow for dozens of nodes.
func NewDirect(t testing.TB, program string, bootstrapKey signing.Key) *Cluster {
	t.Helper()
	return newCluster(t, program, bootstrapKey, true)
}

func newCluster(t testing.TB, program string, bootstrapKey signing.Key, direct bool) *Cluster {
	t.Helper()
	c := &Cluster{t: t, binary: program, folder: t.TempDir(), direct: direct, faults: map[string]source.Fault{}}
	replay, err := source.NewReplay(source.Recorded(), []price.Pair{"ETH-USD"}, time.Minute, time.Now)
	c.check(err)
	replay.Fault = c.fault
	server := httptest.NewServer(replay)
	t.Cleanup(server.Close)
	c.Replay = replay
	bootstrap := c.Add(bootstrapKey)
	bootstrap.Set("GP_BOOTSTRAP=true")
	id, err := node.PeerID(bootstrapKey)
	c.check(err)
	c.Settings = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + c.folder, "GP_NETWORK=" + Network, "GP_PRICEURL=" + server.URL,
		"GP_SOURCES=" + strings.Join(Sources(), ","), "GP_LOGFORMAT=json",
		fmt.Sprintf("GP_BOOTSTRAPADDR=%s/p2p/%s", bootstrap.address, id),
	}
	return c
}

// Add appends a node to Nodes. It neither starts the node nor makes it a member.
func (c *Cluster) Add(key signing.Key) *Process {
	c.t.Helper()
	p := c.newProcess(len(c.Nodes), key)
	c.Nodes = append(c.Nodes, p)
	return p
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Run runs the program with the nodes' settings and returns what it prints.
func (c *Cluster) Run(arguments ...string) []byte {
	c.t.Helper()
	command := exec.CommandContext(c.t.Context(), c.binary, arguments...)
	command.Env = c.Settings
	out, err := command.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", arguments, err, out)
	}
	return out
}

// StartAll starts all nodes that do not run, the bootstrap node first.
func (c *Cluster) StartAll() {
	c.t.Helper()
	for _, p := range c.Nodes {
		p.Start()
	}
}

// Process is a node, with what stays over restarts.
type Process struct {
	Program string // its path; New sets that of today's
	Number  int
	URL     string // of its API
	Folder  string
	LogFile string

	cluster  *Cluster
	settings []string
	address  string    // at which the others reach it
	link     *Proxy    // nil in a direct network
	command  *exec.Cmd // nil: it does not run
}

func (c *Cluster) newProcess(number int, key signing.Key) *Process {
	c.t.Helper()
	port, secret := FreePort(c.t), key.Secret()
	folder := filepath.Join(c.folder, fmt.Sprint("node", number))
	p := &Process{Program: c.binary, Number: number, Folder: folder, cluster: c}
	p.address = fmt.Sprint("/ip4/127.0.0.1/tcp/", port)
	if !c.direct {
		p.link = NewProxy(c.t, fmt.Sprint("127.0.0.1:", port))
		p.address = p.link.address()
	}
	p.LogFile = p.Folder + ".log"
	api := fmt.Sprint("127.0.0.1:", FreePort(c.t))
	p.URL = "http://" + api
	p.settings = []string{
		"GP_DATADIR=" + p.Folder, fmt.Sprintf("GP_PRIVATEKEY=%x", secret[:]), "GP_APIADDR=" + api,
		fmt.Sprint("GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/", port), "GP_EXTERNALADDR=" + p.address,
	}
	c.t.Cleanup(p.Kill)
	return p
}

// Start starts the process, unless it runs.
func (p *Process) Start() {
	c := p.cluster
	c.t.Helper()
	if p.command != nil {
		return
	}
	log, err := os.OpenFile(p.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	c.check(err)
	defer log.Close()
	p.command = exec.CommandContext(context.WithoutCancel(c.t.Context()), p.Program)
	p.command.Env = p.Environ()
	p.command.Stderr = log
	c.check(p.command.Start())
}

// Set gives the process settings of its own, as NAME=VALUE. They override others from its next start on.
func (p *Process) Set(settings ...string) { p.settings = append(p.settings, settings...) }

// Environ returns the settings with which the process starts, as NAME=VALUE.
func (p *Process) Environ() []string { return slices.Concat(p.cluster.Settings, p.settings) }

// PID returns the id of the running process.
func (p *Process) PID() int { return p.command.Process.Pid }

// Signal sends a signal, if the process runs.
func (p *Process) Signal(s syscall.Signal) {
	if p.command != nil {
		_ = p.command.Process.Signal(s)
	}
}

// Kill ends the process at once, as a power cut does.
func (p *Process) Kill() {
	if p.command != nil {
		_ = p.command.Process.Kill()
		_ = p.command.Wait()
		p.command = nil
	}
}

// Stop tells the process to stop. It must end by itself, in time and well.
func (p *Process) Stop() {
	if p.command == nil {
		return
	}
	const most = 15 * time.Second // a node takes 5 s for what it still has to do
	_ = p.command.Process.Signal(syscall.SIGTERM)
	late := time.AfterFunc(most, func() { _ = p.command.Process.Kill() })
	if err := p.command.Wait(); err != nil {
		p.cluster.t.Errorf("node %d stopped: %v; see %s", p.Number, err, p.LogFile)
	}
	late.Stop()
	p.command = nil
}

// Cut cuts all connections of the running process, or ends that. What was sent waits, as TCP has it.
func (p *Process) Cut(cut bool) {
	for _, other := range p.cluster.Nodes {
		if p.command != nil {
			other.link.cut(p.PID(), cut)
		}
	}
	p.link.Cut(cut)
}

// Get asks the node's API, and returns the body and whether the status was 200.
func (p *Process) Get(path string) (string, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL+path, http.NoBody)
	if err != nil {
		return "", false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", false
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err == nil && response.StatusCode == http.StatusOK
}

// FreePort returns a loopback port that stays free until the test ends, also while its process is down.
// It lies below the ports that the system gives to connections and to listeners on port 0.
func FreePort(t testing.TB) int {
	t.Helper()
	return FreePortIn(t, 24000, 26000)
}

// FreePortIn does what FreePort does, with the ports from first to last.
func FreePortIn(t testing.TB, first, last int) int {
	t.Helper()
	var system net.ListenConfig
	for port := first; port <= last; port++ {
		address := fmt.Sprint("127.0.0.1:", port)
		// The UDP port of the same number is a lock against other calls, also those of other processes.
		lock, err := system.ListenPacket(t.Context(), "udp", address)
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = lock.Close() })
		listener, err := system.Listen(t.Context(), "tcp", address)
		if err == nil && listener.Close() == nil {
			return port
		}
	}
	t.Fatalf("no free port from %d to %d", first, last)
	return 0
}

// Eventually waits until something is so, or ends the test.
func Eventually(t testing.TB, most time.Duration, what string, is func() bool) {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(most); !is(); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("not within %v: %s", most, what)
		}
	}
}
