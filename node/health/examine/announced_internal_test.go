package examine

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
