package health

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// FromSettings calls FromSettingsAt with the current time.
//
// Deprecated: Use [FromSettingsAt].
func FromSettings(policy consensus.Policy, self signing.Address, bootstrap bool) []Check {
	return FromSettingsAt(time.Now(), policy, self, bootstrap)
}
