package node

import (
	"log/slog"
	"os"
	"regexp"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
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
		loaded, err := loadIdentity(t.Context(), cfg, Parts{Log: slog.New(slog.DiscardHandler)})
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
