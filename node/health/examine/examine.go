// Package examine looks at the settings of a node and at all that they name, before it starts and beside it, and says
// what to do if something is wrong. It writes nothing.
package examine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
)

const (
	stepTimeout = 15 * time.Second // of each step; all run at once
	askTimeout  = 3 * time.Second  // of the question to a node that runs here: it answers from memory
)

// examination is what the steps share.
type examination struct {
	cfg      config.Config
	now      func() time.Time
	key      signing.Key
	identity crypto.PrivKey
	keyErr   error          // why there is no key
	running  []health.Check // of the node that runs with these settings; nil: none does
}

// Examine returns a check for each thing that the settings name. All are looked at at once, each for at most 15 s.
// now is the wall clock. No text has a secret.
func Examine(ctx context.Context, cfg config.Config, now func() time.Time) []health.Check {
	e := &examination{cfg: cfg, now: now, key: cfg.PrivateKey}
	if cfg.PrivateKey.IsZero() {
		e.key, e.keyErr = signing.LoadKey(cfg.KeyPath())
	}
	if e.keyErr == nil {
		e.identity, e.keyErr = gossip.IdentityKey(e.key.Secret())
	}
	e.running = e.ask(ctx)
	steps := []func(context.Context) []health.Check{e.settings, e.keys, e.node, e.files, e.network}
	if !cfg.Bootstrap {
		steps = append(steps, e.clock, e.source, e.store)
	}
	results := make([][]health.Check, len(steps))
	var all sync.WaitGroup
	for i, step := range steps {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, stepTimeout)
			defer cancel()
			results[i] = step(ctx)
		})
	}
	all.Wait()
	return slices.Concat(results...)
}

// Invalid returns the check of settings that config.Load refuses. Nothing else can be examined then.
func Invalid(err error) health.Check { return health.New("settings", health.Failing, err.Error()) }

// one returns the check of a step that has one. A nil error says that all is well.
func one(name string, err error, format string, args ...any) []health.Check {
	if err != nil {
		return []health.Check{health.New(name, health.Failing, err.Error())}
	}
	return []health.Check{health.New(name, health.OK, fmt.Sprintf(format, args...))}
}

func warn(name, format string, args ...any) []health.Check {
	return []health.Check{health.New(name, health.Warning, fmt.Sprintf(format, args...))}
}

func (e *examination) settings(context.Context) []health.Check {
	checks := health.FromSettings(node.Policy(e.cfg), e.key.Address(), e.cfg.Bootstrap)
	if e.keyErr != nil { // the check of the key says so
		checks = slices.DeleteFunc(checks, func(c health.Check) bool {
			return c.Name == "membership" || c.Name == "development_key"
		})
	}
	if !e.cfg.Bootstrap && len(e.cfg.BootstrapAddr) == 0 && e.cfg.MinimumSignerCount > 1 {
		checks = append(checks, warn("bootstrap", "GP_BOOTSTRAPADDR is unset: this node finds no others, except those of its "+
			"last run")...)
	}
	return append(one("settings", nil, "all %d settings are valid", len(config.Settings())), checks...)
}

func (e *examination) keys(context.Context) []health.Check {
	path := e.cfg.KeyPath()
	if e.cfg.KeyFile == "" && errors.Is(e.keyErr, fs.ErrNotExist) {
		if len(e.cfg.Signers) > 0 {
			return warn("key", "there is no key yet. The first start makes %s, but its address is not in GP_SIGNERS", path)
		}
		return one("key", nil, "there is no key yet: the first start makes %s", path)
	}
	if e.keyErr != nil {
		return one("key", e.keyErr, "")
	}
	if !e.cfg.PrivateKey.IsZero() {
		path = "GP_PRIVATEKEY"
	}
	id, err := peer.IDFromPrivateKey(e.identity)
	return one("key", err, "the key in %s has the address %s and the peer ID %s", path, e.key.Address(), id)
}

// ask returns the checks of the node that runs with these settings, if one does. Another node or program at its
// address is reported by the check of the ports.
func (e *examination) ask(ctx context.Context) []health.Check {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	client := api.NewClient(e.cfg.APIAddr)
	var answer struct{ Checks []health.Check }
	if client.Get(ctx, "/v1/checks", nil, &answer) != nil {
		return nil
	}
	var network members.Network
	err := client.Get(ctx, "/v1/network", nil, &network)
	own := err == nil && network.Self == e.key.Address()
	if e.cfg.Bootstrap { // it has no members and does not say who it is, but a gossip node is another one
		own = errors.Is(err, api.ErrNotFound)
	}
	if !own {
		return nil
	}
	return answer.Checks
}

func (e *examination) node(context.Context) []health.Check {
	if e.running == nil {
		return one("node", nil, "no node runs with these settings")
	}
	var failing []string
	for i := range e.running {
		if c := &e.running[i]; c.State == health.Failing {
			failing = append(failing, c.Name+": "+c.Detail)
		}
	}
	if len(failing) > 0 {
		return one("node", fmt.Errorf("the node that runs here is not ready: %s", strings.Join(failing, "; ")), "")
	}
	return one("node", nil, "a node runs with these settings, and is ready")
}

// writable returns the nearest folder that exists, and an error if this process can't write there. It makes nothing.
func writable(folder string) (found string, err error) {
	for {
		err := health.CheckWritable(folder)
		above := filepath.Dir(folder)
		if !errors.Is(err, fs.ErrNotExist) || above == folder {
			return folder, err
		}
		folder = above
	}
}

func (e *examination) files(ctx context.Context) []health.Check {
	folder, err := writable(e.cfg.DataDir)
	machine := health.Machine{FreeErr: err}
	if err == nil {
		machine.Free, machine.FreeErr = health.FreeSpace(folder)
	}
	checks := append(one("data_folder", err, "the node may write to %s", folder),
		health.Judge("disk", health.Snapshot{Machine: machine}))
	if e.cfg.Bootstrap {
		return checks
	}
	err = store.CheckJournal(ctx, e.cfg.JournalPath())
	return append(checks, fileCheck("journal", err, "the journal can be used")...)
}

// fileCheck returns the check of a file that a later version, or another program, may have written.
func fileCheck(name string, err error, format string, args ...any) []health.Check {
	checks := one(name, err, format, args...)
	if err != nil {
		checks[0].Meaning = "A node does not start with a file that it can't use."
		checks[0].Remedy = "Install the version of gossip-price that wrote the file. " +
			"Move the file of another program away."
	}
	return checks
}
