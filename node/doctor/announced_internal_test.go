package doctor

import (
	"strings"
	"testing"

	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/node/health"
)

// A dual-stack machine may reach a bootstrap node over the IP version that it doesn't announce.
func TestPublicAddressIsComparedOnlyWithinItsIPVersion(t *testing.T) {
	t.Parallel()
	const seen = "/ip6/2001:db8::7/tcp/40000"
	probes := []probe{{seenAt: multiaddr.StringCast(seen)}}
	for _, test := range []struct {
		announced string
		want      health.State
		detail    string
	}{
		{"/ip4/192.0.2.7/tcp/8000", health.OK, "not tried"},
		{"/ip6/2001:db8::8/tcp/8000", health.Warning, "sees it at"},
		{"/ip4/127.0.0.1/tcp/8000", health.Warning, "sees it at"},
	} {
		got := compareWithSeen([]multiaddr.Multiaddr{multiaddr.StringCast(test.announced)}, probes)[0]
		if got.State != test.want || !strings.Contains(got.Detail, test.detail) {
			t.Errorf("announced %s: got %+v, want %s with %q", test.announced, got, test.want, test.detail)
		}
	}
}

// A bootstrap node ignores the private addresses of a node that connects from a public one. libp2p counts the reserved
// range 192.0.0.64/26 as public, unlike the documentation ranges.
func TestPrivateBootstrapAddressIsSuggestedOnlyIfItCanHelp(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		announced, seen string
		want            bool
	}{
		{"10.0.0.1", "192.0.0.65", true},
		{"172.17.0.2", "10.0.0.1", false},
		{"192.0.0.66", "192.0.0.65", false},
		{"127.0.0.1", "192.0.0.65", false},
	} {
		at := func(ip string) multiaddr.Multiaddr { return multiaddr.StringCast("/ip4/" + ip + "/tcp/8000") }
		got := compareWithSeen([]multiaddr.Multiaddr{at(test.announced)}, []probe{{seenAt: at(test.seen)}})[0]
		if !strings.Contains(got.Remedy, "GP_EXTERNALADDR") || strings.Contains(got.Remedy, "GP_BOOTSTRAPADDR") != test.want {
			t.Errorf("%+v: got the remedy %q, want GP_EXTERNALADDR, and GP_BOOTSTRAPADDR only if wanted", test, got.Remedy)
		}
	}
}
