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

// Proxy carries TCP connections to an address. It can hold them up, all or those of one dialler.
type Proxy struct {
	listener net.Listener
	target   string

	mu   sync.Mutex       // guards what follows
	held map[int]struct{} // processes whose connections are cut; 0: all are
}

// NewProxy returns a proxy that runs until the test ends.
func NewProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{listener: listener, target: target, held: map[int]struct{}{}}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { p.carry(ctx, from) })
		}
	})
	t.Cleanup(func() {
		cancel()
		_ = listener.Close()
		running.Wait()
	})
	return p
}

// Addr returns where the proxy listens, as HOST:PORT.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

func (p *Proxy) address() string { return fmt.Sprint("/ip4/127.0.0.1/tcp/", portOf(p.listener.Addr())) }

func portOf(a net.Addr) int { return a.(*net.TCPAddr).Port } //nolint:errcheck,forcetypeassert // it is TCP

// owner returns the id of the process that has a TCP connection from a port of loopback, or -1.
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

// Cut holds up all connections, or ends that.
func (p *Proxy) Cut(cut bool) { p.cut(0, cut) }

func (p *Proxy) cut(dialler int, cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.held, dialler)
	if cut {
		p.held[dialler] = struct{}{}
	}
}

func (p *Proxy) isCut(dialler int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, all := p.held[0]
	_, this := p.held[dialler]
	return all || this
}

func (p *Proxy) carry(ctx context.Context, from net.Conn) {
	defer from.Close()
	to, err := new(net.Dialer).DialContext(ctx, "tcp", p.target)
	if err != nil {
		return
	}
	defer to.Close()
	defer context.AfterFunc(ctx, func() { _, _ = from.Close(), to.Close() })()
	dialler := owner(portOf(from.RemoteAddr()))
	var back sync.WaitGroup
	back.Go(func() { p.copy(ctx, from, to, dialler) })
	p.copy(ctx, to, from, dialler)
	back.Wait()
}

// copy carries one direction. When that ends, so does the connection.
func (p *Proxy) copy(ctx context.Context, to, from net.Conn, dialler int) {
	defer func() { _, _ = to.Close(), from.Close() }()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		for p.isCut(dialler) && ctx.Err() == nil {
			<-time.After(20 * time.Millisecond)
		}
		if _, writeErr := to.Write(buffer[:n]); err != nil || writeErr != nil {
			return
		}
	}
}
