package members_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/members"
)

func TestAllConnectedRequiresFullMeshOfMembers(t *testing.T) {
	t.Parallel()
	stranger := signing.Address{1}
	for name, c := range map[string]struct {
		open      bool
		peers     int  // the number of other members that this node is connected to
		nonMember bool // this node also has a peer that isn't a member
		edit      func(o *members.Own)
		elapsed   time.Duration
		want      bool
	}{
		"full mesh":                        {peers: 3, want: true},
		"an open network":                  {peers: 3, open: true},
		"this node is missing a peer":      {peers: 2},
		"an extra non-member":              {peers: 3, nonMember: true},
		"a non-member replaces a member":   {peers: 2, nonMember: true},
		"old heartbeats":                   {peers: 3, elapsed: time.Minute},
		"another member is missing a peer": {peers: 3, edit: func(o *members.Own) { o.Connected = o.Connected[1:] }},
		"another roster":                   {peers: 3, edit: func(o *members.Own) { o.Settings["GP_SIGNERS"] = "some" }},
	} {
		n := newNetwork(t, 4, c.open)
		n.beat(func(i int, o *members.Own) {
			if i == 2 && c.edit != nil {
				c.edit(o)
			}
		})
		peers := n.own(0).Connected[:c.peers]
		if c.nonMember {
			peers = append(peers, stranger)
		}
		if got := n.AllConnected(n.now.Add(c.elapsed), peers); got != c.want {
			t.Errorf("%s: AllConnected = %t, want %t", name, got, c.want)
		}
	}
}
