package node

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/forge"
)

func TestLogAddsMemberNamesFromCurrentRoster(t *testing.T) {
	t.Parallel()
	self, other := signing.Address{1}, forge.Keys(t, 1)[0]
	id, err := nodekey.PeerID(other)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	var current *roster.Roster
	handler := namingHandler{slog.NewTextHandler(&out, nil), self, func() *roster.Roster { return current }}
	log := slog.New(handler).With("node", self.Short())
	peer := " peer=" + id.String()
	for want, names := range map[string]map[signing.Address]string{
		peer + " n=1":                                      nil,
		" node_name=old" + peer + " n=1":                   {self: "old"},
		" node_name=alpha" + peer + " peer_name=bravo n=1": {self: "alpha", other.Address(): "bravo"},
	} {
		current = roster.Plain(nil, 1).WithNames(names)
		out.Reset()
		log.Info("test", "peer", id, "n", 1)
		if want = "node=0x01000000" + want + "\n"; !strings.HasSuffix(out.String(), want) {
			t.Errorf("logged %q, want suffix %q", out.String(), want)
		}
	}
}
