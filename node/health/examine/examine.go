// Package examine checks the settings of a node and everything that they name, and says what to do if
// something is wrong. It works before the node starts and while it runs. It writes nothing.
package examine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/signing"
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

// examination is what the steps share. They run concurrently, and only read it.
type examination struct {
	cfg      config.Config
	now      func() time.Time
	key      signing.Key
	identity crypto.PrivKey
	keyErr   error          // why there is no key
	running  []health.Check // of the node that runs with these settings; nil: none does
}

// A step examines one subject.
type step func(context.Context) []health.Check

// Examine returns a check for each thing that the settings name. The checks run concurrently, each for at
// most 15 s. now is the wall clock. No text has a secret.
func Examine(ctx context.Context, cfg config.Config, now func() time.Time) []health.Check {
	key, identity, keyErr := loadKey(cfg)
	e := &examination{
		cfg:      cfg,
		now:      now,
		key:      key,
		identity: identity,
		keyErr:   keyErr,
		running:  askRunningNode(ctx, cfg, key.Address()),
	}
	steps := []step{
		e.checkSettings, e.checkKey, e.checkSecretFiles, e.checkRunningNode, e.checkFiles, e.checkNetwork,
	}
	if !cfg.Bootstrap {
		steps = append(steps, e.checkClock, e.checkSources, e.checkStore)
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
	checks := slices.Concat(results...)
	return append(checks, e.untried(checks)...)
}

// untried returns a check for each subject that no step could examine, so that none is left out in silence.
func (e *examination) untried(checks []health.Check) (missing []health.Check) {
	const (
		noKey   = "there is no key"
		running = "it would disturb the node that runs here; 'gossip-price status' shows its peers"
	)
	add := func(name, reason string) {
		if !slices.ContainsFunc(checks, func(c health.Check) bool { return c.Name == name }) {
			missing = append(missing, notTried(name, reason)...)
		}
	}
	add("development_key", noKey)
	add("announced", running)
	if e.cfg.Bootstrap {
		return missing
	}
	add("membership", noKey)
	if len(e.cfg.BootstrapAddr) > 0 {
		add("bootstrap", running)
	}
	if _, embedded := config.EmbeddedStore(e.cfg.StoreURL()); !embedded {
		add("database_role", "the role's rights could not be read")
	}
	return missing
}

// Invalid returns the check of settings that config.Load refuses. Nothing else can be examined then.
func Invalid(err error) health.Check { return health.New("settings", health.Failing, err.Error()) }

// loadKey returns the node's key, and the same key for libp2p. Unlike a starting node it never makes one.
func loadKey(cfg config.Config) (key signing.Key, identity crypto.PrivKey, err error) {
	key = cfg.PrivateKey
	if key.IsZero() {
		key, err = signing.LoadKey(cfg.KeyPath())
		if err != nil {
			return key, nil, err
		}
	}
	identity, err = gossip.IdentityKey(key.Secret())
	return key, identity, err
}

// askRunningNode returns the checks of the node that runs with these settings, or nil. If another node or
// program has its address, the check of the ports reports that.
func askRunningNode(ctx context.Context, cfg config.Config, self signing.Address) []health.Check {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	client := api.NewClient(cfg.APIAddr)
	var answer struct{ Checks []health.Check }
	if err := client.Get(ctx, "/v1/checks", nil, &answer); err != nil {
		return nil
	}
	var network members.Network
	err := client.Get(ctx, "/v1/network", nil, &network)
	own := err == nil && network.Self == self
	if cfg.Bootstrap {
		// A bootstrap node does not say who it is. It differs from a gossip node in having no members.
		own = errors.Is(err, api.ErrNotFound)
	}
	if !own {
		return nil
	}
	return answer.Checks
}

func (e *examination) checkSettings(context.Context) []health.Check {
	policy := node.Policy(e.cfg)
	checks := health.FromSettingsAt(e.now(), policy, e.key.Address(), e.cfg.Bootstrap)
	if e.keyErr != nil { // e.untried reports these two
		checks = slices.DeleteFunc(checks, func(c health.Check) bool {
			return c.Name == "membership" || c.Name == "development_key"
		})
	}
	if !e.cfg.Bootstrap && len(e.cfg.BootstrapAddr) == 0 && policy.At(e.now()).Quorum > 1 {
		const alone = "GP_BOOTSTRAPADDR is unset: this node finds no others, except those of its last run"
		checks = append(checks, warned("bootstrap", alone)...)
	}
	return append(checkIgnored(e.cfg.Warnings()), checks...)
}

// checkIgnored returns the check "settings" for valid settings. It warns if some of them are ignored.
func checkIgnored(warnings []string) []health.Check {
	if len(warnings) == 0 {
		return passed("settings", "all %d settings are valid", len(config.Settings()))
	}
	check := health.New("settings", health.Warning, health.Named(warnings, "; "))
	check.Meaning = "The node starts, but ignores these values."
	return []health.Check{check}
}

func (e *examination) checkKey(context.Context) []health.Check {
	path := e.cfg.KeyPath()
	if e.cfg.KeyFile == "" && errors.Is(e.keyErr, fs.ErrNotExist) {
		if len(e.cfg.Signers) > 0 {
			return warned("key",
				"there is no key yet. The first start makes %s, but its address is not in GP_SIGNERS", path)
		}
		return passed("key", "there is no key yet: the first start makes %s", path)
	}
	if e.keyErr != nil {
		return failed("key", e.keyErr)
	}
	if !e.cfg.PrivateKey.IsZero() {
		path = "GP_PRIVATEKEY"
	}
	id, err := peer.IDFromPrivateKey(e.identity)
	if err != nil {
		return failed("key", err)
	}
	return passed("key", "the key in %s has the address %s and the peer ID %s", path, e.key.Address(), id)
}

func (e *examination) checkRunningNode(context.Context) []health.Check {
	if e.running == nil {
		return passed("node", "no node runs with these settings")
	}
	var failing []string
	for i := range e.running {
		if c := &e.running[i]; c.State == health.Failing {
			failing = append(failing, c.Name+": "+c.Detail)
		}
	}
	if len(failing) > 0 {
		return failed("node", fmt.Errorf("the node that runs here is not ready: %s", strings.Join(failing, "; ")))
	}
	return passed("node", "a node runs with these settings, and is ready")
}

// NotTried begins the detail of a check that could not be made. Its state is health.OK, because the obstacle
// has a check of its own.
const NotTried = "not tried: "

func notTried(name, reason string) []health.Check { return passed(name, NotTried+"%s", reason) }

// passed, warned and failed return one check as a list, because that is what a step returns.
func passed(name, format string, args ...any) []health.Check {
	return []health.Check{health.New(name, health.OK, fmt.Sprintf(format, args...))}
}

func warned(name, format string, args ...any) []health.Check {
	return []health.Check{health.New(name, health.Warning, fmt.Sprintf(format, args...))}
}

func failed(name string, err error) []health.Check {
	return []health.Check{health.New(name, health.Failing, err.Error())}
}

// checkSecretFiles warns of a secret that every user may read. A node starts with it, because Docker and
// Kubernetes use that mode by default, and a container has no other users.
func (e *examination) checkSecretFiles(context.Context) []health.Check {
	const othersRead = 0o004
	var files, exposed []string
	for _, setting := range e.cfg.Values() {
		info, err := os.Stat(setting.File)
		if err != nil { // the setting is not from a file
			continue
		}
		files = append(files, setting.File)
		if info.Mode()&othersRead != 0 && runtime.GOOS != "windows" {
			exposed = append(exposed, setting.File)
		}
	}
	switch {
	case len(exposed) > 0:
		return warned("secret_files", "every user may read %s", health.Named(exposed, ", "))
	case len(files) > 0:
		return passed("secret_files", "other users can't read %s", health.Named(files, ", "))
	default:
		return nil
	}
}
