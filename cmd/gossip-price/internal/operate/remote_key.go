package operate

import (
	"context"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// nodeSignTimeout is how long a node with the default rounds waits for a signature (nodekey.NodeTimeout).
const nodeSignTimeout = 2 * time.Second

// openNodeKey opens a remote key, and fails if it signs too slowly for a node.
func openNodeKey(ctx context.Context, location string) (signing.Key, error) {
	key, err := nodekey.Open(ctx, location, nodekey.Patient)
	if err != nil {
		return key, err
	}
	return key, checkSigningSpeed(key, location)
}

// checkSigningSpeed times one signature of an open key. The signature that opened the key would be a poor measure,
// because it also had to fetch credentials and connect.
//
// The doctor command has its own check, nodekey.Examine, which is internal to package node.
func checkSigningSpeed(key signing.Key, location string) error {
	began := time.Now()
	if _, err := key.Sign(signing.Digest(signing.StringWord("gossip-price signer test"))); err != nil {
		return err
	}
	if took := time.Since(began); took > nodeSignTimeout {
		return fmt.Errorf("%s (%s) takes %s per signature, but a node waits only %s; use a faster signer",
			location, key.Address(), took.Round(time.Millisecond), nodeSignTimeout)
	}
	return nil
}
