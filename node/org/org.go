// Package org manages an organization: a directory containing a network's keys, its roster, the settings for
// each node, and a Compose file that runs them. It may use consensus, the settings, keys and the disk, but no database
// and no running node.
//
// [New] creates the directory, and [Change] changes its members or quorum.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package org

import (
	"crypto/rand"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	nodekey "github.com/gossip-price/gossip-price/node/key"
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

// New creates an organization. It is atomic: on error it leaves nothing behind, and it never modifies an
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
		err = writeDir(created.Dir, files)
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
	_, err := os.Lstat(o.Dir)
	switch {
	case err == nil:
		return fmt.Errorf("create organization: %s: %w; existing keys are never overwritten", o.Dir, fs.ErrExist)
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("create organization: %w", err)
	}
	return nil
}

// templateData is the input to the templates. Passwords are alphanumeric with at least 128 bits of entropy,
// so they need no escaping in a URL, a shell or an env file.
type templateData struct {
	*Organisation
	Project       string   // Compose project name
	Roster        string   // comma-separated addresses
	Preset        []string // lines of network.env, instead of the default timing
	NetworkKey    string
	BootstrapKey  string
	OwnerPassword string // password of the database owner, used for migrations
	NodePassword  string // password of the nodes' database role
	Members       []member
	Member        member // the node whose env file is being rendered
}

// member is one node.
type member struct{ Name, Key, Address string }

//go:embed template
var templates embed.FS

// generateFiles generates keys and passwords, sets o.Signers and o.Bootstrap, and returns the files by name.
func (o *Organisation) generateFiles(nodes int, preset []string) (map[string]string, error) {
	p := templateData{Organisation: o, Preset: preset, OwnerPassword: rand.Text(), NodePassword: rand.Text()}
	var networkKey [32]byte
	_, _ = rand.Read(networkKey[:]) // never fails: crypto/rand crashes the program instead
	p.NetworkKey = hex.EncodeToString(networkKey[:])
	bootstrap, err := signing.GenerateKey()
	if err != nil {
		return nil, err
	}
	id, err := nodekey.PeerID(bootstrap)
	if err != nil {
		return nil, err
	}
	o.Bootstrap = id.String()
	p.BootstrapKey = secret(bootstrap)
	var addresses []string
	for i := range nodes {
		key, err := signing.GenerateKey()
		if err != nil {
			return nil, err
		}
		m := member{Name: fmt.Sprintf("node%d", i+1), Key: secret(key), Address: key.Address().String()}
		o.Signers = append(o.Signers, key.Address())
		p.Members = append(p.Members, m)
		addresses = append(addresses, m.Address)
	}
	p.Roster = strings.Join(addresses, ",")
	// The address makes the project name unique. Otherwise Compose could reuse the volumes of another
	// organization with the same name.
	p.Project = o.Name + "-" + strings.ToLower(addresses[0][2:10])
	return p.render()
}

// secret encodes a private key in the format of GP_PRIVATEKEY.
func secret(k signing.Key) string { return fmt.Sprintf("%x", k.Secret()) }

// render fills in the templates and returns the files by name.
func (p templateData) render() (map[string]string, error) {
	parsed, err := template.ParseFS(templates, "template/*")
	if err != nil {
		return nil, err
	}
	files := make(map[string]string)
	for _, t := range parsed.Templates() {
		for name, owner := range p.filesOf(t.Name()) {
			var b strings.Builder
			p.Member = owner
			if err := t.Execute(&b, p); err != nil {
				return nil, err
			}
			files[name] = b.String()
		}
	}
	return files, nil
}

// filesOf returns the names of the files rendered from a template, each with its member, if any.
func (p templateData) filesOf(templateName string) map[string]member {
	switch templateName {
	case "compose.env": // Compose reads .env automatically
		return map[string]member{".env": {}}
	case "gitignore":
		return map[string]member{".gitignore": {}}
	case "node.env":
		files := map[string]member{}
		for _, m := range p.Members {
			files[m.Name+".env"] = m
		}
		return files
	default:
		return map[string]member{templateName: {}}
	}
}

// writeDir populates a temporary directory and renames it, so that a failure leaves nothing behind.
func writeDir(dir string, files map[string]string) error {
	tmp, err := os.MkdirTemp(filepath.Dir(dir), ".org-*") // mode 0700
	if err != nil {
		return err
	}
	var edits []edit
	for name, text := range files {
		edits = append(edits, edit{name: name, text: text, mustBeNew: true})
	}
	edits = append(edits, edit{name: mountedRoster, text: files[rosterFile]})
	if err = applyEdits(tmp, edits); err == nil {
		err = os.Rename(tmp, dir) // fails if a non-empty directory has appeared there
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(tmp))
	}
	return nil
}
