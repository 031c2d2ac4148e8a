//go:build linux && slow

package direct_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// coins are what every exchange lists. Kraken and Bitfinex have names of their own for some of them.
var coins = strings.Fields("ETH BTC DOGE ATOM SOL XRP ADA AVAX LINK DOT LTC UNI AAVE XLM NEAR FIL ARB OP SUI APT TRX")

// tether is the price of USDT. It isn't 1, so that a missing conversion shows.
const tether = 0.998

// nominal returns a coin's price in USD.
func nominal(coin string) float64 { return 100 * float64(1+slices.Index(coins, coin)) }

// server serves all exchanges on port 443, over TLS and HTTP/2.
type server struct {
	t           *testing.T
	certificate string // path of the file that a client must trust

	mu         sync.Mutex
	delisted   map[string][]string // coins by exchange
	delistedAt time.Time
	log        []request
}

type request struct {
	exchange, uri string
	at            time.Time
}

// newServer sets up the namespace and starts the server.
func newServer(t *testing.T) *server {
	t.Helper()
	var hosts []string
	for _, e := range exchanges {
		hosts = append(hosts, e.host)
	}
	setUpNamespace(t, hosts)

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{DNSNames: hosts, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(t, err)
	s := &server{t: t, certificate: filepath.Join(t.TempDir(), "exchanges.pem")}
	check(t, os.WriteFile(s.certificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))

	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:443")
	check(t, err)
	web := &http.Server{
		Handler:   s,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}},
	}
	go func() { _ = web.ServeTLS(listener, "", "") }() // ends with Close
	t.Cleanup(func() { _ = web.Close() })
	return s
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var status int
	var body any
	for name, e := range exchanges {
		if e.host == r.Host {
			s.log = append(s.log, request{name, r.RequestURI, time.Now()})
			status, body = e.respond(r.URL, s.markets(name))
		}
	}
	if status == 0 {
		s.t.Errorf("got a request for https://%s%s, which the mock doesn't know", r.Host, r.RequestURI)
		http.NotFound(w, r)
		return
	}
	w.WriteHeader(status)
	if text, ok := body.(plainText); ok {
		fmt.Fprint(w, text)
		return
	}
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has disconnected
}

// markets returns what an exchange lists now. Binance and OKX have no USD markets.
func (s *server) markets(name string) (listed []market) {
	quote, rate := "USD", 1.0
	if name == "binance" || name == "okx" {
		quote, rate = "USDT", tether
	} else {
		listed = append(listed, market{"USDT", "USD", tether})
	}
	for _, coin := range coins {
		if time.Now().Before(s.delistedAt) || !slices.Contains(s.delisted[name], coin) {
			listed = append(listed, market{coin, quote, nominal(coin) * (1 + exchanges[name].premium) / rate})
		}
	}
	return listed
}

// delist schedules a delisting.
func (s *server) delist(coinsByExchange map[string][]string, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delisted, s.delistedAt = coinsByExchange, at
}

// requests returns the requests that have arrived in a round.
func (s *server) requests(start time.Time) []request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.log), func(r request) bool { return !r.at.Truncate(interval).Equal(start) })
}
