//go:build slow

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/kmstest"
)

func TestJoinMountsTheSigningProgramUnderSystemd(t *testing.T) { //nolint:paralleltest // changes the working directory
	key := kmstest.SoftHSM(t)
	c, _ := withRemoteMember(t, key)
	program := filepath.Join(c.root, "sign")
	if err := os.Symlink(strings.TrimPrefix(key.Location, "command://"), program); err != nil {
		t.Fatal(err)
	}
	const join = "org join ../kms --systemd --key command://../sign"
	c.run(exitFailure, "doesn't inherit your shell's variables", join)
	c.run(0, "You are epsilon", join+setFlags(key))
	c.wantIn("node.env", "\nGP_REMOTEKEY=command://"+program+"\n")
	c.wantIn("gossip-price-kms.service", filepath.Join(c.root, "epsilon")+" "+program+" \n")
}
