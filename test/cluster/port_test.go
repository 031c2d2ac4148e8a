//go:build slow

package cluster_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// A port is reserved for a process that hasn't started yet, so neither another call nor an outgoing connection may
// get it.
func TestFreePortIsUniqueAndNotEphemeral(t *testing.T) {
	t.Parallel()
	const firstEphemeral = 32768
	reserved := map[int]bool{}
	for range 100 {
		port := cluster.FreePort(t)
		if reserved[port] || port >= firstEphemeral {
			t.Fatalf("got port %d (returned before: %t), want a new one below %d", port, reserved[port], firstEphemeral)
		}
		reserved[port] = true
	}
}
