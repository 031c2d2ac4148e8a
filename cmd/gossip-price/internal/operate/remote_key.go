package operate

import (
	"context"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node"
)

// nodeSignTimeout is how long a node with the default rounds waits for a signature (remotekey.NodeTimeout).
const nodeSignTimeout = 2 * time.Second

// openNodeKey opens a remote key, and fails if it signs too slowly for a node. It times the second signature,
// because the first also has to fetch credentials and connect.
func openNodeKey(ctx context.Context, location string) (signing.Key, error) {
	key, err := node.OpenRemoteKey(ctx, location)
	if err != nil {
		return key, err
	}
	began := time.Now()
	if _, err := key.Sign(signing.Digest(signing.StringWord("gossip-price signer test"))); err != nil {
		return key, err
	}
	if took := time.Since(began); took > nodeSignTimeout {
		return key, fmt.Errorf("%s (%s) takes %s per signature, but a node waits only %s; use a faster signer",
			location, key.Address(), took.Round(time.Millisecond), nodeSignTimeout)
	}
	return key, nil
}
