package org

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
)

// Files of an organisation's folder.
const (
	rosterFile  = "roster.txt"
	networkFile = "network.env"
	composeFile = "docker-compose.yaml"
	localScript = "local.sh"

	// mountedRoster is the containers' copy of the roster. They must mount a folder to see a file that is
	// replaced, and must not see the keys. It is hidden, so that a shell's * names only plain files.
	mountedRoster = ".roster/roster.txt"
)

func envFile(node string) string { return node + ".env" }

// folder is what an organisation's folder holds. It never changes.
type folder struct {
	files    map[string]string // by name
	network  string
	interval time.Duration
	roster   rosterText
}

// readWholeFolder reads the files that a change needs.
func readWholeFolder(dir string, now time.Time) (*folder, error) {
	envFiles, err := fs.Glob(os.DirFS(dir), envFile("*"))
	if err != nil {
		return nil, err
	}
	return readFolder(dir, now, append(envFiles, composeFile, localScript, mountedRoster)...)
}

// readFolder reads roster.txt, network.env, and other files that people may have deleted.
func readFolder(dir string, now time.Time, others ...string) (*folder, error) {
	files, err := readFiles(dir, others)
	if err != nil {
		return nil, err
	}
	settings := parseEnv(files[networkFile])
	defaults := config.Default()
	intervalText := cmp.Or(settings["GP_FETCHPRICEINTERVAL"], defaults.FetchPriceInterval.String())
	interval, err := input.Duration(intervalText)
	if err != nil || interval < time.Second || interval%time.Second != 0 {
		return nil, fmt.Errorf("%s: GP_FETCHPRICEINTERVAL=%q: want whole seconds, such as 10m",
			networkFile, intervalText)
	}
	quorumText := cmp.Or(settings["GP_MINIMUMSIGNERCOUNT"], strconv.Itoa(defaults.MinimumSignerCount))
	quorum, err := input.Int(quorumText, 1, consensus.MaxSigners)
	if err != nil {
		return nil, fmt.Errorf("%s: GP_MINIMUMSIGNERCOUNT=%q: %w", networkFile, quorumText, err)
	}
	parsed, err := parseRoster(files[rosterFile], quorum)
	if err != nil {
		return nil, err
	}
	f := &folder{
		files:    files,
		network:  cmp.Or(settings["GP_NETWORK"], defaults.Network),
		interval: interval,
		roster:   parsed,
	}
	return f, errors.Join(f.checkList(now), f.checkMountedRoster(dir))
}

func readFiles(dir string, others []string) (map[string]string, error) {
	required := []string{rosterFile, networkFile}
	files := map[string]string{}
	for _, name := range slices.Concat(required, others) {
		text, err := readText(filepath.Join(dir, name))
		switch {
		case err == nil:
			files[name] = text
		case errors.Is(err, global.ErrMalformed) && !slices.Contains(required, name):
			files[name] = "" // such as an encrypted key, or the ._node1.env of macOS
		case !errors.Is(err, fs.ErrNotExist):
			return nil, fmt.Errorf("read %s: %w", name, err)
		case slices.Contains(required, name):
			return nil, noOrganisation(dir, err)
		}
	}
	return files, nil
}

func noOrganisation(dir string, cause error) error {
	return fmt.Errorf("%s: want a folder that 'org new' has made: %w", dir, cause)
}

// maxFileBytes bounds each file of the folder. Nodes read no larger roster.
const maxFileBytes = 1 << 20

// readText returns a file in UTF-8 with LF, which the edits rely on.
func readText(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	return global.ReadText(file, maxFileBytes)
}

// checkList refuses a list in network.env that differs from the roster. The roster replaces that list, which
// would change members that nobody has named.
func (f *folder) checkList(now time.Time) error {
	list := f.setting(networkFile, "GP_SIGNERS")
	if !roster.IsList(list) {
		return nil
	}
	listed, err := roster.ParseList(list)
	if err != nil {
		return fmt.Errorf("%s: GP_SIGNERS: %w", networkFile, err)
	}
	slices.SortFunc(listed, signing.Address.Compare)
	if slices.Equal(listed, f.roster.At(now).Members) {
		return nil
	}
	return fmt.Errorf("GP_SIGNERS in %s and %s name different members: correct %[2]s or, if it is right, "+
		"set GP_SIGNERS=%s", networkFile, rosterFile, installedRoster)
}

// checkMountedRoster refuses to write over an edit that was made only in the copy.
func (f *folder) checkMountedRoster(dir string) error {
	text, exists := f.files[mountedRoster]
	if !exists || text == f.files[rosterFile] {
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
		return fmt.Errorf("%s was edited after %s: copy the right one over the other", mountedRoster, rosterFile)
	}
	return nil
}

// setting returns a variable of an env file. It is empty if the file or the variable is missing.
func (f *folder) setting(file, name string) string { return parseEnv(f.files[file])[name] }

// addressOf returns the address of the key in a node's file.
func (f *folder) addressOf(node string) (address signing.Address, found bool) {
	key, err := signing.ParseKey(f.setting(envFile(node), "GP_PRIVATEKEY"))
	if err != nil {
		return signing.Address{}, false
	}
	return key.Address(), true
}

// firstRoundFrom returns the start of the first round that begins at a date or later.
func (f *folder) firstRoundFrom(date time.Time) time.Time {
	policy := consensus.Policy{Interval: f.interval}
	return policy.FirstRoundFrom(date).Start().UTC()
}

// Network is what a contract must know of an organisation.
type Network struct {
	Name      string // GP_NETWORK
	Roster    *roster.Roster
	Round     time.Duration // GP_FETCHPRICEINTERVAL
	Heartbeat time.Duration // GP_HEARTBEAT; zero if the nodes sign a price in each round
}

// ReadNetwork reads a folder that New has made. It opens no file with a key. now is the wall clock.
func ReadNetwork(dir string, now time.Time) (Network, error) {
	f, err := readFolder(dir, now, mountedRoster)
	if err != nil {
		return Network{}, fmt.Errorf("read organisation: %w", err)
	}
	heartbeat, err := f.heartbeat()
	if err != nil {
		return Network{}, fmt.Errorf("read organisation: %w", err)
	}
	return Network{Name: f.network, Roster: f.roster.Roster, Round: f.interval, Heartbeat: heartbeat}, nil
}

func (f *folder) heartbeat() (time.Duration, error) {
	if f.setting(networkFile, "GP_DEVIATIONTHRESHOLD") == "" {
		return 0, nil
	}
	text := cmp.Or(f.setting(networkFile, "GP_HEARTBEAT"), config.Default().Heartbeat.String())
	heartbeat, err := input.Duration(text)
	if err != nil {
		return 0, fmt.Errorf("%s: GP_HEARTBEAT=%q: %w", networkFile, text, err)
	}
	return heartbeat, nil
}
