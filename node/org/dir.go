package org

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

// Files in an organization's directory.
const (
	rosterFile  = "roster.txt"
	networkFile = "network.env"
	composeFile = "docker-compose.yaml"
	localScript = "local.sh"

	// mountedRoster is the containers' copy of the roster. It has its own directory because a bind-mounted
	// file doesn't follow renames, and the containers must not see the keys. It is hidden so that the glob *
	// matches only regular files.
	mountedRoster = ".roster/roster.txt"
)

func envFile(node string) string { return node + ".env" }

// orgDir is an immutable snapshot of an organization's directory.
type orgDir struct {
	files  map[string]string // contents by file name
	config config.Config     // the settings in network.env
	roster RosterText
}

// readFullDir reads all the files that a change needs.
func readFullDir(dir string, now time.Time) (*orgDir, error) {
	envFiles, err := fs.Glob(os.DirFS(dir), envFile("*"))
	if err != nil {
		return nil, err
	}
	d, err := readDir(dir, now, append(envFiles, composeFile, localScript, mountedRoster)...)
	if err == nil {
		err = d.checkFollowsRoster()
	}
	return d, err
}

// checkFollowsRoster fails if the directory starts nodes with the GP_SIGNERS list, because they would miss a change.
func (d *orgDir) checkFollowsRoster() error {
	for _, name := range []string{composeFile, localScript} {
		if text := d.files[name]; text != "" && d.hasList() && !strings.Contains(text, "GP_ROSTERFILE") {
			return fmt.Errorf("%s doesn't set GP_ROSTERFILE, so its nodes would miss the change. Make this one change "+
				"with release 4d813ca, which updates the file, or move the file away if you don't use it", name)
		}
	}
	return nil
}

// rosterWarnings warns about customized files whose nodes may not notice a new roster.
func (d *orgDir) rosterWarnings() (warnings []string) {
	if text := d.files[composeFile]; text != "" && !strings.Contains(text, "./.roster") {
		warnings = append(warnings, composeFile+" has been customized, so its nodes may miss this change. Every node, "+
			`including the bootstrap node, needs the volume "./.roster:/roster:ro" and GP_ROSTERFILE: /roster/roster.txt`)
	}
	if text := d.files[localScript]; text != "" && !strings.Contains(text, "GP_ROSTERFILE") {
		warnings = append(warnings, localScript+" has been customized, so its nodes may miss this change. "+
			"It must export GP_ROSTERFILE=$PWD/roster.txt")
	}
	return warnings
}

// readDir reads roster.txt and network.env, which are required, and the optional files in others.
func readDir(dir string, now time.Time, others ...string) (*orgDir, error) {
	files, err := readFiles(dir, others)
	if err != nil {
		return nil, err
	}
	cfg, err := parseSettings(files[networkFile])
	if err != nil {
		return nil, err
	}
	d := &orgDir{files: files, config: cfg}
	if d.roster, err = ParseRoster(files[rosterFile], cfg.StatedQuorum()); err != nil {
		return nil, err
	}
	return d, errors.Join(d.checkList(now), d.checkMountedRoster(dir))
}

func readFiles(dir string, others []string) (map[string]string, error) {
	required := []string{rosterFile, networkFile}
	files := map[string]string{}
	for _, name := range slices.Concat(required, others) {
		text, err := textfile.Read(filepath.Join(dir, name))
		switch {
		case err == nil:
			files[name] = text
		case errors.Is(err, global.ErrMalformed) && !slices.Contains(required, name):
			files[name] = "" // not text, such as an encrypted key or macOS's ._node1.env
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err // it includes the path
		case slices.Contains(required, name):
			return nil, notOrgDirError(dir, err)
		}
	}
	return files, nil
}

func notOrgDirError(dir string, cause error) error {
	return fmt.Errorf("%s is not a directory created by 'org new': %w", dir, cause)
}

// hasList reports whether network.env lists the members' addresses, instead of naming a roster file.
func (d *orgDir) hasList() bool {
	list := envfile.Parse(d.files[networkFile])["GP_SIGNERS"]
	return list != "" && roster.IsList(list)
}

