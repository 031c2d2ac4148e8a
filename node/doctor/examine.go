// Package doctor tests a node's settings and the resources they refer to: key, ports, peers, sources and database.
// It may use every part of a node, and the API of a running one, but it never writes anything.
//
// It works whether or not the node is running.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package doctor

import (
	"cmp"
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
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/status/members"
)

const (
	stepTimeout  = 15 * time.Second // per step; steps run concurrently
	queryTimeout = 3 * time.Second  // for querying a running node, which responds from memory
)

// examination is the state shared by the steps. They run concurrently and must not modify it.
type examination struct {
	cfg      config.Config
	now      func() time.Time
	key      signing.Key
	identity crypto.PrivKey
	keyErr   error          // why the key could not be loaded
	running  []health.Check // the checks of the node running with these settings; nil if there is none
}

// A step checks one subject.
type step func(context.Context) []health.Check

// Examine checks the settings and the resources they refer to. The checks run concurrently, with a 15 s
// timeout each. now is the wall clock. The results never contain secrets.
func Examine(ctx context.Context, cfg config.Config, now func() time.Time) []health.Check {
	key, identity, keyErr := loadKey(ctx, cfg)
	e := &examination{
		cfg:      cfg,
		now:      now,
		key:      key,
		identity: identity,
		keyErr:   keyErr,
		running:  queryRunningNode(ctx, cfg, key.Address()),
	}
	steps := []step{e.checkSettings, e.checkKey, e.checkSecretFiles, e.checkFiles, e.checkNetwork}
	const nodePosition = 3 // the node check follows the settings and secrets, but needs all other results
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
	results = slices.Insert(results, nodePosition, e.checkRunningNode(slices.Concat(results...)))
	checks := slices.Concat(results...)
	return append(checks, e.untried(checks)...)
}

// untried returns a "not tried" result for each check that no step could run, so that no check is silently
// omitted.
func (e *examination) untried(checks []health.Check) (missing []health.Check) {
	const (
		noKey   = "no key is available"
		running = "the node is running; use 'gossip-price status' to see its peers"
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
		add("database_role", "can't read the database user's privileges")
		add("database_access", "can't read the privileges of other database roles")
	}
	return missing
}

// Invalid returns the failing settings check for an error from config.Load. No other check can run then.
func Invalid(err error) health.Check { return health.New("settings", health.Failing, err.Error()) }

// loadKey returns the node's key in signing and libp2p form. Unlike a starting node, it never generates one.
func loadKey(ctx context.Context, cfg config.Config) (key signing.Key, identity crypto.PrivKey, err error) {
	if key = cfg.PrivateKey; cfg.RemoteKey != "" {
		key, err = nodekey.Examine(ctx, cfg.RemoteKey, cfg.FetchPriceInterval)
	} else if key.IsZero() {
		key, err = signing.OpenKey(ctx, cfg.KeyPath(), cfg.KeyPasswordFile)
	}
	if err != nil {
		return key, nil, err
	}
	identity, err = nodekey.Identity(key, signing.Key{})
	return key, identity, err
}

// queryRunningNode returns the checks of the node running with these settings, or nil if there is none. If
// another node or program is using the API address, the ports check reports it.
func queryRunningNode(ctx context.Context, cfg config.Config, self signing.Address) []health.Check {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	client := api.NewClient(cfg.APIAddr)
	var response struct{ Checks []health.Check }
	if err := client.Get(ctx, "/v1/checks", nil, &response); err != nil {
		return nil
	}
	var network members.Network
	err := client.Get(ctx, "/v1/network", nil, &network)
	// While the signer is down, its address is unknown, but the node's signer check names its location.
	namesKey := func(c health.Check) bool { return c.Name == health.SignerCheck && c.Subject == cfg.RemoteKey }
	signerDown := cfg.RemoteKey != "" && self == signing.Address{}
	own := err == nil && network.Self == self || signerDown && slices.ContainsFunc(response.Checks, namesKey)
	if cfg.Bootstrap {
		// A bootstrap node doesn't expose its address, but it can be recognized by its missing /v1/network.
		own = errors.Is(err, api.ErrNotFound)
	}
	if !own {
		return nil
	}
	return response.Checks
}

// nodeReports reports whether the running node has a check in the given state.
func (e *examination) nodeReports(name string, state health.State) bool {
	return slices.ContainsFunc(e.running, func(c health.Check) bool { return c.Name == name && c.State == state })
}

func (e *examination) checkSettings(context.Context) []health.Check {
	policy := node.Policy(e.cfg)
	checks := health.FromSettingsAt(e.now(), policy, e.key.Address(), e.cfg.Bootstrap)
	if e.keyErr != nil { // e.untried reports these two
		checks = slices.DeleteFunc(checks, func(c health.Check) bool {
			return c.Name == health.MembershipCheck || c.Name == health.DevelopmentKeyCheck
		})
	}
	// Under Compose, the running node has an address that doctor's environment doesn't.
	hasPeers := e.nodeReports(health.PeersCheck, health.OK)
	if !hasPeers && !e.cfg.Bootstrap && len(e.cfg.BootstrapAddr) == 0 && policy.At(e.now()).Quorum > 1 {
		checks = append(checks, withAdvice(warned("bootstrap", "GP_BOOTSTRAPADDR is unset"),
			"This node can dial only the peers it remembers from its last run.",
			"Set GP_BOOTSTRAPADDR to the address of a bootstrap node.")...)
	}
	return append(checkIgnored(e.cfg.Warnings()), checks...)
}

