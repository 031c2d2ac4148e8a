package config_test

import (
	"errors"
	"math/big"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

// A node that shares the relay's environment must ignore the relay's settings, even invalid ones.
func TestLoadRelayAppliesDefaultsAndValidates(t *testing.T) {
	t.Setenv("HOME", home)
	good := minimalRelayEnv()
	good["GP_RELAYRPC"] += "/" + secretPassword
	if _, err := load(t, good); err != nil {
		t.Fatalf("Load with a relay's settings: got %v, want no error", err)
	}
	_, r, err := config.LoadRelay()
	if err != nil {
		t.Fatal(err)
	}
	if r.Threshold != 5_000 || r.Heartbeat != time.Hour || r.MaxFee != 50e9 || r.MaxSpend.Cmp(big.NewInt(5e16)) != 0 ||
		len(r.Nodes) != 1 || len(r.Pairs) != 1 || len(r.Others) != 0 || r.Contract.String() != anvil ||
		r.KeyPath() != filepath.Join(home, ".gossip-price", "relay.key") {
		t.Errorf("got %+v, want the relay's defaults and the contract %s", r, anvil)
	}
	for name, values := range map[string][]string{
		"GP_RELAYNODES":     {"10.0.0.7:9000", ",", "ftp://a", "ftp://me:" + secretPassword + "@a"},
		"GP_RELAYRPC":       {"", "rpc.example/" + secretPassword, "ws://" + secretPassword},
		"GP_RELAYCONTRACT":  {"", "0x12"},
		"GP_RELAYTHRESHOLD": {"0%", "1"},
		"GP_RELAYHEARTBEAT": {"0", "25h"},
		"GP_RELAYOTHERS":    {"0x12", anvil + "," + anvil},
		"GP_RELAYMAXFEE":    {"", "0", "-1", "much", "1000000001"},
		"GP_RELAYMAXSPEND":  {"", "0", "1,000", "1000000001"},
	} {
		for _, bad := range values {
			env := map[string]string{name: bad}
			for other, value := range good {
				if other != name {
					env[other] = value
				}
			}
			if _, err := load(t, env); err != nil {
				t.Errorf("Load with %s=%s: got %v, want no error", name, bad, err)
			}
			_, _, err := config.LoadRelay()
			if !errors.Is(err, config.ErrInvalid) || !strings.Contains(err.Error(), "\n  "+name+"=") ||
				strings.Contains(err.Error(), secretPassword) || strings.Count(err.Error(), "\n") != 1 {
				t.Errorf("LoadRelay with %s=%s: got %v, want one error that names it and reveals no secret", name, bad, err)
			}
		}
	}
}

func TestOnlyARelayRequiresItsLimits(t *testing.T) {
	t.Setenv("HOME", home)
	const rpc = "https://rpc.example"
	mustLoad(t, map[string]string{"GP_RELAYRPC": rpc, "GP_RELAYCONTRACT": anvil})
	const want = "GP_RELAYMAXFEE…1500…\n  GP_RELAYMAXSPEND…30"
	if _, _, err := config.LoadRelay(); err == nil || !message.Mentions(err.Error(), want) {
		t.Errorf("LoadRelay without limits: got %v, want %s", err, want)
	}
	if got, err := config.RelayRPC(); got != rpc || err != nil {
		t.Errorf("RelayRPC without limits = %q, %v, want %s", got, err, rpc)
	}
}

// A relay often shares a node's environment, and must not spend from the node's key.
func TestRelayNeverUsesTheNodesKeyFile(t *testing.T) {
	t.Setenv("HOME", home)
	mustLoad(t, map[string]string{
		"GP_RELAYRPC": "https://rpc.example", "GP_RELAYCONTRACT": anvil, "GP_RELAYMAXFEE": "50", "GP_RELAYMAXSPEND": "0.05",
		"GP_KEYFILE": "/node.key", "GP_KEYPASSWORD_FILE": "/node.password",
	})
	_, r, err := config.LoadRelay()
	if err != nil || r.KeyPath() != filepath.Join(home, ".gossip-price", "relay.key") || r.KeyPasswordFile != "" {
		t.Errorf("got key file %s and password file %q (error: %v), want relay.key and none",
			r.KeyPath(), r.KeyPasswordFile, err)
	}
	t.Setenv("GP_RELAYKEYFILE", "/gas.key")
	t.Setenv("GP_RELAYKEYPASSWORD_FILE", "/gas.password")
	_, r, err = config.LoadRelay()
	if err != nil || r.KeyPath() != "/gas.key" || r.KeyPasswordFile != "/gas.password" {
		t.Errorf("got key file %s and password file %q (error: %v), want /gas.key and /gas.password",
			r.KeyPath(), r.KeyPasswordFile, err)
	}
}
