//go:build linux && slow

package nat_test

import (
	"cmp"
	"encoding/json"
	"fmt"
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
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
)

// This test moves p1 in a network of four members with a quorum of three. p1 and p2 are public and serve as the
// bootstrap nodes. n3 and n4 are behind NAT, so they have to learn p1's new address from p2.
//
// To mix releases, set TEST_PROGRAM_p1, TEST_PROGRAM_p2 and so on to the path of another build.
func TestMembersReconnectAfterAddressChange(t *testing.T) {
	t.Parallel()
	requireNamespaces(t)
	program := cluster.Build(t, "-buildvcs=false")
	var running sync.WaitGroup // t.Parallel would run only as many at once as there are CPUs
	run := func(name string, test func(*network), settings ...string) {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(startNetwork(t, program, settings)) }) })
	}
	run("restart", restartElsewhere)
	run("overlap", overlapConnections)
	run("live", renumberWhileRunning)
	run("dns", keepName, "GP_EXTERNALADDR=/dns4/p1.example/tcp/8000")
	running.Wait()
}

// restartElsewhere restarts p1 at a new address and then kills p2, so that the quorum depends on reaching p1.
func restartElsewhere(n *network) {
	n.moveP1()
	moved := time.Now()
	n.stop("p1", syscall.SIGKILL)
	n.start("p1")
	n.awaitMoved(moved)
	n.stop("p2", syscall.SIGKILL)
	n.awaitPrice()

	// Both of n3's bootstrap addresses are dead now, so it depends on the address that it saved.
	n.stop("n3", syscall.SIGTERM)
	n.start("n3")
	cluster.Eventually(n.t, 20*time.Second, "n3 reconnects after a restart", func() bool { return n.connected("n3", "p1") })
	n.awaitPrice()
}

// overlapConnections keeps p2 running, so that it has a dead and a live connection to p1 at the same time.
func overlapConnections(n *network) {
	n.moveP1()
	moved := time.Now()
	n.stop("p1", syscall.SIGKILL)
	n.start("p1")
	n.awaitMoved(moved)
	cluster.Eventually(n.t, time.Until(moved.Add(time.Minute)), "p1 and p2 gossip", func() bool {
		return n.connected("p1", "p2") && n.connected("p2", "p1")
	})
	n.t.Logf("p1 and p2 gossip %v after the move", time.Since(moved).Round(time.Second))
}

// renumberWhileRunning changes the address of p1's interface, as a new DHCP lease would.
func renumberWhileRunning(n *network) {
	n.moveP1()
	n.awaitMoved(time.Now())
	n.stop("p2", syscall.SIGKILL)
	n.awaitPrice()
}

// keepName moves the only public member that is left. Its DNS name is the only way to find it.
func keepName(n *network) {
	n.stop("p2", syscall.SIGKILL)
	n.moveP1()
	n.pointName(11)
	n.awaitMoved(time.Now())
	n.awaitPrice()
}

// network is four members, by host name.
type network struct {
	*internet
	program, dir string
	settings     []string // for all members
	p1Settings   []string
	keys         map[string]signing.Key
	processes    map[string]*exec.Cmd
}

func startNetwork(t *testing.T, program string, p1Settings []string) *network {
	t.Helper()
	n := &network{
		internet: newInternet(t), program: program, dir: t.TempDir(), p1Settings: p1Settings,
		keys: map[string]signing.Key{}, processes: map[string]*exec.Cmd{},
	}
	hosts := []string{"p1", "p2", "n3", "n4"}
	var signers, bootstrap []string
	for i, key := range forge.Keys(t, len(hosts)) {
		n.keys[hosts[i]] = key
		signers = append(signers, key.Address().String())
		if hosts[i][0] == 'n' {
			n.addPrivate(hosts[i], i+1)
			continue
		}
		n.addPublic(hosts[i], i+1)
		id, err := nodekey.PeerID(key)
		if err != nil {
			t.Fatal(err)
		}
		bootstrap = append(bootstrap, fmt.Sprintf("/ip4/%s/tcp/8000/p2p/%s", public(i+1), id))
	}
	exchange := public(hubNumber) + ":8080"
	n.settings = []string{
		"GP_SIGNERS=" + strings.Join(signers, ","), "GP_BOOTSTRAPADDR=" + strings.Join(bootstrap, ","),
		"GP_PRICEURL=http://" + exchange, "GP_FETCHPRICEINTERVAL=5s",
	}
	n.pointName(1)
	n.launch(hub, nil, program, "replay-prices", "--addr", exchange)
	for _, host := range hosts {
		n.start(host)
	}
	cluster.Eventually(t, time.Minute, "all members connect to the public ones", func() bool {
		return n.connected("p1", "p2", "n3", "n4") && n.connected("p2", "p1", "n3", "n4")
	})
	n.awaitPrice()
	return n
}

