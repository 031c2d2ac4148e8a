package link_test

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/link"
)

func TestPublicAddressesNeedARosterAKeyOrAList(t *testing.T) {
	t.Parallel()
	const bootstrap, listed, stranger peer.ID = "bootstrap", "listed", "stranger"
	for name, test := range map[string]struct {
		cfg  config.Config
		want [3]bool // bootstrap, listed, stranger
	}{
		"the defaults":  {config.Config{}, [3]bool{}},
		"allowed peers": {config.Config{AllowedPeers: []peer.ID{listed}}, [3]bool{true, true, false}},
		"a list":        {config.Config{Signers: []signing.Address{{1}}}, [3]bool{true, true, true}},
		"a roster file": {config.Config{SignersFile: "roster.txt"}, [3]bool{true, true, true}},
		"a network key": {config.Config{NetworkKey: make([]byte, 32)}, [3]bool{true, true, true}},
	} {
		test.cfg.BootstrapAddr = []peer.AddrInfo{{ID: bootstrap}}
		allow := link.AllowPublic(test.cfg)
		for i, id := range []peer.ID{bootstrap, listed, stranger} {
			if got := allow == nil || allow(id); got != test.want[i] {
				t.Errorf("with %s, the %s peer may have a public address: %t, want %t", name, string(id), got, test.want[i])
			}
		}
	}
}
