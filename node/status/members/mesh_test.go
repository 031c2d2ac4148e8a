package members_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/test/forge"
)

func TestAllConnectedRequiresFullMeshOfMembers(t *testing.T) {
	t.Parallel()
	stranger := signing.Address{1}
	for name, c := range map[string]struct {
		open      bool
		peers     int  // the number of other members that this node is connected to
		nonMember bool // this node also has a peer that isn't a member
		edit      func(o *membership.Own)
		elapsed   time.Duration
		want      bool
	}{
		"full mesh":                        {peers: 3, want: true},
		"an open network":                  {peers: 3, open: true},
		"this node is missing a peer":      {peers: 2},
		"an extra non-member":              {peers: 3, nonMember: true},
		"a non-member replaces a member":   {peers: 2, nonMember: true},
		"old heartbeats":                   {peers: 3, elapsed: time.Minute},
		"another member is missing a peer": {peers: 3, edit: func(o *membership.Own) { o.Connected = o.Connected[1:] }},
		"another roster":                   {peers: 3, edit: func(o *membership.Own) { o.Settings["GP_SIGNERS"] = "some" }},
	} {
		n := newNetwork(t, 4, c.open)
		n.beat(func(i int, o *membership.Own) {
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

func TestHearsAllRequiresRecentHeartbeatsOfExactlyTheMembers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		open, unheard, nonMember bool
		peers                    int
		elapsed, silence         time.Duration
		want                     bool
	}{
		"all members":                    {peers: 3, elapsed: 16 * time.Second, want: true},
		"overdue heartbeats":             {peers: 3, elapsed: 17 * time.Second},
		"only forwarded heartbeats":      {peers: 3, silence: 17 * time.Second},
		"no heartbeats":                  {peers: 3, unheard: true},
		"an open network":                {peers: 3, open: true},
		"a missing peer":                 {peers: 2},
		"an extra non-member":            {peers: 3, nonMember: true},
		"a non-member replaces a member": {peers: 2, nonMember: true},
	} {
		n := newNetwork(t, 4, c.open)
		if !c.unheard {
			n.beat(nil)
		}
		peers := n.own(0).Connected[:c.peers]
		if c.nonMember {
			peers = append(peers, signing.Address{1})
		}
		if got := n.HearsAll(n.now.Add(c.elapsed), peers, c.silence); got != c.want {
			t.Errorf("%s: HearsAll = %t, want %t", name, got, c.want)
		}
	}
}

func TestOneMemberThatNeedsCopiesIsEnough(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	want := func(when string, wantOwn, wantAll bool) {
		t.Helper()
		if own, all := n.SaidHearsAll(); own != wantOwn || all != wantAll {
			t.Errorf("%s: SaidHearsAll = %t, %t; want %t, %t", when, own, all, wantOwn, wantAll)
		}
	}
	want("at startup", false, false)
	for _, when := range []string{"first", "second"} {
		n.beat(nil) // this node's heartbeat comes first, and the others have heard nobody
		want("after the "+when+" heartbeats", when == "second", false)
		n.now = n.now.Add(time.Second)
	}
	forger := forge.New(t, n.policy.Network)
	for i, key := range n.keys[1:] {
		n.want(forger.Heartbeat(key, n.now, &wire.Status{HearsAll: true}), nil)
		want(fmt.Sprint(i+1, " others hear all"), true, i == 2)
	}
}
