package gossip

import (
	"strconv"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A flood of identities, which an open network lets in, neither grows the memory nor displaces what is known.
func TestForeignPeersAreBounded(t *testing.T) {
	t.Parallel()
	f := newForeignPeers()
	now := time.Now()
	for i := range 2 * maxForeign {
		f.remember(&ForeignError{Peer: peer.ID(strconv.Itoa(i)), Network: "test", Version: 3, own: "test"}, now)
		now = now.Add(time.Millisecond)
	}
	list := f.list()
	if len(list) != maxForeign || list[0].Peer != "0" {
		t.Errorf("%d foreign peers, want %d with the first one first", len(list), maxForeign)
	}
	f.forgetAbsent(now.Add(foreignTTL))
	if left := len(f.list()); left > 0 || len(f.peers) > 0 {
		t.Errorf("%d foreign peers that stayed away are still known", left)
	}
}
