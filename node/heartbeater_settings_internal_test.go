package node

import (
	"maps"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

// Released nodes compare these strings with their own.
func TestHeartbeatSettingsKeepTheirFormat(t *testing.T) {
	t.Parallel()
	const first, second = "0x2B5AD5c4795c026514f8317c7a215E218DcCD6cF", "0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf"
	cfg, err := config.Parse(map[string]string{
		"GP_SIGNERS": first + "," + second, "GP_MINIMUMSIGNERCOUNT": "2", "GP_PAIRS": "ETH-USD,BTC-USD",
	})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"GP_SIGNERS": first + " " + second, "GP_MINIMUMSIGNERCOUNT": "2", "GP_PAIRS": "BTC-USD ETH-USD",
		"GP_MAXDEVIATION": "10000 ppm", "GP_DEVIATIONTHRESHOLD": "0 ppm", "GP_HEARTBEAT": "1h0m0s",
		"GP_FETCHPRICEINTERVAL": "10m0s", "GP_CLOCKSKEW": "5s", "GP_SETTLEPERIOD": "30s", "GP_FLUSHINTERVAL": "30s",
	}
	if got := sharedSettings(cfg); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
