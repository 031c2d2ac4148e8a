package cluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// Proxy forwards TCP connections to an address. It can stall all connections, or only those from one process.
type Proxy struct {
	listener net.Listener
	target   string

	mu      sync.Mutex       // guards stalled
	stalled map[int]struct{} // PIDs whose connections are stalled; 0 stands for all processes
}

// newProxy returns a proxy that runs until the test ends.
func newProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{listener: listener, target: target, stalled: map[int]struct{}{}}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { p.forward(ctx, from) })
		}
	})
	t.Cleanup(func() {
		cancel()
		_ = listener.Close()
		running.Wait()
	})
	return p
}

// Addr returns the proxy's listen address as HOST:PORT.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

func (p *Proxy) address() string { return fmt.Sprint("/ip4/127.0.0.1/tcp/", portOf(p.listener.Addr())) }

func portOf(a net.Addr) int { return a.(*net.TCPAddr).Port } //nolint:errcheck,forcetypeassert // it is TCP

// owner returns the ID of the process that has a TCP connection from the given loopback port, or -1.
func owner(port int) int {
	table, _ := os.ReadFile("/proc/net/tcp")
	local := regexp.MustCompile(fmt.Sprintf(`(?m)^ *\d+: 0100007F:%04X( +\S+){7} +(\d+)`, port)).FindSubmatch(table)
	if local == nil {
		return -1
	}
	sockets, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, name := range sockets {
		if target, _ := os.Readlink(name); target == fmt.Sprintf("socket:[%s]", local[2]) {
			id, _ := strconv.Atoi(strings.Split(name, "/")[2])
			return id
		}
	}
	return -1
}

// Cut stalls all connections if cut is true, and resumes them otherwise.
func (p *Proxy) Cut(cut bool) { p.cut(0, cut) }

func (p *Proxy) cut(dialer int, cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.stalled, dialer)
	if cut {
		p.stalled[dialer] = struct{}{}
	}
}

func (p *Proxy) isCut(dialer int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, all := p.stalled[0]
	_, this := p.stalled[dialer]
	return all || this
}

func (p *Proxy) forward(ctx context.Context, from net.Conn) {
	defer from.Close()
	to, err := new(net.Dialer).DialContext(ctx, "tcp", p.target)
	if err != nil {
		return
	}
	defer to.Close()
	defer context.AfterFunc(ctx, func() { _, _ = from.Close(), to.Close() })()
	dialer := owner(portOf(from.RemoteAddr()))
	var back sync.WaitGroup
	back.Go(func() { p.copy(ctx, from, to, dialer) })
	p.copy(ctx, to, from, dialer)
	back.Wait()
}

// copy forwards data in one direction, and closes both connections when that direction ends.
func (p *Proxy) copy(ctx context.Context, to, from net.Conn, dialer int) {
	defer func() { _, _ = to.Close(), from.Close() }()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		for p.isCut(dialer) && ctx.Err() == nil {
			<-time.After(20 * time.Millisecond)
		}
		if _, writeErr := to.Write(buffer[:n]); err != nil || writeErr != nil {
			return
		}
	}
}
