package gossip

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
)

// Messages are dropped unread while their peer is still connected: beyond its budget, and after its ban.
func TestAdmitRPC(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one := func() Limit { return Limit{Messages: 1, Bytes: 100, Every: time.Second} }
		topics := []TopicConfig{{Limit: one}}
		n := &Network{host: &Host{bans: newBans()}, limiter: newLimiter(topics), stats: newStats(topics)}
		rpc := &pubsub.RPC{RPC: pb.RPC{Publish: []*pb.Message{{}}}}
		for range burstPeriods {
			if err := n.admitRPC("eager", rpc); err != nil {
				t.Fatalf("within the budget: %v", err)
			}
		}
		if err := n.admitRPC("eager", rpc); !errors.Is(err, errLimited) {
			t.Errorf("beyond the budget: %v", err)
		}
		n.host.bans.add("banned", time.Now())
		if err := n.admitRPC("banned", rpc); !errors.Is(err, errBanned) {
			t.Errorf("after a ban: %v", err)
		}
		if c := n.Counts(); c.Limited != 1 || c.Refused != 1 {
			t.Errorf("%d limited and %d refused, want one each", c.Limited, c.Refused)
		}
	})
}
