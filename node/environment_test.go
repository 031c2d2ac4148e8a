package node_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/message"
)

func TestPolicyReadsRosterFileThatParseOnlyNames(t *testing.T) {
	t.Parallel()
	member, outsider := signing.Address{1}, signing.Address{2}
	path := filepath.Join(t.TempDir(), "roster.txt")
	cfg, err := config.Parse(map[string]string{"GP_SIGNERS": path})
	if err != nil {
		t.Fatal(err)
	}
	if policy := node.Policy(cfg); policy.Member(outsider) {
		t.Error("with a missing roster file, any key is a member, want none")
	}
	if err := os.WriteFile(path, []byte("quorum=1\n"+member.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	policy := node.Policy(cfg)
	if term := policy.At(time.Now()); !term.Has(member) || term.Has(outsider) || term.Quorum != 1 {
		t.Errorf("got %+v, want the file's one member and its quorum of 1", term)
	}
	policy.Roster = []signing.Address{outsider}
	if term := policy.At(time.Now()); term.Has(member) || !term.Has(outsider) || term.Quorum != 3 {
		t.Errorf("got %+v, want the list that the program has set, and the default quorum", term)
	}
}

func TestNodeRejectsAConfigThatItCannotFollow(t *testing.T) {
	t.Parallel()
	for fix, spoil := range map[string]func(*config.Config){
		"MinimumSignerCount": func(c *config.Config) { c.Signers, c.MinimumSignerCount = []signing.Address{{1}}, 0 },
		"PriceRule":          func(c *config.Config) { c.PriceRule = "mean" },
		"ReadFeeds":          func(c *config.Config) { c.FeedsFile = "feeds.yaml" },
	} {
		cfg, err := config.Parse(map[string]string{"GP_CONNECTIONADDR": "/ip4/127.0.0.1/tcp/0", "GP_DATADIR": t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		spoil(&cfg)
		ctx, cancel := context.WithCancel(t.Context())
		n, err := node.New(ctx, cfg, node.Parts{Log: slog.New(slog.DiscardHandler), Now: time.Now, Source: fundSource{}})
		cancel()
		if err == nil {
			_ = n.Run(ctx) // closes the node
		}
		if !errors.Is(err, config.ErrInvalid) || !message.Mentions(err.Error(), fix) {
			t.Errorf("New = %v, want ErrInvalid, mentioning %s", err, fix)
		}
	}
}
