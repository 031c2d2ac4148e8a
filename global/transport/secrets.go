package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// ErrPlainText is wrapped by the error for a request that [Guard] has stopped.
var ErrPlainText = errors.New("a secret would cross a public network in plain text: " +
	"use an https URL, also for a proxy with a password, or add the host to PLAINTEXT_HOSTS")

// Guard changes t so that it sends a secret without TLS only to a private address, or to a host in PLAINTEXT_HOSTS.
// hasSecret says that every request has one. Otherwise Guard looks for one in each URL and header. It returns t.
func Guard(t *http.Transport, hasSecret bool) *http.Transport {
	// Only the dialer sees the address, and only Proxy sees the request, so Proxy tells the dialer which ports to guard.
	// It can't name the hosts, because net/http may spell them differently.
	var guarded sync.Map
	findProxy, dial := t.Proxy, t.DialContext
	if findProxy == nil {
		findProxy = http.ProxyURL(nil)
	}
	if dial == nil {
		dial, t.ForceAttemptHTTP2 = new(net.Dialer).DialContext, true // setting a dialer would turn HTTP/2 off
	}
	t.Proxy = func(r *http.Request) (*url.URL, error) {
		proxy, err := findProxy(r)
		isExposed := needsTLS(r.URL) && (hasSecret || LooksSecret(fmt.Sprint(r.URL, " ", r.Header)))
		switch {
		case proxy == nil && isExposed:
			guarded.Store(portOf(r.URL), true)
		case isExposed && !resolvesPrivately(r.Context(), r.URL.Hostname()): // the proxy would forward it
			return nil, ErrPlainText
		case proxy != nil && needsTLS(proxy) && (isExposed || proxy.User != nil):
			guarded.Store(portOf(proxy), true)
		}
		return proxy, err
	}
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		if _, isGuarded := guarded.Load(port); isGuarded {
			return (&net.Dialer{Timeout: 30 * time.Second, Control: rejectPublic}).DialContext(ctx, network, address)
		}
		return dial(ctx, network, address)
	}
	return t
}

// credential matches a user name, a name that is typical of a credential, or a long word in a path. "key" and "token"
// may also name a market, so their values must be long. A word that starts with 0x is an address or a hash.
var credential = regexp.MustCompile(`(?i)://[^/?# ]*@|` +
	`(api.?(key|token)|access.?(key|token)|app.?id|authorization|cookie|passw(or)?d|secret)"?[=:]|` +
	`(auth|key|token)(:\[|"?[=:] *"?([1-9a-z]|0[^x])[\w.-]{11})|[^/]/([1-9a-z]|0[^x])([a-z\d]{18}|[\w-]{30})`)

// LooksSecret reports whether a URL, a printed http.Header or a request's body seems to contain a credential.
func LooksSecret(text string) bool { return credential.MatchString(text) }

// IsPrivate reports whether IP:PORT is on this machine or in a private network.
func IsPrivate(address string) bool {
	parsed, _ := netip.ParseAddrPort(address)
	ip := parsed.Addr().Unmap()
	isShared := netip.MustParsePrefix("100.64.0.0/10").Contains(ip) // used by VPNs and Kubernetes
	return ip.IsLoopback() || ip.IsPrivate() || ip.IsLinkLocalUnicast() || ip.IsUnspecified() || isShared
}

func needsTLS(u *url.URL) bool {
	allowed := strings.Fields(strings.ToLower(strings.ReplaceAll(os.Getenv("PLAINTEXT_HOSTS"), ",", " ")))
	return u.Scheme != "https" && !slices.Contains(allowed, strings.ToLower(u.Hostname()))
}

func portOf(u *url.URL) string {
	return cmp.Or(u.Port(), map[string]string{"http": "80", "socks5": "1080", "socks5h": "1080"}[u.Scheme])
}

func rejectPublic(_, address string, _ syscall.RawConn) error {
	if !IsPrivate(address) {
		return ErrPlainText
	}
	return nil
}

func resolvesPrivately(ctx context.Context, host string) bool {
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	return err == nil && !slices.ContainsFunc(ips, func(ip string) bool { return !IsPrivate(net.JoinHostPort(ip, "0")) })
}