// moveP1 changes p1's address to public(11). The old address becomes a black hole: the hub takes it over and
// drops its packets, so that peers get neither a TCP reset nor an ICMP error.
func (n *network) moveP1() {
	n.run("p1", "ip addr del %s/24 dev wan; ip addr add %s/24 dev wan", public(1), public(11))
	n.run(hub, `nft 'table ip hole { chain local { type filter hook input priority 0; ip daddr %[1]s drop; }; }'
		ip addr add %[1]s/24 dev br0`, public(1))
}

// pointName makes p1.example resolve to public(number), in the hosts file that all processes use.
func (n *network) pointName(number int) {
	if err := os.WriteFile(filepath.Join(n.dir, "hosts"), []byte(public(number)+" p1.example\n"), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// start starts a host's node.
func (n *network) start(host string) {
	secret := n.keys[host].Secret()
	own := []string{"GP_DATADIR=" + filepath.Join(n.dir, host), fmt.Sprintf("GP_PRIVATEKEY=%x", secret[:])}
	if host == "p1" {
		own = append(own, n.p1Settings...)
	}
	n.launch(host, slices.Concat(n.settings, own), cmp.Or(os.Getenv("TEST_PROGRAM_"+host), n.program))
}

// launch runs a process until the test ends, and prints its log if the test fails.
func (n *network) launch(host string, settings []string, arguments ...string) {
	// "ip netns exec" creates a mount namespace, so only this process sees the mount.
	withHosts := []string{"sh", "-c", `mount --bind "$HOME/hosts" /etc/hosts && exec "$@"`, "launch"}
	command, log := n.command(host, append(withHosts, arguments...)...), new(strings.Builder)
	command.Env = append([]string{"HOME=" + n.dir, "PATH=" + os.Getenv("PATH")}, settings...)
	command.Stderr = log
	if err := command.Start(); err != nil {
		n.t.Fatal(err)
	}
	n.processes[host] = command
	n.t.Cleanup(func() {
		_ = command.Wait() // the test's context has killed it
		if n.t.Failed() {
			n.t.Logf("log of %s:\n%s", host, log)
		}
	})
}

func (n *network) stop(host string, signal syscall.Signal) {
	_ = n.processes[host].Process.Signal(signal)
	_ = n.processes[host].Wait()
}

// get decodes a response of a node's API, and reports whether that succeeded.
func (n *network) get(host, path string, response any) bool {
	body, err := n.command(host, "curl", "-fsm5", "--noproxy", "*", "http://127.0.0.1:9000"+path).Output()
	return err == nil && json.Unmarshal(body, response) == nil
}

// connected reports whether a node gossips directly with all the others.
func (n *network) connected(host string, others ...string) bool {
	var view members.Network
	return n.get(host, "/v1/network", &view) && !slices.ContainsFunc(others, func(other string) bool {
		return !slices.ContainsFunc(view.Members, func(m members.Member) bool {
			return m.Address == n.keys[other].Address() && m.Connected
		})
	})
}

// awaitMoved checks that n3 and n4 gossip with p1 at its new address within a minute of the move. It looks at
// p1's sockets too, because the API lists a dead connection until it times out.
func (n *network) awaitMoved(moved time.Time) {
	cluster.Eventually(n.t, time.Until(moved.Add(time.Minute)), "n3 and n4 connect to p1's new address", func() bool {
		sockets, _ := n.command("p1", "ss", "-Htn", "state", "established", "src", public(11)).Output()
		from := func(router int) bool { return strings.Contains(string(sockets), public(router)+":") }
		return from(3) && from(4) && n.connected("p1", "n3", "n4") && n.connected("n3", "p1") && n.connected("n4", "p1")
	})
	n.t.Logf("n3 and n4 found p1 %v after the move", time.Since(moved).Round(time.Second))
}

// awaitPrice waits until n3 has a price for a round that hasn't begun yet.
func (n *network) awaitPrice() {
	began := time.Now()
	cluster.Eventually(n.t, 30*time.Second, "a new price is signed", func() bool {
		var latest struct {
			RoundTime time.Time `json:"round_time"`
		}
		return n.get("n3", "/v1/prices/latest?pair=ETH-USD", &latest) && latest.RoundTime.After(began)
	})
}
