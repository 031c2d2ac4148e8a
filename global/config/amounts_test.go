package config_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

// Where the native token is worth very little, gas costs millions of gwei.
func TestLargestRelayLimitsDoNotOverflow(t *testing.T) {
	t.Setenv("HOME", home)
	env := map[string]string{
		"GP_RELAYRPC": "https://rpc.example", "GP_RELAYCONTRACT": anvil,
		"GP_RELAYMAXFEE": "1000000000", "GP_RELAYMAXSPEND": "1000000000",
	}
	if _, err := load(t, env); err != nil {
		t.Fatal(err)
	}
	_, r, err := config.LoadRelay()
	if err != nil || r.MaxFee != 1e18 || r.MaxSpend.String() != "1000000000000000000000000000" {
		t.Errorf("got %d wei per gas, %s wei per day and error %v, want 1e18, 1e27 and none", r.MaxFee, r.MaxSpend, err)
	}
}
