package gossip

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
)

// Messages from a peer that is over its budget or banned are dropped unread, even while it is still connected.
func TestAdmitRPCDropsLimitedAndBannedPeers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one := func() Limit { return Limit{Messages: 1, Bytes: 100, Every: time.Second} }
		topics := []TopicConfig{{Limit: one}}
		n := &Network{host: &Host{bans: newBans()}, limiter: newLimiter(topics), stats: newStats(topics)}
		rpc := &pubsub.RPC{RPC: pb.RPC{Publish: []*pb.Message{{}}}}
		for range burstPeriods {
			if err := n.admitRPC("eager", rpc); err != nil {
				t.Fatalf("within the budget: error = %v, want none", err)
			}
		}
		if err := n.admitRPC("eager", rpc); !errors.Is(err, errLimited) {
			t.Errorf("over the budget: error = %v, want errLimited", err)
		}
		n.host.bans.add("banned", time.Now())
		if err := n.admitRPC("banned", rpc); !errors.Is(err, errBanned) {
			t.Errorf("after a ban: error = %v, want errBanned", err)
		}
		if c := n.Counts(); c.Limited != 1 || c.Refused != 1 {
			t.Errorf("%d limited and %d refused, want one each", c.Limited, c.Refused)
		}
	})
}
