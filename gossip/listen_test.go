package gossip_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/gossip-price/gossip-price/gossip"
)

// IPv6 is unavailable in this test, either because the machine has none or because the port is taken. That is
// tolerated only next to the IPv4 wildcard address.
func TestHostStartsWithoutIPv6(t *testing.T) {
	t.Parallel()
	port := 0
	if taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp6", "[::]:0"); err == nil {
		defer func() { _ = taken.Close() }()
		addr, _ := taken.Addr().(*net.TCPAddr)
		port = addr.Port
	}
	key, _, err := crypto.GenerateSecp256k1Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	v4 := fmt.Sprint("/ip4/0.0.0.0/tcp/", port)
	v6 := fmt.Sprint("/ip6/::/tcp/", port)
	h, err := gossip.NewHost(gossip.HostConfig{Key: key, Listen: addrs(v4, v6)})
	if errors.Is(err, syscall.EADDRINUSE) && strings.Contains(err.Error(), v4) {
		t.Skip("another program is using the same IPv4 port")
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = h.Close() }()
	for _, needed := range [][]string{{v6}, {"/ip4/127.0.0.1/tcp/0", v6}} {
		if other, err := gossip.NewHost(gossip.HostConfig{Key: key, Listen: addrs(needed...)}); err == nil {
			t.Errorf("NewHost succeeded on %s, want an error", needed)
			_ = other.Close()
		}
	}
}
