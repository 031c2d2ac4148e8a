package consortium

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

// Changed is the result of [Change].
type Changed struct {
	org.Outcome
	Fingerprint   string   `json:"fingerprint"`
	Before, After *Network `json:"-"`
}

// Change is like org.Change for a public directory, where o.Add contains member lines. It also updates the
// bootstrap nodes. A departing member remains one until the first change after it has left. Unlike org.Change, it never
// acts on any other files or links that the directory's sender put there.
func Change(o org.ChangeOptions, now time.Time) (Changed, error) {
	if _, err := os.Stat(filepath.Join(o.Dir, config.FingerprintFile)); err == nil {
		return Changed{}, global.Usagef("%s is a node's own copy, because it has a %s; change the public directory, "+
			"and then accept that", o.Dir, config.FingerprintFile)
	}
	if !o.PlanOnly {
		if unlock, err := textfile.Lock(o.Dir); err == nil {
			defer unlock()
		} else if !errors.Is(err, fs.ErrNotExist) { // Read explains a missing directory
			return Changed{}, err
		}
	}
	before, err := Read(o.Dir)
	if err != nil {
		return Changed{}, err
	}
	joining, endpoints, err := parseMembers(o.Add)
	if err != nil {
		return Changed{}, err
	}
	outcome, after, err := before.changeRoster(o, joining, now)
	if err != nil {
		return Changed{}, err
	}
	isGone := func(endpoint string) bool {
		owner := ownerOf(endpoint)
		return before.lists(owner) && !slices.Contains(after.Roster.ActiveFrom(now), owner)
	}
	after.settings["GP_BOOTSTRAPADDR"] = addEndpoints(slices.DeleteFunc(before.endpoints(), isGone), endpoints)
	files := []textfile.File{textfile.Replacement(rosterFile, after.Roster.Text)}
	if !maps.Equal(before.settings, after.settings) { // first, so that an interrupted change can be repeated
		text := envfile.Set(before.settingsText, "GP_BOOTSTRAPADDR", after.settings["GP_BOOTSTRAPADDR"])
		files = slices.Insert(files, 0, textfile.Replacement(settingsFile, text))
	}
	outcome.Files = textfile.Names(files)
	outcome.Warnings = append(outcome.Warnings, after.hostWarnings()...)
	if outcome.Applied {
		err = textfile.Write(o.Dir, files...)
	}
	return Changed{Outcome: outcome, Fingerprint: after.Fingerprint(), Before: before, After: after}, err
}

// changeRoster returns a copy of n with the new roster.
func (n *Network) changeRoster(o org.ChangeOptions, joining []org.Member, now time.Time) (org.Outcome, *Network, error) {
	for _, m := range joining {
		hasName := func(other roster.MemberLine) bool { return other.Name() == m.Name && other.Address != m.Address }
		if slices.ContainsFunc(n.Roster.MemberLines(), hasName) {
			return org.Outcome{}, nil, global.Usagef("the roster already has a member named %s; "+
				"a new key needs a new name, such as %[1]s2", m.Name)
		}
	}
	outcome, edited, err := org.Schedule(n.Roster, n.config, o, joining, now)
	changed := *n
	changed.Roster = edited
	changed.settings = maps.Clone(n.settings)
	return outcome, &changed, err
}