// checkIgnored returns the settings check for a configuration that loaded. It warns about useless values.
func checkIgnored(warnings []string) []health.Check {
	if len(warnings) == 0 {
		return passed("settings", "all %d settings are valid", len(config.Settings()))
	}
	return withAdvice(warned("settings", "%s", health.Named(warnings, "; ")),
		"The node will start, but these values have no effect, don't work or are unsafe.", "")
}

func (e *examination) checkKey(context.Context) []health.Check {
	if e.cfg.RemoteKey != "" && e.keyErr != nil {
		return withAdvice(failed("key", e.keyErr),
			"The node won't start until it can sign with its key.",
			"Check GP_REMOTEKEY and the KMS or HSM. Run doctor with the same credentials as the node.")
	}
	path := cmp.Or(e.cfg.RemoteKey, e.cfg.KeyPath())
	if e.cfg.KeyFile == "" && e.cfg.KeyPasswordFile == "" && errors.Is(e.keyErr, fs.ErrNotExist) {
		if nodekey.IsLost(e.cfg) {
			return withAdvice(failed("key", fmt.Errorf("%s has data from an earlier run, but no key", e.cfg.DataDir)),
				"", "Set GP_PRIVATEKEY, GP_KEYFILE or GP_REMOTEKEY as before, or use a new GP_DATADIR.")
		}
		if len(e.cfg.Signers) > 0 {
			const notMember = "no key yet: the node will generate %s, but the new address is not in GP_SIGNERS"
			return withAdvice(warned("key", notMember, path),
				"The node won't be a member, so its signatures won't count.",
				"Set GP_KEYFILE to a member's key. For a new member, run 'gossip-price keygen' and add the "+
					"address to GP_SIGNERS on every node.")
		}
		return passed("key", "no key yet: the node will generate %s when it first starts", path)
	}
	if errors.Is(e.keyErr, signing.ErrExposed) {
		return withAdvice(failed("key", e.keyErr),
			"The node won't start with a key file that other users can access.",
			"Fix the file's owner and mode. Replace the key if it may have leaked.")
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
	return passed("key", "address %s, peer ID %s, from %s", e.key.Address(), id, path)
}

// checkRunningNode reports the running node's failing checks. If there are none, it reports the node's warnings,
// except those that doctor has already found by itself.
func (e *examination) checkRunningNode(found []health.Check) []health.Check {
	var failing, warnings []string
	for _, c := range slices.Concat(health.GroupByCause(e.running)...) {
		isKnown := slices.ContainsFunc(found, func(f health.Check) bool { return f.Name == c.Name && f.State != health.OK })
		if isKnown { // a source's errors can fill the screen
			c.Detail = c.Heading()
		}
		if c.State == health.Failing {
			failing = append(failing, c.Name+": "+c.Detail)
		} else if c.State == health.Warning && !isKnown {
			warnings = append(warnings, c.Name+": "+c.Detail)
		}
	}
	switch {
	case e.running == nil:
		return passed("node", "no node is running with these settings")
	case len(failing) > 0:
		return failed("node", fmt.Errorf("the running node is not ready: %s", strings.Join(failing, "; ")))
	case len(warnings) > 0:
		return warned("node", "the running node is ready, but warns: %s", strings.Join(warnings, "; "))
	}
	return passed("node", "the node is running and ready")
}

// NotTried is the prefix of the detail of a check that could not be run. To recognize such a check, use
// [health.Check.Skipped].
const NotTried = "not tried: "

func notTried(name, reason string) []health.Check {
	check := health.New(name, health.OK, NotTried+reason)
	check.Skipped = true
	return []health.Check{check}
}

// passed, warned and failed return a single check as a slice, which is what a step returns.
func passed(name, format string, args ...any) []health.Check {
	return []health.Check{health.New(name, health.OK, fmt.Sprintf(format, args...))}
}

func warned(name, format string, args ...any) []health.Check {
	return []health.Check{health.New(name, health.Warning, fmt.Sprintf(format, args...))}
}

func failed(name string, err error) []health.Check {
	return []health.Check{health.New(name, health.Failing, err.Error())}
}

// withAdvice replaces the rule's general meaning and remedy with advice for a specific cause. An empty string
// keeps the rule's text.
func withAdvice(checks []health.Check, meaning, remedy string) []health.Check {
	for i := range checks {
		checks[i].Meaning = cmp.Or(meaning, checks[i].Meaning)
		checks[i].Remedy = cmp.Or(remedy, checks[i].Remedy)
	}
	return checks
}

// checkSecretFiles warns about world-readable secret files. A node accepts them, because Docker and
// Kubernetes mount secrets that way by default and a container has no other users.
func (e *examination) checkSecretFiles(context.Context) []health.Check {
	const othersRead = 0o004
	paths := []string{e.cfg.KeyPasswordFile}
	for _, setting := range e.cfg.Values() {
		paths = append(paths, setting.File)
	}
	var files, exposed []string
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil || info.Mode()&fs.ModeSocket != 0 { // no file, or an inherited socket with mode 0777
			continue
		}
		files = append(files, path)
		if info.Mode()&othersRead != 0 && runtime.GOOS != "windows" {
			exposed = append(exposed, path)
		}
	}
	switch {
	case len(exposed) > 0:
		return warned("secret_files", "world-readable: %s", health.Named(exposed, ", "))
	case len(files) > 0:
		return passed("secret_files", "not world-readable: %s", health.Named(files, ", "))
	default:
		return nil
	}
}
