package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/internal/devkeys"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/org"
)

// nodes lists the services that sign prices.
var nodes = []string{"node1", "node2", "node3", "node4"}

var errTooOld = errors.New("this cluster has no generated keys and passwords. If it is older than release 4d813ca, " +
	"check out that release, run 'docker compose build && docker compose up -d', and then upgrade again")

// SetUp creates the files that the services need. Each file is written atomically and a secret is never replaced, so a
// later run completes an interrupted one.
func (v Volumes) SetUp(log io.Writer, now time.Time) error {
	journals, _ := filepath.Glob(v.path("nodes", "*", "*.db")) // only fails for a bad pattern
	if len(journals) > 0 && !exists(v.bootstrapAddr()) && !exists(v.passfile("owner")) {
		return errTooOld
	}
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return err
	}
	members, err := v.members()
	if err != nil {
		return err
	}
	if err := errors.Join(v.createPasswords(), v.writeBootstrapAddr()); err != nil {
		return err
	}
	if len(cfg.Signers) > 0 || cfg.SignersFile != "" {
		return nil
	}
	return v.updateRoster(log, members, cmp.Or(cfg.StatedQuorum(), roster.SafeQuorum(len(members))), now)
}

// CheckMigration rejects the upgrade of a cluster that has never been set up.
func (v Volumes) CheckMigration() error {
	if !exists(v.passfile("owner")) {
		return errTooOld
	}
	return nil
}

func publishedError(variable string) error {
	return fmt.Errorf("%s uses a published key or password: remove it from .env, and run 'docker compose up -d'", variable)
}

// members returns the members that the settings ask for. Only the cluster's own have names.
func (v Volumes) members() (members []org.Member, err error) {
	extra, err := roster.ParseList(input.Trim(os.Getenv("EXTRA_SIGNERS")))
	if err != nil {
		return nil, fmt.Errorf("EXTRA_SIGNERS: %w", err)
	}
	if slices.ContainsFunc(extra, devkeys.Has) {
		return nil, publishedError("EXTRA_SIGNERS")
	}
	add := func(name string, address signing.Address) {
		if !hasKey(members, address) {
			members = append(members, org.Member{Name: name, Address: address})
		}
	}
	for _, service := range nodes {
		key, err := v.keyOf(service)
		if err != nil {
			return nil, err
		}
		add(service, key.Address())
	}
	for _, address := range extra {
		add("", address)
	}
	return members, nil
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
