package health_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
)

// A change of the roster excuses a node without peers for one hour.
func TestSidelined(t *testing.T) {
	t.Parallel()
	for _, state := range []members.Roster{{Outvoted: true}, {Left: consensus.Time{Time: now()}}} {
		synctest.Test(t, func(t *testing.T) {
			s := well()
			s.Peers = 0
			s.Network.Roster = state
			board := health.NewBoard(func() health.Snapshot { return s }, now, false)
			for minute := range 62 {
				s.Now = now().Add(time.Duration(minute) * time.Minute)
				board.Look()
				<-time.After(health.Period)
				excused := minute < 60
				if ready := len(board.Ready()) == 0; ready != excused || board.Sidelined() != excused {
					t.Fatalf("%+v, after %d minutes: %+v", state, minute, board.Ready())
				}
				<-time.After(time.Second)
			}
		})
	}
}