// checkList rejects a GP_SIGNERS list in network.env that differs from the roster. A change replaces the list
// with the roster, which would otherwise add or remove members silently.
func (d *orgDir) checkList(now time.Time) error {
	list, isSet := envfile.Parse(d.files[networkFile])["GP_SIGNERS"] // independent parties set it locally
	if !isSet || !roster.IsList(list) {
		return nil
	}
	listed, err := roster.ParseList(list)
	if err != nil {
		return fmt.Errorf("%s: GP_SIGNERS: %w", networkFile, err)
	}
	slices.SortFunc(listed, signing.Address.Compare)
	if slices.Equal(listed, d.roster.At(now).Members) {
		return nil
	}
	return fmt.Errorf("%s (GP_SIGNERS) and %s list different members; fix %[2]s or, if it is correct, "+
		"set GP_SIGNERS=%s", networkFile, rosterFile, installedRoster)
}

// checkMountedRoster fails if only the mounted copy was edited, because a change would overwrite that edit.
func (d *orgDir) checkMountedRoster(dir string) error {
	text, exists := d.files[mountedRoster]
	if !exists || text == d.files[rosterFile] {
		return nil
	}
	original, err := os.Stat(filepath.Join(dir, rosterFile))
	if err != nil {
		return err
	}
	mounted, err := os.Stat(filepath.Join(dir, mountedRoster))
	if err != nil {
		return err
	}
	if mounted.ModTime().After(original.ModTime()) {
		return fmt.Errorf("%s was edited after %s; copy the correct one over the other", mountedRoster, rosterFile)
	}
	return nil
}

// parseSettings parses network.env as a node does. It skips what only a node's machine can resolve: secret files,
// references to other variables, and the names of a feeds file's sources.
func parseSettings(text string) (config.Config, error) {
	settings := envfile.Parse(text)
	maps.DeleteFunc(settings, func(name, value string) bool {
		isShared := slices.Contains(config.Tagged("public"), name)
		return strings.HasSuffix(name, config.FileSuffix) || !isShared && strings.Contains(value, "$")
	})
	settings["GP_FEEDS"], settings["GP_SIGNERS"] = "feeds.yaml", rosterFile // neither is read here
	cfg, err := config.Parse(settings)
	if err != nil {
		return cfg, fmt.Errorf("%s: %w", networkFile, err)
	}
	return cfg, nil
}

// Network is the part of an organization's configuration that a contract needs.
type Network struct {
	Name      string // GP_NETWORK
	Roster    *roster.Roster
	Round     time.Duration // GP_FETCHPRICEINTERVAL
	Heartbeat time.Duration // GP_HEARTBEAT; zero if the nodes sign a price every round
}

// ReadNetwork reads a directory created by [New], without opening any file that contains a key. now is the
// current time.
func ReadNetwork(dir string, now time.Time) (Network, error) {
	d, err := readDir(dir, now, mountedRoster)
	if err != nil {
		return Network{}, fmt.Errorf("read organization: %w", err)
	}
	quorum := d.config.StatedQuorum()
	if err := d.roster.CheckOverride(quorum); err != nil {
		return Network{}, fmt.Errorf("read organization: %s: GP_MINIMUMSIGNERCOUNT=%d: %w: remove the setting, or run "+
			"'gossip-price org change --quorum %[2]d'", networkFile, quorum, err)
	}
	if err := d.roster.CheckGenerated(); err != nil {
		return Network{}, fmt.Errorf("read organization: %w", err)
	}
	n := Network{Name: d.config.Network, Roster: d.roster.Roster, Round: d.config.FetchPriceInterval}
	if d.config.DeviationThreshold > 0 {
		n.Heartbeat = d.config.Heartbeat
	}
	return n, nil
}

// ReadSettings returns what relays, mirrors and verifiers need from either kind of directory that 'org new'
// creates: the shared settings, the quorum, and the path of the roster as GP_SIGNERS. It also returns any other
// settings that are named.
func ReadSettings(dir string, others ...string) (map[string]string, error) {
	files, err := readFiles(dir, nil)
	if err == nil {
		_, err = parseSettings(files[networkFile])
	}
	if err != nil {
		return nil, fmt.Errorf("read organization: %w", err)
	}
	all, settings := envfile.Parse(files[networkFile]), map[string]string{}
	for _, name := range slices.Concat(config.Tagged("public"), others, []string{"GP_MINIMUMSIGNERCOUNT"}) {
		settings[name] = all[name]
	}
	settings["GP_SIGNERS"] = filepath.Join(dir, rosterFile)
	return settings, nil
}
