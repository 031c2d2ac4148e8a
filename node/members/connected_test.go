package members_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/members"
)

func TestAllConnected(t *testing.T) {
	t.Parallel()
	stranger := signing.Address{1}
	for name, c := range map[string]struct {
		open    bool
		peers   int  // of the other members
		guest   bool // a further peer
		says    func(o *members.Own)
		elapsed time.Duration
		want    bool
	}{
		"all well":                 {peers: 3, want: true},
		"an open network":          {peers: 3, open: true},
		"this node lacks one":      {peers: 2},
		"a guest":                  {peers: 3, guest: true},
		"a guest for a member":     {peers: 2, guest: true},
		"old heartbeats":           {peers: 3, elapsed: time.Minute},
		"another member lacks one": {peers: 3, says: func(o *members.Own) { o.Connected = o.Connected[1:] }},
		"another roster":           {peers: 3, says: func(o *members.Own) { o.Settings["GP_SIGNERS"] = "some" }},
	} {
		n := newNetwork(t, 4, c.open)
		n.beat(func(i int, o *members.Own) {
			if i == 2 && c.says != nil {
				c.says(o)
			}
		})
		peers := n.own(0).Connected[:c.peers]
		if c.guest {
			peers = append(peers, stranger)
		}
		if got := n.AllConnected(n.now.Add(c.elapsed), peers); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
