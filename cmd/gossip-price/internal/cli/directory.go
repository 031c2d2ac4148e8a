package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org"
)

// Directory holds the settings in a directory that 'org new' created.
type Directory struct {
	config.Config
	Settings config.Defaults
}

// ReadDirectory reads the settings that a reader of the network's prices needs.
func ReadDirectory(path string) (*Directory, error) {
	var d Directory
	var err error
	if d.Settings, err = org.ReadSettings(path); err == nil {
		d.Config, err = config.Parse(d.Settings)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	return &d, nil
}

// ReadPricing returns the settings in a directory that decide which pairs the network signs, and how.
func ReadPricing(dir string) (config.Defaults, error) {
	settings, err := org.ReadSettings(dir, append(config.Tagged("pricing"), "GP_FEEDS")...)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if file := settings["GP_FEEDS"]; file != "" && !filepath.IsAbs(file) {
		settings["GP_FEEDS"] = filepath.Join(dir, file)
	}
	return settings, nil
}

// FindFeeds selects a directory's feeds.yaml, unless the settings name a feeds file. network.env doesn't mention the file if
// each node has its own GP_FEEDS.
func FindFeeds(dir string, cfg *config.Config) {
	path := filepath.Join(dir, "feeds.yaml")
	if _, err := os.Stat(path); err == nil && dir != "" {
		cfg.FeedsFile = cmp.Or(cfg.FeedsFile, path)
	}
}

// ExpandSigners replaces a directory in --signers with its roster, and makes its settings the defaults of --network,
// --quorum, --interval and --heartbeat. The result is empty if --signers is not a directory.
func ExpandSigners(f *pflag.FlagSet) (*Directory, error) {
	signers := f.Lookup("signers").Value
	if info, _ := os.Stat(signers.String()); info == nil || !info.IsDir() {
		return &Directory{}, nil
	}
	d, err := ReadDirectory(signers.String())
	if err != nil {
		return nil, err
	}
	defaults := map[string]any{"network": d.Network, "interval": d.FetchPriceInterval}
	if d.StatedQuorum() > 0 {
		defaults["quorum"] = d.StatedQuorum()
	}
	if d.DeviationThreshold > 0 {
		defaults["heartbeat"] = d.Heartbeat
	}
	for name, value := range defaults {
		if !f.Changed(name) {
			err = errors.Join(err, f.Lookup(name).Value.Set(fmt.Sprint(value)))
		}
	}
	return d, errors.Join(err, signers.Set(d.SignersFile))
}

// DevnetDir returns the devnet's default data directory, or "" if the user has no home directory.
func DevnetDir() string {
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(home, ".gossip-price", "devnet")
}
