package contracts_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/core/vm/runtime"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/test/forge"
)

// forks returns Ethereum's chain configurations, keyed by their latest fork.
func forks() map[string]params.ChainConfig {
	osaka := *params.MergedTestChainConfig
	prague := osaka
	prague.OsakaTime = nil
	cancun := prague
	cancun.PragueTime = nil
	shanghai := cancun
	shanghai.CancunTime = nil
	return map[string]params.ChainConfig{
		"Shanghai": shanghai, "Cancun": cancun, "Prague": prague, "Osaka": osaka,
	}
}

// deployAndUpdate deploys GossipPrice under the given rules, and stores a price.
func deployAndUpdate(t *testing.T, rules params.ChainConfig) error {
	t.Helper()
	keys := forge.Keys(t, 4)
	c := newChain(t)
	compiled := c.compiled("GossipPrice")
	arguments, err := compiled.ABI.Pack("", network, addressesOf(keys), uint8(3), maxAgeArgument, c.sender)
	if err != nil {
		t.Fatal(err)
	}
	update, err := compiled.ABI.Pack("update", eth(t, 3000, c.now.Add(-blockTime), keys...))
	if err != nil {
		t.Fatal(err)
	}
	block := &runtime.Config{ChainConfig: &rules, State: c.state, Time: uint64(c.now.Unix())}
	_, address, _, err := runtime.Create(slices.Concat(compiled.Bytecode, arguments), block)
	if err != nil {
		return fmt.Errorf("deploy: %w", err)
	}
	_, _, err = runtime.Call(address, update, block)
	if err != nil {
		t.Errorf("update failed after a successful deployment: %v", err)
	}
	return nil
}

// The contract needs Cancun and nothing later, as docs/guides/solidity.md says. An older chain must reject the
// deployment, not the first price.
func TestDeploymentRequiresCancun(t *testing.T) {
	t.Parallel()
	for name, rules := range forks() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := deployAndUpdate(t, rules)
			if name != "Shanghai" && err != nil {
				t.Errorf("deployment on %s failed: %v", name, err)
			}
			var unknown *vm.ErrInvalidOpCode
			if name == "Shanghai" && !errors.As(err, &unknown) {
				t.Errorf("got %v, want an invalid opcode", err)
			}
		})
	}
}
