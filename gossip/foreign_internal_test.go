package gossip

import (
	"strconv"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// An open network accepts any number of identities. A flood of them must neither grow memory nor evict earlier
// entries.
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
		t.Errorf("got %d foreign peers, want %d, starting with the earliest", len(list), maxForeign)
	}
	f.forgetAbsent(now.Add(foreignTTL))
	if left := len(f.list()); left > 0 || len(f.peers) > 0 {
		t.Errorf("foreign peers after the TTL = %d listed and %d stored, want 0", left, len(f.peers))
	}
}
