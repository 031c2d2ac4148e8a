package gossip

import (
	"testing"
	"time"
)

// A peer outside the mesh learns of a lost message only through gossipsub's heartbeat, so the heartbeat may be
// slow only if all nodes fit in one mesh.
func TestHeartbeatIsSlowOnlyInOneMesh(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[int]time.Duration{0: time.Second, 6: 3 * time.Second, 7: time.Second} {
		if got := meshParams(nodes).HeartbeatInterval; got != want {
			t.Errorf("%d nodes: heartbeat interval = %v, want %v", nodes, got, want)
		}
	}
}

func TestMeshSizeDependsOnNetworkSize(t *testing.T) {
	t.Parallel()
	type mesh struct{ wanted, outbound, prunedAt int }
	for nodes, want := range map[int]mesh{
		0:  {6, 2, 12}, // open to strangers
		4:  {6, 2, 64},
		12: {6, 2, 64},
		13: {3, 0, 64},
		31: {3, 0, 64},
	} {
		params := meshParams(nodes)
		if got := (mesh{params.D, params.Dout, params.Dhi}); got != want {
			t.Errorf("%d nodes: mesh = %+v, want %+v", nodes, got, want)
		}
	}
}
