//go:build slow

package public_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// timeout bounds every request and command.
const timeout = time.Minute

// mainConfig stands in for nginx.conf. It allows old TLS versions, has a short read timeout and intercepts errors, so
// that the tests fail unless the shipped file overrides all three.
const mainConfig = `
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path tmp;
    proxy_temp_path tmp;
    fastcgi_temp_path tmp;
    uwsgi_temp_path tmp;
    scgi_temp_path tmp;
    types { text/csv csv; }
    gzip on;
    ssl_protocols TLSv1 TLSv1.1 TLSv1.2 TLSv1.3;
    ssl_ciphers DEFAULT:@SECLEVEL=0;
    proxy_read_timeout 5s;
    proxy_intercept_errors on;
    include gossip-price.conf;
}
`

// site is nginx in front of a node.
type site struct {
	dir         string
	program     string // the gossip-price binary; empty unless the node is a devnet
	node, proxy string // HOST:PORT
	roots       *x509.CertPool
	clients     atomic.Uint32
}

// newDevnetSite starts a devnet behind nginx with the status page published, and waits for its first stored price.
func newDevnetSite(t *testing.T) *site {
	s := newSite(t, fmt.Sprint("127.0.0.1:", cluster.FreePort(t)), [2]string{"# ~^/(|api", "~^/(|api"})
	s.program = cluster.Build(t)
	s.start(t, s.program, "devnet", "--api", s.node, "--data", s.dir+"/devnet", "--interval", "1s", "--settle", "1s",
		"--flush", "1s", "--prices", "../../global/source/eth-usd-coinbase-1m.csv")
	c := s.newClient(t)
	cluster.Eventually(t, timeout, "a price is stored", func() bool { return strings.Contains(c.get("/v1/prices").body, "ETH-USD") })
	return s
}

// newSite starts nginx with the shipped file, changing only addresses, certificate paths and the host name.
// Each of edits is a further text and its replacement.
func newSite(t *testing.T, node string, edits ...[2]string) *site {
	if runtime.GOOS != "linux" {
		t.Skip("each client needs its own loopback address")
	}
	s := &site{dir: t.TempDir(), node: node, proxy: fmt.Sprint("127.0.0.1:", cluster.FreePort(t)), roots: x509.NewCertPool()}
	s.run(t, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost",
		"-addext", "subjectAltName=IP:127.0.0.1", "-keyout", s.dir+"/privkey.pem", "-out", s.dir+"/fullchain.pem")
	s.roots.AppendCertsFromPEM(must(os.ReadFile(s.dir + "/fullchain.pem")))
	config := string(must(os.ReadFile("../../deploy/nginx/gossip-price.conf")))
	for _, edit := range append([][2]string{
		{"listen 443", "listen " + s.proxy},
		{"127.0.0.1:9000", s.node},
		{"/etc/letsencrypt/live/prices.example.com", s.dir},
		{"prices.example.com", "localhost"},
	}, edits...) {
		if !strings.Contains(config, edit[0]) {
			t.Fatalf("the nginx configuration doesn't contain %q", edit[0])
		}
		config = strings.ReplaceAll(config, edit[0], edit[1])
	}
	writeFile(t, filepath.Join(s.dir, "nginx.conf"), mainConfig)
	writeFile(t, filepath.Join(s.dir, "gossip-price.conf"), config)
	s.start(t, "nginx", "-p", s.dir, "-c", s.dir+"/nginx.conf", "-e", "stderr")

	c := s.newClient(t)
	cluster.Eventually(t, timeout, "nginx is listening", func() bool { return c.get("/metrics").status != 0 })
	return s
}

// must returns the value, and panics if a setup step failed.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// command returns a command that trusts the site's certificate.
func (s *site) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+s.dir+"/fullchain.pem")
	return cmd
}

// run runs a command to completion and returns its output.
func (s *site) run(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	out, err := s.command(ctx, name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// start runs a command until stop is called or the test ends, and logs its output if the test fails.
func (s *site) start(t *testing.T, name string, args ...string) (stop func()) {
	t.Helper()
	var output strings.Builder
	cmd := s.command(t.Context(), name, args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; scripts/slow.sh installs the dependencies", err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have exited already
		_ = cmd.Wait()
	})
	t.Cleanup(func() {
		stop()
		if t.Failed() {
			t.Logf("output of %s:\n%.1000s", name, &output)
		}
	})
	return stop
}

// client is an HTTPS client with its own IP address, and therefore its own limits.
type client struct {
	t    *testing.T
	base string
	http *http.Client
}

func (s *site) newClient(t *testing.T) *client {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(1+s.clients.Add(1)))}}
	transport := &http.Transport{
		DialContext:         dialer.DialContext,
		TLSClientConfig:     &tls.Config{RootCAs: s.roots},
		MaxIdleConnsPerHost: 200,
	}
	t.Cleanup(transport.CloseIdleConnections)
	return &client{t: t, base: "https://" + s.proxy, http: &http.Client{
		Transport:     transport,
		Timeout:       timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// response is a complete response. If the request failed, status is 0 and body is the error.
type response struct {
	status int
	header http.Header
	body   string
}

func (c *client) get(target string) response { return c.do(http.MethodGet, target) }

// do sends a request. Go's client sends the path as it is, without normalizing it.
func (c *client) do(method, target string) response {
	resp, err := c.http.Do(must(http.NewRequestWithContext(c.t.Context(), method, c.base+target, http.NoBody)))
	if err != nil {
		return response{body: err.Error()}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{resp.StatusCode, resp.Header, string(body)}
}

// stream opens an event stream until the test ends. It returns a function that waits for the next line with
// a prefix, and returns the rest of that line.
func (c *client) stream(target, lastEventID string) (next func(prefix string) string) {
	c.t.Helper()
	request := must(http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.base+target, http.NoBody))
	request.Header.Set("Last-Event-ID", lastEventID)
	resp, err := c.http.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		c.t.Fatalf("%s: got %s, want 200", target, resp.Status)
	}
	lines := bufio.NewScanner(resp.Body)
	return func(prefix string) string {
		c.t.Helper()
		for lines.Scan() {
			if rest, found := strings.CutPrefix(lines.Text(), prefix); found {
				return rest
			}
		}
		c.t.Fatalf("%s ended before a line with %q: %v", target, prefix, lines.Err())
		return ""
	}
}
