package org

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

// prepareNewMembers parses ChangeOptions.Add. It returns the members, and an env file for each key that it has generated.
// A member's File is empty if it manages its own key.
func (d *orgDir) prepareNewMembers(requests []string) (joining []Member, keyFiles []textfile.File, err error) {
	for _, request := range requests {
		m, err := d.parseNewMember(request)
		if err != nil {
			return nil, nil, err
		}
		if m.File != "" && m.Address == (signing.Address{}) {
			file, err := d.generateNode(&m)
			if err != nil {
				return nil, nil, err
			}
			keyFiles = append(keyFiles, file)
		}
		joining = append(joining, m)
	}
	return joining, keyFiles, nil
}

// parseNewMember returns a member without an address if it needs a key.
func (d *orgDir) parseNewMember(request string) (Member, error) {
	name, addressText, keepsOwnKey := strings.Cut(request, "=")
	name = input.Trim(name)
	if err := checkNodeName(name); err != nil {
		return Member{}, err
	}
	if keepsOwnKey {
		addressText, _, _ = strings.Cut(addressText, "@") // a member line's host isn't needed here
		return ParseMember(name, input.Trim(addressText))
	}
	if len(d.roster.linesOf(name)) > 0 {
		return Member{}, global.Usagef("%s already has a member named %s; a new key needs a new name, such as %[2]sb",
			rosterFile, name)
	}
	// An env file may be left over from a canceled change. A key that is already in the roster may have been stolen, so
	// it can only be added again by its address.
	settings, exists := d.files[envFile(name)]
	address, hasKey := addressIn(settings)
	if exists && (!hasKey || len(d.roster.linesOf(address.String())) > 0) {
		return Member{}, global.Usagef("%s exists and will not be overwritten; choose another name", envFile(name))
	}
	return Member{Name: name, Address: address, File: envFile(name)}, nil
}

// ParseMember returns the member with a name and an address that a user has given.
func ParseMember(name, addressText string) (Member, error) {
	if err := checkName(name); err != nil {
		return Member{}, err
	}
	address, err := signing.ParseAddress(addressText)
	if err != nil {
		return Member{}, global.Usagef("%s: %.80q: %s", name, roster.HideKeys(addressText), roster.WantAddress)
	}
	return Member{Name: name, Address: address}, nil
}

// addressIn returns the address of the key in a node's env file.
func addressIn(settings string) (address signing.Address, found bool) {
	key, err := signing.ParseKey(envfile.Parse(settings)["GP_PRIVATEKEY"])
	if err != nil {
		return signing.Address{}, false
	}
	return key.Address(), true
}

func (d *orgDir) reuseWarnings(joining []Member) (warnings []string) {
	for _, m := range joining {
		if _, exists := d.files[m.File]; exists {
			warnings = append(warnings, fmt.Sprintf("%s already exists, so %s reuses its key", m.File, m.Name))
		}
	}
	return warnings
}

var validName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,29}$`)

func checkName(name string) error {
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
	return checkName(name)
}

// generateNode gives a member a key, and returns its env file. It copies the network key and database URL from another
// node's.
func (d *orgDir) generateNode(m *Member) (file textfile.File, err error) {
	model, found := d.envFileToCopy()
	if !found {
		return file, fmt.Errorf("create %s: no member's .env file to copy the network key and "+
			"database URL from; restore one, or generate a key with 'keygen' and use --add %[1]s=0xADDRESS", m.Name)
	}
	inherited := envfile.Parse(d.files[networkFile] + "\n" + d.files[model])
	file, err = newNodeFile(m, d.config.Network, inherited["GP_NETWORKKEY"], d.databaseFor(m.Name, inherited["GP_DATABASEURL"]))
	file.Text += inheritedFiles(inherited)
	return file, err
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
	role := strings.ReplaceAll(d.config.Network+"_"+node, "-", "_")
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
