package config_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

// Another party chooses the values of public settings, and released nodes reject a network.env with any others.
func TestOnlyNetworkWideSettingsArePublic(t *testing.T) {
	t.Parallel()
	const want = "GP_BOOTSTRAPADDR GP_NETWORK GP_ALLOWEDPEERS GP_PAIRS GP_SHAREDFEEDS GP_FETCHPRICEINTERVAL " +
		"GP_MAXDEVIATION GP_QUORUMTOLERANCE GP_DEVIATIONTHRESHOLD GP_HEARTBEAT GP_SETTLEPERIOD GP_FLUSHINTERVAL GP_CLOCKSKEW"
	if got := strings.Join(config.Tagged("public"), " "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
