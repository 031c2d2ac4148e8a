package relay

import (
	"context"
	"fmt"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// signerChecks returns the "signer" check if the key is remote. It doesn't affect readiness, because another
// relay may be keeping the contract up to date. If none is, the "chain" check fails with the same error.
func (r *Relay) signerChecks() []health.Check {
	state := nodekey.StateOf(r.Key)
	if state.Location == "" {
		return nil
	}
	check := health.Check{Name: "signer", State: health.OK, Detail: "the last signature by " + state.Location + " succeeded"}
	if state.Err != nil {
		check.State, check.Detail = health.Failing, fmt.Sprintf("the signer is failing: %s: %s", state.Location, state.Err)
		check.Meaning = "This relay can't send transactions, so the contract depends on other relays for updates."
		check.Remedy = "Check the KMS or HSM in GP_RELAYREMOTEKEY, and this relay's access to it. It keeps retrying."
	}
	return []health.Check{check}
}

// watchSigner tests a failing signer until it recovers, because the next transaction may be an hour away.
func (r *Relay) watchSigner(ctx context.Context) {
	for global.Wait(ctx, idleInterval) {
		if nodekey.StateOf(r.Key).Err != nil {
			_, _ = r.Key.Sign(nodekey.TestDigest()) // the key records the result
		}
	}
}
