package node

import (
	"bytes"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/forge"
)

func TestBundledMembersAreNamedAfterTheirServices(t *testing.T) {
	t.Parallel()
	compose, err := os.ReadFile("../docker-compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	parse := func(name, composeVariable string) config.Config {
		value := regexp.MustCompile(`\$\{` + composeVariable + `:-(.*?)\}`).FindSubmatch(compose)[1]
		cfg, err := config.Parse(map[string]string{name: string(value)})
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	addressOf := func(service string) signing.Address {
		return parse("GP_PRIVATEKEY", service+"_PRIVATEKEY").PrivateKey.Address()
	}
	rosterWith := func(added signing.Address) *roster.Roster {
		cfg := parse("GP_SIGNERS", "GP_SIGNERS")
		cfg.Signers = append(cfg.Signers, added)
		cfg.PrivateKey, cfg.DataDir = parse("GP_PRIVATEKEY", "NODE1_PRIVATEKEY").PrivateKey, t.TempDir()
		loaded, err := loadEnvironment(t.Context(), cfg, Parts{Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return loaded.policy.Members()
	}

	members := rosterWith(signing.Address{1})
	for _, n := range []string{"1", "2", "3", "4"} {
		if got := members.Names().Label(addressOf("NODE" + n)); got != "node"+n {
			t.Errorf("node%s is shown as %s", n, got)
		}
	}
	if len(members.Names()) != 4 || members.Dated() {
		t.Errorf("got names %v (dated: %t), want a plain list with four names", members.Names(), members.Dated())
	}
	if names := rosterWith(addressOf("BOOTSTRAP")).Names(); len(names) > 0 {
		t.Errorf("a network with account 0 as a member has the names %v, want none", names)
	}
}

func TestLogAddsMemberNamesFromCurrentRoster(t *testing.T) {
	t.Parallel()
	self, other := signing.Address{1}, forge.Keys(t, 1)[0]
	id, err := PeerID(other)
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
