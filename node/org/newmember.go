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
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
)

// newMember is a member added by a change.
type newMember struct {
	name     string
	address  signing.Address
	settings string // contents of its env file (secret); empty if it manages its own key
	keyIsNew bool   // the env file has not been written yet
}

// prepareNewMembers parses ChangeOptions.Add and generates any missing keys.
func (d *orgDir) prepareNewMembers(requests []string, date time.Time) ([]newMember, error) {
	var newMembers []newMember
	for _, request := range requests {
		n, err := d.prepareNewMember(request)
		if err != nil {
			return nil, err
		}
		if slices.Contains(d.roster.ActiveFrom(date), n.address) {
			return nil, global.Usagef("%s is already a member, or is scheduled to become one", n.address)
		}
		repeats := func(other newMember) bool { return other.name == n.name || other.address == n.address }
		if slices.ContainsFunc(newMembers, repeats) {
			return nil, global.Usagef("%s is added twice (same name or address)", n.name)
		}
		newMembers = append(newMembers, n)
	}
	return newMembers, nil
}

func (d *orgDir) prepareNewMember(request string) (newMember, error) {
	name, addressText, keepsOwnKey := strings.Cut(request, "=")
	name = input.Trim(name)
	if err := checkNodeName(name); err != nil {
		return newMember{}, err
	}
	if keepsOwnKey {
		addressText, _, _ = strings.Cut(addressText, "@") // a member line's host isn't needed here
		address, err := signing.ParseAddress(input.Trim(addressText))
		if err != nil {
			return newMember{}, global.Usagef("%s: %.80q: %s", name, roster.HideKeys(addressText), roster.WantAddress)
		}
		return newMember{name: name, address: address}, nil
	}
	if len(d.roster.linesOf(name)) > 0 {
		return newMember{}, global.Usagef("%s already has a member named %s; a new key needs a new name, such as %[2]sb",
			rosterFile, name)
	}
	if _, exists := d.files[envFile(name)]; exists {
		return d.reuseNode(name)
	}
	return d.generateNode(name)
}

var validName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,29}$`)

// CheckName returns an error if a member's name has the wrong form.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return global.Usagef("invalid member name %.42q: use 1 to 30 characters from a-z, 0-9 and -, "+
			"starting with a letter", roster.HideKeys(name))
	}
	return nil
}

// checkNodeName accepts names that are safe as a file name, a Compose service and a database role.
func checkNodeName(name string) error {
	const otherFiles = "bootstrap db migrate network"
	const yamlWords = "true false yes no on off null"
	if slices.Contains(strings.Fields(otherFiles+" "+yamlWords), name) {
		return global.Usagef("the name %s is reserved; choose another name", name)
	}
	return CheckName(name)
}

// reuseNode reuses an env file left over from a canceled change. A key that is already in the roster may have
// been stolen, so it can only be added again by its address.
func (d *orgDir) reuseNode(name string) (newMember, error) {
	address, found := d.addressOf(name)
	if !found || len(d.roster.linesOf(address.String())) > 0 {
		return newMember{}, global.Usagef("%s exists and will not be overwritten; choose another name", envFile(name))
	}
	return newMember{name: name, address: address, settings: d.files[envFile(name)]}, nil
}

const nodeFormat = `# SECRET. Settings for %s in network %s, address %s
GP_PRIVATEKEY=%s
GP_NETWORKKEY=%s
GP_DATABASEURL=%s
`

// generateNode generates a key, and copies the network key and database URL from another node's env file.
func (d *orgDir) generateNode(name string) (newMember, error) {
	model, found := d.envFileToCopy()
	if !found {
		return newMember{}, fmt.Errorf("create %s: no member's .env file to copy the network key and "+
			"database URL from; restore one, or generate a key with 'keygen' and use --add %[1]s=0xADDRESS", name)
	}
	key, err := signing.GenerateKey()
	if err != nil {
		return newMember{}, err
	}
	inherited := envfile.Parse(d.files[networkFile] + "\n" + d.files[model])
	networkKey := envfile.Quote(inherited["GP_NETWORKKEY"])
	database := envfile.Quote(d.databaseFor(name, inherited["GP_DATABASEURL"]))
	settings := fmt.Sprintf(nodeFormat, name, d.network, key.Address(), secret(key), networkKey, database)
	settings += inheritedFiles(inherited)
	return newMember{name: name, address: key.Address(), settings: settings, keyIsNew: true}, nil
}

// inheritedFiles returns env file lines for the secrets that the other node reads from files.
func inheritedFiles(inherited map[string]string) (lines string) {
	for _, name := range []string{"GP_NETWORKKEY_FILE", "GP_DATABASEURL_FILE"} {
		if path := inherited[name]; path != "" {
			lines += "# The file at this path must exist on the node's machine.\n" + name + "=" + envfile.Quote(path) + "\n"
		}
	}
	return lines
}

// envFileToCopy returns the env file of the first member with no end date. It falls back to a departing
// member, whose file may be out of date.
func (d *orgDir) envFileToCopy() (file string, found bool) {
	var staying, leaving string
	for _, line := range d.roster.MemberLinesInOrder() {
		candidate := envFile(line.Name())
		if line.Name() == "" || d.files[candidate] == "" {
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

// databaseLogin matches the scheme, role and password of a URL. The rest is copied verbatim.
var databaseLogin = regexp.MustCompile(`^(postgres(?:ql)?://)([^:@/]+)[^/]*@`)

// databaseFor derives a new node's database URL from another node's. The new node gets its own role unless
// the nodes share one.
func (d *orgDir) databaseFor(node, modelURL string) string {
	if d.ownRole(modelURL) == "" {
		return modelURL
	}
	role := strings.ReplaceAll(d.network+"_"+node, "-", "_")
	return databaseLogin.ReplaceAllString(modelURL, "${1}"+role+":"+rand.Text()+"@")
}

// ownRole returns the role in a node's database URL, or "" if there is none or several files use it.
func (d *orgDir) ownRole(url string) string {
	login := databaseLogin.FindStringSubmatch(url)
	if login == nil {
		return ""
	}
	role := login[2]
	usesRole := regexp.MustCompile(`://` + regexp.QuoteMeta(role) + `[:@]`)
	users := 0
	for _, text := range d.files {
		if usesRole.MatchString(text) {
			users++
		}
	}
	if users > 1 {
		return ""
	}
	return role
}
