// Package org creates and changes networks. It may use consensus, the settings, keys and the disk, but no database and
// no running node.
//
// Every network starts from [NewRoster], and changes through [RosterText.WithChange], which [Schedule] validates for
// a user. The three kinds of network differ only in where the keys come from, and in the files around the roster:
//
//   - For a single operator, [New] and [Change] generate the keys. Their directory, called an organization, also has the
//     settings for each node, and a Compose file that runs them.
//   - In package consortium, each party brings its own key.
//   - Package compose keeps the keys in the volumes of the repository's Compose file.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package org

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

// Options configures [New].
type Options struct {
	Name   string // network name (GP_NETWORK)
	Nodes  int    // number of gossip nodes, from MinNodes to MaxNodes
	Dir    string // directory to create; its parent must exist
	Preset string // name of the config.Preset to write to network.env, if any
}

// Limits on the number of nodes.
const (
	// MinNodes is the smallest roster that can reach a quorum of three. Tolerating an outage takes four
	// nodes.
	MinNodes = 3
	// MaxNodes is the maximum number of signatures on a price. Larger networks need several machines.
	MaxNodes = 31
)

// Organisation describes an organization created by [New]. It contains no secrets; those are only in the
// files.
type Organisation struct {
	Name      string            `json:"name"`
	Dir       string            `json:"dir"`
	Quorum    int               `json:"quorum"`            // safe for the signers
	Signers   []signing.Address `json:"signers"`           // GP_SIGNERS, in node order
	Bootstrap string            `json:"bootstrap_peer_id"` // peer ID of the bootstrap node
}

// New creates an organization. On error it leaves nothing behind, and it never modifies an
// existing directory. The directory has mode 0700 and its files have mode 0600, except for the copy of the
// roster that containers mount. The quorum is two thirds of the nodes, plus one.
//
// Errors wrap global.ErrUsage, fs.ErrExist, or an error from package os.
func New(o Options) (Organisation, error) {
	if err := o.check(); err != nil {
		return Organisation{}, err
	}
	preset, err := config.Preset(o.Preset)
	if err != nil {
		return Organisation{}, global.Usagef("%w", err)
	}
	created := Organisation{Name: o.Name, Dir: filepath.Clean(o.Dir), Quorum: roster.SafeQuorum(o.Nodes)}
	files, err := created.generateFiles(o.Nodes, preset)
	if err == nil {
		err = textfile.Write(created.Dir, files...)
	}
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%w; existing keys are never overwritten", err)
	}
	if err != nil {
		return Organisation{}, fmt.Errorf("create organization: %w", err)
	}
	return created, nil
}

func (o Options) check() error {
	switch {
	case !global.ValidNetwork(o.Name):
		return global.Usagef("invalid network name %q: expected %s", o.Name, global.NetworkRule)
	case o.Nodes < MinNodes || o.Nodes > MaxNodes:
		return global.Usagef("--nodes must be between %d and %d, got %d", MinNodes, MaxNodes, o.Nodes)
	}
	return nil
}
