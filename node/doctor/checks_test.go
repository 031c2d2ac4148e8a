package doctor_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/health"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/skip"
)

func wantCheck(t *testing.T, c health.Check, state health.State, detail string) {
	t.Helper()
	if c.State != state || !message.Mentions(c.Detail, detail) {
		t.Errorf("got %+v, want %s with %q", c, state, detail)
	}
}

// Before the first start there is no key. A temporary key finds every fault except missing membership.
func TestBootstrapIsProbedWithTemporaryKey(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	cfg := validConfig(t)
	cfg.PrivateKey = signing.Key{}
	checks := run(t, cfg)
	wantCheck(t, checks["bootstrap"], health.OK, "1 of 1…responded…not tried")
	wantCheck(t, checks["membership"], health.OK, "not tried")
	if checks["bootstrap"].Skipped || !checks["membership"].Skipped {
		t.Errorf("got %+v and %+v, want only the latter skipped", checks["bootstrap"], checks["membership"])
	}

	otherKey := cfg
	otherKey.NetworkKey = make([]byte, 32)
	wantCheck(t, run(t, otherKey)["bootstrap"], failing, "use the same network key")

	cfg.BootstrapAddr[0].Addrs = []multiaddr.Multiaddr{tcp(closedAddress(t))}
	wantCheck(t, run(t, cfg)["bootstrap"], failing, "0 of 1")
}

func TestAnnouncedAddressNeedsMatchingListener(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		listen, external string
		want             health.State
	}{
		{"/ip4/0.0.0.0/tcp/0", "/ip4/192.0.2.7/tcp/8000", health.OK},
		{"/ip4/0.0.0.0/tcp/0", "/dns/me.example/tcp/8000", health.OK},
		{"/ip4/0.0.0.0/tcp/0", "/ip6/2001:db8::7/tcp/8000", warning},
		{"/ip4/0.0.0.0/tcp/0", "/dns6/me.example/tcp/8000", warning},
		{"/ip4/0.0.0.0/tcp/0", "/ip4/192.0.2.7/udp/8000/quic-v1", warning},
		{"/ip4/0.0.0.0/tcp/0", "/ip4/127.0.0.1/tcp/1", warning},
		{"/ip4/0.0.0.0/tcp/0", "/ip4/0.0.0.0/tcp/8000", warning},
		{"/ip4/0.0.0.0/tcp/0", "/ip4/192.0.2.7/tcp/0", warning},
		{"/ip4/127.0.0.1/tcp/0", "/ip4/192.0.2.7/tcp/8000", warning},
	} {
		cfg := config.Default()
		cfg.Bootstrap = true
		cfg.DataDir = t.TempDir()
		cfg.APIAddr = "127.0.0.1:0"
		cfg.ConnectionAddr = []multiaddr.Multiaddr{multiaddr.StringCast(test.listen)}
		cfg.ExternalAddr = []multiaddr.Multiaddr{multiaddr.StringCast(test.external)}
		wantCheck(t, run(t, cfg)["announced"], test.want, test.external)
	}
}

func TestWorldReadableSecretFileIsAWarning(t *testing.T) {
	path := filepath.Join(t.TempDir(), "network-key")
	if err := os.WriteFile(path, []byte(strings.Repeat("1", 64)), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GP_NETWORKKEY_FILE", path)
	t.Setenv("GP_BOOTSTRAP", "true")
	t.Setenv("GP_DATADIR", t.TempDir())
	t.Setenv("GP_APIADDR", "127.0.0.1:0")
	t.Setenv("GP_CONNECTIONADDR", "/ip4/127.0.0.1/tcp/0")
	for mode, want := range map[os.FileMode]health.State{0o400: health.OK, 0o440: health.OK, 0o444: warning} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load()
		if err != nil {
			t.Fatal(err)
		}
		wantCheck(t, run(t, cfg)["secret_files"], want, path)
	}
}

// Members that serve as each other's bootstrap nodes share one list, which includes the node itself.
func TestOwnBootstrapAddressIsSkipped(t *testing.T) {
	t.Parallel()
	cfg := validConfig(t)
	id, err := nodekey.PeerID(cfg.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	own := peer.AddrInfo{ID: id, Addrs: []multiaddr.Multiaddr{tcp(closedAddress(t))}}
	cfg.BootstrapAddr = append(cfg.BootstrapAddr, own)
	wantCheck(t, run(t, cfg)["bootstrap"], health.OK, "1 of 1…accepted")
	cfg.BootstrapAddr = []peer.AddrInfo{own}
	wantCheck(t, run(t, cfg)["bootstrap"], health.OK, "only bootstrap node")
}

func TestNonMemberNeedsNoSource(t *testing.T) {
	t.Parallel()
	cfg := validConfig(t)
	cfg.Signers = cfg.Signers[1:]
	cfg.PriceURL = "http://" + closedAddress(t)
	wantCheck(t, run(t, cfg)["price"], health.OK, "needs no price source")
}

// An unreachable member is named. Once it has left the roster, it is not expected to respond.
func TestBootstrapCheckNamesUnreachableCurrentMember(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	id, err := nodekey.PeerID(key)
	if err != nil {
		t.Fatal(err)
	}
	cfg := validConfig(t)
	own, err := nodekey.PeerID(cfg.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	closed := []multiaddr.Multiaddr{tcp(closedAddress(t))}
	cfg.BootstrapAddr = append(cfg.BootstrapAddr, peer.AddrInfo{ID: own, Addrs: closed}, peer.AddrInfo{ID: id, Addrs: closed})
	check := func(until string) health.Check {
		text := cfg.PrivateKey.Address().String() + " # alpha\n" + key.Address().String() + " until=" + until + " # beta"
		if cfg.Roster, err = roster.Parse(strings.NewReader(text), 1); err != nil {
			t.Fatal(err)
		}
		return run(t, cfg)["bootstrap"]
	}
	wantCheck(t, check("2126-01-01T00:00Z"), warning, "beta: ")
	wantCheck(t, check("2000-01-01T00:00Z"), health.OK, "1 of 1…accepted")
}
