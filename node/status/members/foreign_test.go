package members_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// A member with a different protocol or network sends no usable heartbeats. Only the incompatibility is reported.
func TestIncompatibleMemberIsNotReportedOffline(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	bootstrap := signing.Address{1}
	foreign := []members.Foreign{
		{Address: n.address(1), Protocol: 3, Text: "1 speaks protocol 3"},
		{Address: n.address(2), OtherNetwork: true, Text: "2 is in the network blue"},
		{Address: bootstrap, Protocol: 1, Text: "a bootstrap node speaks protocol 1"},
	}
	n.foreign = foreign
	now := n.Network(n.now, nil).Problems
	if len(now) != 2 || now[0].Kind != health.Protocol || now[1].Kind != health.Protocol {
		t.Errorf("initial problems = %+v, want two about the protocol", now)
	}
	var network health.Network
	for range 8 {
		n.now = n.now.Add(15 * time.Second)
		own := n.own(0)
		if _, err := n.Heartbeat(n.now, n.keys[0], &own); err != nil {
			t.Fatal(err)
		}
		n.want(n.heartbeat(3, 0, nil), nil)
		network = n.Network(n.now, nil)
	}
	got := map[string]health.Kind{}
	for _, p := range network.Problems {
		got[p.Text] = p.Kind
	}
	if len(network.Problems) != 3 || got[foreign[0].Text] != health.Protocol || got[foreign[1].Text] != health.Settings ||
		got[foreign[2].Text] != health.Protocol {
		t.Errorf("problems = %+v, want one for each incompatible peer and no others", network.Problems)
	}
	for i, want := range [][]uint32{{2}, {3}, nil, {2}} {
		if protocols := network.Members[i].Protocols; !slices.Equal(protocols, want) {
			t.Errorf("member %d speaks %d, want %d", i, protocols, want)
		}
	}

	for i, want := range []uint32{0, 3, 0, 0} {
		if protocol := network.OtherProtocol(n.address(i)); protocol != want {
			t.Errorf("the other protocol of member %d is %d, want %d", i, protocol, want)
		}
	}

	n.foreign = nil // the members were upgraded, and their settings corrected
	n.now = n.now.Add(15 * time.Second)
	n.beat(nil)
	if left := n.Network(n.now, nil).Problems; len(left) > 0 {
		t.Errorf("problems after the upgrade = %+v, want none", left)
	}
}

// Anybody can join an open network with any number of keys.
func TestIncompatiblePeerProblemsAreCapped(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 1, true)
	var foreign []members.Foreign
	for i := range byte(100) {
		foreign = append(foreign, members.Foreign{Address: signing.Address{i}, Protocol: 3, Text: "stranger"})
	}
	n.foreign = foreign
	problems := n.Network(n.now, nil).Problems
	later := func(p health.Problem) bool { return p.Members[0][0] >= 8 }
	if len(problems) != 8 || slices.ContainsFunc(problems, later) {
		t.Errorf("problems: %+v, want those of the first 8 strangers", problems)
	}
}

// A hostile node may list any number of protocols.
func TestHeartbeatProtocolsAreCapped(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	for i, named := range map[int][]uint32{1: nil, 2: {2, 3}, 3: slices.Repeat([]uint32{7}, 1000)} {
		data, err := consensus.NewHeartbeat(signing.NewDomain("test"), n.keys[i], n.now, &wire.Status{Protocols: named})
		if err != nil {
			t.Fatal(err)
		}
		n.want(data, nil)
	}
	network := n.Network(n.now, nil)
	for i, want := range [][]uint32{nil, nil, {2, 3}, slices.Repeat([]uint32{7}, 8)} {
		if got := network.Members[i].Protocols; !slices.Equal(got, want) {
			t.Errorf("member %d speaks %d, want %d", i, got, want)
		}
	}
	h, err := consensus.ReadHeartbeat(signing.NewDomain("test"), n.heartbeat(1, 0, nil))
	if err != nil || !slices.Equal(h.Status.GetProtocols(), []uint32{2}) {
		t.Errorf("this version's heartbeat lists the protocols %d (error: %v), want [2]", h.Status.GetProtocols(), err)
	}
}
