package org

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

// newcomer is a member that a change adds.
type newcomer struct {
	name     string
	address  signing.Address
	settings string // its env file, which is secret; empty for a party that keeps its own key
	keyIsNew bool   // the file is yet to be written
}

// prepareNewcomers reads ChangeOptions.Add, and generates the keys that are missing.
func (f *folder) prepareNewcomers(requests []string, date time.Time) ([]newcomer, error) {
	var newcomers []newcomer
	for _, request := range requests {
		n, err := f.prepareNewcomer(request)
		if err != nil {
			return nil, err
		}
		if slices.Contains(f.roster.presentAndComing(date), n.address) {
			return nil, usagef("%s is a member at that time or later already", n.address)
		}
		repeats := func(other newcomer) bool { return other.name == n.name || other.address == n.address }
		if slices.ContainsFunc(newcomers, repeats) {
			return nil, usagef("the name or the address of %s is added twice", n.name)
		}
		newcomers = append(newcomers, n)
	}
	return newcomers, nil
}

func (f *folder) prepareNewcomer(request string) (newcomer, error) {
	name, addressText, keepsOwnKey := strings.Cut(request, "=")
	name = input.Trim(name)
	if err := checkName(name); err != nil {
		return newcomer{}, err
	}
	if keepsOwnKey {
		address, err := signing.ParseAddress(input.Trim(addressText))
		if err != nil {
			return newcomer{}, usagef("%s: %.80q: %s", name, roster.HideKeys(addressText), roster.WantAddress)
		}
		return newcomer{name: name, address: address}, nil
	}
	if len(f.roster.linesOf(name)) > 0 {
		return newcomer{}, usagef("%s names %s already: a new key needs a new name, such as %[2]sb",
			rosterFile, name)
	}
	if _, exists := f.files[envFile(name)]; exists {
		return f.reuseNode(name)
	}
	return f.generateNode(name)
}

var validName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,29}$`)

// checkName accepts names that can stand for a file, a service of compose and a database role.
func checkName(name string) error {
	if !validName.MatchString(name) {
		return usagef("name %.42q, want NAME or NAME=0xADDRESS: a-z, then at most 29 of a-z, 0-9 and -",
			roster.HideKeys(name))
	}
	const otherFiles = "bootstrap db migrate network"
	const yamlWords = "true false yes no on off null"
	if slices.Contains(strings.Fields(otherFiles+" "+yamlWords), name) {
		return usagef("the name %s is reserved: choose another one", name)
	}
	return nil
}

// reuseNode accepts the file that a cancelled change has left. A key that has been a member may be stolen, so
// it comes back only by its address.
func (f *folder) reuseNode(name string) (newcomer, error) {
	address, found := f.addressOf(name)
	if !found || len(f.roster.linesOf(address.String())) > 0 {
		return newcomer{}, usagef("%s exists, and keys are never written over: choose another name", envFile(name))
	}
	return newcomer{name: name, address: address, settings: f.files[envFile(name)]}, nil
}

const nodeFormat = `# SECRET. %s of %s, signs as %s
GP_PRIVATEKEY=%s
GP_NETWORKKEY=%s
GP_DATABASEURL=%s
`

// generateNode makes a key, and takes the network key and the database from the file of another node.
func (f *folder) generateNode(name string) (newcomer, error) {
	model, found := f.envFileToCopy()
	if !found {
		return newcomer{}, fmt.Errorf("no member's .env file is here to give %s the network key and the database: "+
			"put one back, or make the key with 'keygen' and add %[1]s=0xADDRESS", name)
	}
	key, err := signing.GenerateKey()
	if err != nil {
		return newcomer{}, err
	}
	inherited := parseEnv(f.files[networkFile] + "\n" + f.files[model])
	networkKey := quoteEnv(inherited["GP_NETWORKKEY"])
	database := quoteEnv(f.databaseFor(name, inherited["GP_DATABASEURL"]))
	settings := fmt.Sprintf(nodeFormat, name, f.network, key.Address(), secret(key), networkKey, database)
	settings += inheritedFiles(inherited)
	return newcomer{name: name, address: key.Address(), settings: settings, keyIsNew: true}, nil
}

// inheritedFiles returns the lines for the secrets that the other node has in files.
func inheritedFiles(inherited map[string]string) (lines string) {
	for _, name := range []string{"GP_NETWORKKEY_FILE", "GP_DATABASEURL_FILE"} {
		if path := inherited[name]; path != "" {
			lines += "# Put this file on the node's machine.\n" + name + "=" + quoteEnv(path) + "\n"
		}
	}
	return lines
}

// envFileToCopy returns the file of the first member that stays. That of a member with an end may be out of
// date, so it is the second choice.
func (f *folder) envFileToCopy() (file string, found bool) {
	var staying, leaving string
	for _, line := range f.roster.memberLinesInOrder() {
		candidate := envFile(line.Name())
		if line.Name() == "" || f.files[candidate] == "" {
			continue
		}
		if line.Until.IsZero() {
			staying = cmp.Or(staying, candidate)
		} else {
			leaving = candidate
		}
	}
	file = cmp.Or(staying, leaving)
	return file, file != ""
}

// databaseLogin matches scheme, role and password of a URL. The rest is copied as people wrote it.
var databaseLogin = regexp.MustCompile(`^(postgres(?:ql)?://)([^:@/]+)[^/]*@`)

// databaseFor returns the URL of another node for a new one, with a new role unless the nodes share one.
func (f *folder) databaseFor(node, modelURL string) string {
	if f.ownRole(modelURL) == "" {
		return modelURL
	}
	role := strings.ReplaceAll(f.network+"_"+node, "-", "_")
	return databaseLogin.ReplaceAllString(modelURL, "${1}"+role+":"+rand.Text()+"@")
}

// ownRole returns the role of a node's database URL. It is empty if there is none, or several files name it.
func (f *folder) ownRole(url string) string {
	login := databaseLogin.FindStringSubmatch(url)
	if login == nil {
		return ""
	}
	role := login[2]
	namesRole := regexp.MustCompile(`://` + regexp.QuoteMeta(role) + `[:@]`)
	users := 0
	for _, text := range f.files {
		if namesRole.MatchString(text) {
			users++
		}
	}
	if users > 1 {
		return ""
	}
	return role
}
