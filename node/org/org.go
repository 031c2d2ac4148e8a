// Package org makes a new organisation: its keys, its roster, the settings of each node and a compose file
// that runs them, all in one folder. [New] makes the folder, and [Change] changes its members and its quorum.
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

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node"
)

// Options says what organisation to make.
type Options struct {
	Name  string // of the network: GP_NETWORK
	Nodes int    // MinNodes to MaxNodes
	Dir   string // a folder that does not exist yet, in one that does
}

// Bounds of the number of nodes.
const (
	// MinNodes is the smallest roster in which three can sign. It takes four to survive an outage.
	MinNodes = 3
	// MaxNodes is the most signatures that a price can have. Larger networks need several machines.
	MaxNodes = 31
)

// Organisation is what New has made, without its secrets: they are only in the files.
type Organisation struct {
	Name      string            `json:"name"`
	Dir       string            `json:"dir"`
	Quorum    int               `json:"quorum"`            // GP_MINIMUMSIGNERCOUNT
	Signers   []signing.Address `json:"signers"`           // GP_SIGNERS: node1, node2 ..
	Bootstrap string            `json:"bootstrap_peer_id"` // of the bootstrap node
}

// New makes an organisation: its whole folder or, after an error, nothing. An existing folder is never
// touched. The folder has mode 0700, every file in it 0600, but for the containers' copy of the roster. The
// quorum is two thirds of the nodes plus one. Errors wrap global.ErrUsage, fs.ErrExist, or what os returns.
func New(o Options) (Organisation, error) {
	if err := o.check(); err != nil {
		return Organisation{}, err
	}
	made := Organisation{Name: o.Name, Dir: filepath.Clean(o.Dir), Quorum: safeQuorum(o.Nodes)}
	files, err := made.generateFiles(o.Nodes)
	if err == nil {
		err = writeFolder(made.Dir, files)
	}
	if err != nil {
		return Organisation{}, fmt.Errorf("make organisation: %w", err)
	}
	return made, nil
}

// safeQuorum is two thirds plus one: then any two quorums share an honest member while less than a third of
// the members lie.
func safeQuorum(members int) int { return 2*members/3 + 1 }

func (o Options) check() error {
	switch {
	case !config.ValidNetwork(o.Name):
		return fmt.Errorf("%w: name %q, want %s", global.ErrUsage, o.Name, config.NetworkRule)
	case o.Nodes < MinNodes || o.Nodes > MaxNodes:
		return fmt.Errorf("%w: %d nodes, want %d to %d", global.ErrUsage, o.Nodes, MinNodes, MaxNodes)
	}
	_, err := os.Lstat(o.Dir)
	switch {
	case err == nil:
		return fmt.Errorf("make organisation: %s: %w; keys are never written over", o.Dir, fs.ErrExist)
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("make organisation: %w", err)
	}
	return nil
}

// page is what the templates show. Passwords have at least 128 bits in letters and digits, which need no
// escape in a URL, a shell or a settings file.
type page struct {
	*Organisation
	Project       string // of compose
	Roster        string // comma list
	NetworkKey    string
	BootstrapKey  string
	OwnerPassword string // of the database's owner, for the migration
	NodePassword  string // of the nodes' database role
	Members       []member
	Member        member // whose file it is
}

// member is one node.
type member struct{ Name, Key, Address string }

//go:embed template
var templates embed.FS

// generateFiles generates keys and passwords, sets o.Signers and o.Bootstrap, and returns the files by name.
func (o *Organisation) generateFiles(nodes int) (map[string]string, error) {
	p := page{Organisation: o, OwnerPassword: rand.Text(), NodePassword: rand.Text()}
	var networkKey [32]byte
	_, _ = rand.Read(networkKey[:]) // never fails: crypto/rand ends the program instead
	p.NetworkKey = hex.EncodeToString(networkKey[:])
	bootstrap, err := signing.GenerateKey()
	if err != nil {
		return nil, err
	}
	id, err := node.PeerID(bootstrap)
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
	// The address makes the project unique. Otherwise compose could reuse the volumes of another organisation
	// with the same name.
	p.Project = o.Name + "-" + strings.ToLower(addresses[0][2:10])
	return p.render()
}

// secret returns a key as a node reads it.
func secret(k signing.Key) string {
	b := k.Secret()
	return hex.EncodeToString(b[:])
}

// render fills in the templates and returns the files by name.
func (p page) render() (map[string]string, error) {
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

// filesOf returns the names of the files that a template makes, each with its member if it has one.
func (p page) filesOf(templateName string) map[string]member {
	switch templateName {
	case "compose.env": // docker-compose reads .env automatically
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

// writeFolder fills a temporary folder and renames it, so that a failure leaves nothing behind.
func writeFolder(dir string, files map[string]string) error {
	tmp, err := os.MkdirTemp(filepath.Dir(dir), ".org-*") // of mode 0700
	if err != nil {
		return err
	}
	for name, content := range files {
		if err := writeFile(filepath.Join(tmp, name), content, secretMode); err != nil {
			return errors.Join(err, os.RemoveAll(tmp))
		}
	}
	if err := applyEdits(tmp, []edit{{name: mountedRoster, text: files[rosterFile]}}); err != nil {
		return errors.Join(err, os.RemoveAll(tmp))
	}
	if err := os.Rename(tmp, dir); err != nil { // it fails if a folder with files has appeared there
		return errors.Join(err, os.RemoveAll(tmp))
	}
	return nil
}
