package postgrestest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/skip"
)

// Certificate is a self-signed certificate that serves as its own CA. Both fields are paths of PEM files.
type Certificate struct{ Cert, Key string }

// NewCertificate generates a certificate for the named user, or for a server on the loopback addresses.
func NewCertificate(t testing.TB, name string) Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name, SerialNumber: rand.Text()},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(24 * time.Hour),
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := socketDir(t)
	c := Certificate{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
	writeFile(t, c.Cert, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})))
	writeFile(t, c.Key, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})))
	unprivileged(t, dir, c.Cert, c.Key)
	return c
}

// StartTCP is like Start, but the server also listens on the loopback address ip. Over TCP, the user
// cert_node authenticates with a client certificate and all other users with a password. The test is skipped
// if the machine doesn't have that address.
func StartTCP(t testing.TB, ip string, options ...string) (server *Server, hostPort string) {
	t.Helper()
	free, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		skip.Unavailablef(t, "cannot listen on %s: %v", ip, err)
	}
	hostPort = free.Addr().String()
	_ = free.Close()
	_, port, _ := net.SplitHostPort(hostPort)
	return start(t, port, append([]string{"-c", "listen_addresses=" + ip}, options...)), hostPort
}

// BlackHole returns a loopback HOST:PORT where connection attempts time out, as if the machine were powered
// off. It works by filling a listener's accept queue.
func BlackHole(t testing.TB) string {
	t.Helper()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(socket) })
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Listen(socket, 0); err != nil {
		t.Fatal(err)
	}
	name, _ := syscall.Getsockname(socket)
	bound, ok := name.(*syscall.SockaddrInet4)
	if !ok {
		t.Fatalf("unexpected listener address %v", name)
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(bound.Port))
	dialer := net.Dialer{Timeout: 500 * time.Millisecond}
	for range 10 {
		conn, err := dialer.DialContext(t.Context(), "tcp", address)
		if err != nil {
			return address
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
	skip.Unavailablef(t, "cannot fill a listener's accept queue on this system")
	return ""
}
