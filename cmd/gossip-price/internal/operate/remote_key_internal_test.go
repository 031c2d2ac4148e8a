package operate

import (
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/kmstest"
)

//nolint:paralleltest // sets environment variables
func TestKeyThatIsTooSlowForANodeIsRejected(t *testing.T) {
	remote := kmstest.AWS(t)
	remote.Setenv(t)
	remote.SetDelay(2100 * time.Millisecond)
	_, err := obtainKey(t.Context(), new(""), &remote.Location, new(""))
	if err == nil || !strings.Contains(err.Error(), "waits only 2s") {
		t.Errorf("got %v, want an error that names the node's timeout", err)
	}
}
