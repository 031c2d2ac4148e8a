package config_test

import (
	"fmt"
	"strings"
	"testing"
)

// An address without a port is skipped with a warning, even if it is the only one. Its peer stays in the
// list, because bootstrap nodes may connect without being members.
func TestAddressWithoutPortIsSkipped(t *testing.T) {
	t.Setenv("HOME", home)
	const (
		usable   = "/ip4/10.0.0.1/tcp/8000"
		portless = "/dns4/boot.example"
		id       = "/p2p/" + peerID
	)
	for _, test := range []struct{ name, value, bootstrap, external string }{ //nolint:paralleltest // load sets the environment
		{"GP_BOOTSTRAPADDR", portless + id + "," + usable + id, "[{" + peerID + ": [" + usable + "]}]", "[]"},
		{"GP_BOOTSTRAPADDR", portless + id, "[{" + peerID + ": []}]", "[]"},
		{"GP_EXTERNALADDR", usable + "," + portless, "[]", "[" + usable + "]"},
		{"GP_EXTERNALADDR", portless, "[]", "[]"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, err := load(t, map[string]string{test.name: test.value})
			if err != nil {
				t.Fatalf("%s: got %v, want no error", test.value, err)
			}
			if fmt.Sprint(c.BootstrapAddr) != test.bootstrap || fmt.Sprint(c.ExternalAddr) != test.external {
				t.Errorf("%s: got bootstrap nodes %v and external addresses %v, want %s and %s",
					test.value, c.BootstrapAddr, c.ExternalAddr, test.bootstrap, test.external)
			}
			warnings := c.Warnings()
			if len(warnings) != 1 || !strings.HasPrefix(warnings[0], test.name) ||
				!strings.Contains(warnings[0], portless) {
				t.Errorf("%s: got the warnings %q, want one about %s", test.value, warnings, portless)
			}
		})
	}
}

func TestWildcardExternalAddressIsAWarning(t *testing.T) {
	t.Setenv("HOME", home)
	for address, want := range map[string]int{
		"/ip4/0.0.0.0/tcp/8000": 1, "/ip6/::/udp/8000/quic-v1": 1, "/dns/me.example/tcp/0": 1, "/ip4/10.0.0.0/tcp/8000": 0,
	} {
		c, err := load(t, map[string]string{"GP_EXTERNALADDR": address})
		if err != nil || len(c.ExternalAddr) != 1 {
			t.Fatalf("%s: got %v, %v; want the address and no error", address, c.ExternalAddr, err)
		}
		if warnings := c.Warnings(); len(warnings) != want || want > 0 && !strings.Contains(warnings[0], address) {
			t.Errorf("%s: got the warnings %q, want %d that name the address", address, warnings, want)
		}
	}
}
