package link

import (
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/forge"
)

func TestAdmissionAcceptsFutureButNotFormerMembers(t *testing.T) {
	t.Parallel()
	env := environment.Env{Policy: consensus.Policy{Interval: time.Minute}, Key: forge.Keys(t, 1)[0], Now: time.Now}
	id, err := nodekey.PeerID(env.Key)
	if err != nil {
		t.Fatal(err)
	}
	for date, want := range map[string]bool{" from=2100-01-01T00:00Z": true, " until=2000-01-01T00:00Z": false} {
		env.Policy.Dated, err = roster.Parse(strings.NewReader(env.Address().String()+date), 1)
		if err != nil {
			t.Fatal(err)
		}
		if got := admission(env)(id); got != want {
			t.Errorf("%s: admitted = %t, want %t", date, got, want)
		}
	}
}

func TestFormerMemberIsAdmittedOnlyIfNeededToBootstrap(t *testing.T) {
	t.Parallel()
	env := environment.Env{Policy: consensus.Policy{Interval: time.Minute}, Key: forge.Keys(t, 1)[0], Now: time.Now}
	var peers [3]peer.AddrInfo
	var addresses [3]signing.Address
	for i := range peers {
		key, err := signing.GenerateKey()
		if err == nil {
			peers[i].ID, err = nodekey.PeerID(key)
		}
		if err != nil {
			t.Fatal(err)
		}
		addresses[i] = key.Address()
	}
	member, former, dedicated := peers[0], peers[1], peers[2]
	var err error
	env.Policy.Dated, err = roster.Parse(
		strings.NewReader(addresses[0].String()+"\n"+addresses[1].String()+" until=2000-01-01T00:00Z"), 1)
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		listed []peer.AddrInfo
		peer   peer.AddrInfo
		want   bool
	}{
		"former member beside a member":         {peers[:], former, false},
		"dedicated node beside a member":        {peers[:], dedicated, true},
		"former member beside a dedicated node": {[]peer.AddrInfo{former, dedicated}, former, true},
		"former member alone":                   {[]peer.AddrInfo{former}, former, true},
		"not listed":                            {[]peer.AddrInfo{member}, dedicated, false},
	} {
		env.Config.BootstrapAddr = test.listed
		if got := admission(env)(test.peer.ID); got != test.want {
			t.Errorf("%s: admitted = %v, want %v", name, got, test.want)
		}
	}
}
