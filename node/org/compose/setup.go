package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/internal/devkeys"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// nodes lists the services that sign prices.
var nodes = []string{"node1", "node2", "node3", "node4"}

// SetUp creates the files that the services need. Each file is written atomically and a secret is never replaced, so a
// later run completes an interrupted one.
func (v Volumes) SetUp(ctx context.Context, log io.Writer, now time.Time) error {
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return err
	}
	if err := rejectPublished(&cfg); err != nil {
		return err
	}
	wanted, err := v.wantedTerm(&cfg)
	if err != nil {
		return err
	}
	if err := errors.Join(v.createPasswords(), v.writeBootstrapAddr()); err != nil {
		return err
	}
	if hasOwnRoster(&cfg) {
		return nil
	}
	if exists(v.roster()) {
		return v.updateRoster(log, wanted, now)
	}
	if err := v.createRoster(ctx, log, cfg.Network, wanted); !errors.Is(err, global.ErrInUse) {
		return err
	}
	return nil // HandOver creates it
}

// HandOver creates the roster that SetUp couldn't. Compose 1.29 runs setUp while the old nodes are still signing, and
// replaces them only afterward. The new nodes wait for the roster, so they leave their journals unlocked.
func (v Volumes) HandOver(ctx context.Context, log io.Writer) error {
	cfg, err := config.LoadWithoutRoster()
	if err != nil || hasOwnRoster(&cfg) || exists(v.roster()) {
		return err
	}
	wanted, err := v.wantedTerm(&cfg)
	if err != nil {
		return err
	}
	return retry(ctx, log, global.ErrInUse, func() error { return v.createRoster(ctx, log, cfg.Network, wanted) })
}

func hasOwnRoster(cfg *config.Config) bool { return len(cfg.Signers) > 0 || cfg.SignersFile != "" }

// rejectPublished rejects settings that would make the nodes trust a key that anyone can use.
func rejectPublished(cfg *config.Config) error {
	for _, signer := range cfg.Signers {
		if devkeys.Has(signer) {
			return fmt.Errorf("%w. List the addresses of nodes that you added in EXTRA_SIGNERS",
				publishedError("GP_SIGNERS"))
		}
	}
	for _, peer := range cfg.BootstrapAddr {
		if address, _ := nodekey.PeerAddress(peer.ID); devkeys.Has(address) {
			return publishedError("GP_BOOTSTRAPADDR")
		}
	}
	return nil
}

func publishedError(variable string) error {
	return fmt.Errorf("%s uses a published key or password: remove it from .env, and run 'docker compose up -d'", variable)
}

// wantedTerm returns the members and the quorum that the settings ask for.
func (v Volumes) wantedTerm(cfg *config.Config) (term, error) {
	wanted := term{members: map[signing.Address]string{}}
	extra, err := roster.ParseList(input.Trim(os.Getenv("EXTRA_SIGNERS")))
	if err != nil {
		return term{}, fmt.Errorf("EXTRA_SIGNERS: %w", err)
	}
	for _, address := range extra {
		if devkeys.Has(address) {
			return term{}, publishedError("EXTRA_SIGNERS")
		}
		wanted.members[address] = ""
	}
	for _, service := range nodes {
		key, err := v.keyOf(service)
		if err != nil {
			return term{}, err
		}
		wanted.members[key.Address()] = service
	}
	wanted.quorum = cmp.Or(cfg.StatedQuorum(), roster.SafeQuorum(len(wanted.members)))
	return wanted, nil
}

// keyOf returns the key that the user gave a service, or else the one in its data directory, which it creates if needed.
func (v Volumes) keyOf(service string) (signing.Key, error) {
	variable := strings.ToUpper(service) + "_PRIVATEKEY"
	if input.Trim(os.Getenv(variable)) == "" {
		key, _, err := signing.LoadOrCreateKey(v.key(service))
		return key, err
	}
	own, err := config.Parse(map[string]string{"GP_PRIVATEKEY": os.Getenv(variable)})
	if err != nil {
		return signing.Key{}, fmt.Errorf("%s: %w", variable, err)
	}
	if devkeys.Has(own.PrivateKey.Address()) {
		return signing.Key{}, publishedError(variable)
	}
	return own.PrivateKey, nil
}

func (v Volumes) writeBootstrapAddr() error {
	key, err := v.keyOf("bootstrap")
	if err != nil {
		return err
	}
	id, err := nodekey.PeerID(key)
	if err != nil {
		return err
	}
	return write(v.bootstrapAddr(), "/dns/bootstrap/tcp/8000/p2p/"+id.String()+"\n")
}
