package cluster_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// Neither another call nor a connection may get the port of a process that has not started yet.
func TestFreePort(t *testing.T) {
	t.Parallel()
	const firstEphemeral = 32768
	given := map[int]bool{}
	for range 100 {
		port := cluster.FreePort(t)
		if given[port] || port >= firstEphemeral {
			t.Fatalf("port %d may be in use", port)
		}
		given[port] = true
	}
}
