package org

import (
	"crypto/rand"
	"embed"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

const (
	rosterHeader = `# Members of network %s. Not secret: anyone who verifies prices needs it (gossip-price verify --signers roster.txt).
# Edit it with ` + "`gossip-price org change`" + `. After a manual edit, update the containers' copy: cp roster.txt .roster/
`
	nodeFormat = `# SECRET. Settings for %s in network %s, address %s
GP_PRIVATEKEY=%x
GP_NETWORKKEY=%s
GP_DATABASEURL=%s
`
	nodeURLFormat = "postgres://gossip_price_node:%s@db:5432/gossip_price?sslmode=disable"
)

//go:embed template
var templates embed.FS

// templateNames maps each file that has a template to the template's name.
var templateNames = map[string]string{
	".env": "compose.env", ".gitignore": "gitignore", "README.txt": "README.txt", "bootstrap.env": "bootstrap.env",
	"db.env": "db.env", "migrate.env": "migrate.env", composeFile: composeFile, localScript: localScript,
	networkFile: networkFile,
}

// templateData is the input to the templates. Passwords are alphanumeric with at least 128 bits of entropy,
// so they need no escaping in a URL, a shell or an env file.
type templateData struct {
	*Organisation
	Preset        []string // lines of network.env, instead of the default timing
	NetworkKey    string
	BootstrapKey  string
	OwnerPassword string // password of the database owner, used for migrations
	NodeURL       string // for the nodes' database role
	Members       []Member
}

// Project returns the Compose project name. The address makes it unique. Otherwise Compose could reuse the volumes of
// another organization with the same name.
func (p templateData) Project() string {
	return p.Name + "-" + strings.ToLower(p.Signers[0].Short()[2:])
}

// generateFiles generates keys and passwords, sets o.Signers and o.Bootstrap, and returns the directory and its files.
func (o *Organisation) generateFiles(nodes int, preset []string) ([]textfile.File, error) {
	bootstrap, err := signing.GenerateKey()
	if err != nil {
		return nil, err
	}
	id, err := nodekey.PeerID(bootstrap)
	if err != nil {
		return nil, err
	}
	o.Bootstrap = id.String()
	var networkKey [32]byte
	_, _ = rand.Read(networkKey[:]) // never fails: crypto/rand crashes the program instead
	p := templateData{
		Organisation:  o,
		Preset:        preset,
		NetworkKey:    hex.EncodeToString(networkKey[:]),
		BootstrapKey:  fmt.Sprintf("%x", bootstrap.Secret()),
		OwnerPassword: rand.Text(),
		NodeURL:       fmt.Sprintf(nodeURLFormat, rand.Text()),
	}

	files := []textfile.File{{Mode: textfile.SecretDir}}
	for i := range nodes {
		m := Member{Name: fmt.Sprintf("node%d", i+1)}
		file, err := newNodeFile(&m, o.Name, p.NetworkKey, p.NodeURL)
		if err != nil {
			return nil, err
		}
		files, p.Members, o.Signers = append(files, file), append(p.Members, m), append(o.Signers, m.Address)
	}
	for name, template := range templateNames {
		text, err := textfile.Render(templates, template, p)
		if err != nil {
			return nil, err
		}
		files = append(files, textfile.Secret(name, text))
	}

	// Readers assume the default quorum for up to four members. Without the line, they reject a fifth one until it is set.
	stated := o.Quorum
	if stated == roster.DefaultQuorum {
		stated = 0
	}
	r, err := NewRoster(fmt.Sprintf(rosterHeader, o.Name), stated, p.Members)
	return append(files, textfile.Secret(rosterFile, r.Text), textfile.Mounted(mountedRoster, r.Text)), err
}

// newNodeFile gives a member a new key, and returns its env file.
func newNodeFile(m *Member, network, networkKey, databaseURL string) (textfile.File, error) {
	key, err := signing.GenerateKey()
	if err != nil {
		return textfile.File{}, err
	}
	m.Address = key.Address()
	text := fmt.Sprintf(nodeFormat, m.Name, network, m.Address, key.Secret(), envfile.Quote(networkKey), envfile.Quote(databaseURL))
	return textfile.Secret(envFile(m.Name), text), nil
}
