package consortium

import (
	"cmp"
	"context"
	"crypto/rand"
	"embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

// service is the input to the templates.
type service struct {
	JoinOptions
	keyLocation
	Address     signing.Address
	Network     string
	UID, GID    int    // the node runs as the user who owns the key
	Port        string // for peers; empty if the member has no host
	API         string // Compose only: the API's address on the host
	APIPort     string // Compose only: the API's port in the container
	Postgres    bool   // Compose only: run a database beside the node
	Dir, Binary string // systemd only
	// Files has the operator's other files, such as secrets, by their path in the container.
	Files map[string]string

	settings map[string]string // the content of node.env
}

var tcpPort = regexp.MustCompile(`/tcp/(\d+)`)

func newService(ctx context.Context, n *Network, o JoinOptions, now time.Time) (*service, error) {
	at, err := o.locateKey()
	if err != nil {
		return nil, err
	}
	key, err := o.openKey(ctx, at)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(n.Roster.ActiveFrom(now), key.Address()) {
		return nil, fmt.Errorf("the key in %s (%s) is not a member of %s: send your member line to the founder or "+
			"to any member, and ask for a new copy of the public directory",
			cmp.Or(at.RemoteKey, at.KeyFile), key.Address(), n.Name())
	}
	s := &service{
		JoinOptions: o, keyLocation: at, Address: key.Address(), Network: n.Name(), UID: os.Getuid(), GID: os.Getgid(),
	}
	var defaults []string
	endpoint := withoutPeerID(n.endpointOf(s.Address))
	if port := tcpPort.FindStringSubmatch(endpoint); port != nil {
		s.Port = port[1]
		defaults = append(defaults, "GP_EXTERNALADDR="+endpoint,
			fmt.Sprintf("GP_CONNECTIONADDR=/ip4/0.0.0.0/tcp/%s,/ip6/::/tcp/%[1]s", s.Port))
	}
	s.settings, err = envfile.ParsePlain(append(defaults, o.Set...))
	if err == nil {
		err = checkLocal(s.settings, n.settings)
	}
	if err != nil {
		return nil, global.Usagef("--set: %w", err)
	}
	if s.RemoteKey != "" {
		s.settings["GP_REMOTEKEY"] = s.RemoteKey
	}
	s.Files = findFiles(s.settings)
	s.API = cmp.Or(s.settings["GP_APIADDR"], config.Default().APIAddr)
	if s.isPeerPort(portOf(s.API)) {
		return nil, global.Usagef("the API and the other members can't both use port %s; move the API, "+
			"for example with --set GP_APIADDR=127.0.0.1:9100", portOf(s.API))
	}
	return s, nil
}

func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

func (s *service) isPeerPort(port string) bool {
	listens := tcpPort.FindAllString(s.settings["GP_CONNECTIONADDR"], -1)
	return port != "0" && slices.Contains(listens, "/tcp/"+port) || port == s.Port && !s.Systemd
}

func isFileSetting(name string) bool {
	return slices.Contains([]string{"GP_FEEDS", "GOOGLE_APPLICATION_CREDENTIALS", "AWS_CA_BUNDLE"}, name) ||
		strings.HasSuffix(name, config.FileSuffix)
}

// findFiles returns the existing files that the settings name, by the path at which a container looks for them.
func findFiles(settings map[string]string) map[string]string {
	files := map[string]string{}
	for name, path := range settings {
		if _, err := os.Stat(path); err != nil || !isFileSetting(name) || !plainPath.MatchString(path) {
			continue
		}
		inside := path
		if !filepath.IsAbs(path) {
			inside = "/data/" + path // the image's working directory
		}
		files[filepath.Clean(inside)] = path
	}
	return files
}

func checkLocal(settings, shared map[string]string) error {
	managed := []string{
		"GP_SIGNERS", "GP_ROSTERFILE", "GP_MINIMUMSIGNERCOUNT", "GP_PRIVATEKEY", "GP_PRIVATEKEY_FILE",
		"GP_KEYFILE", "GP_KEYPASSWORD_FILE", "GP_REMOTEKEY", "GP_DATADIR",
	}
	for name, value := range settings {
		switch {
		case slices.Contains(sharedSettings, name) && !slices.Contains(pricingSettings, name):
			return fmt.Errorf("%s must be the same for all members, so it belongs in %s", name, settingsFile)
		case slices.Contains(managed, name):
			return fmt.Errorf("%s can't be set, because 'org join' configures the roster, data directory and key "+
				"(see --key and --password-file)", name)
		case strings.Contains(value, "'"):
			return fmt.Errorf("%s: want a value without single quotes (in a URL, write %%27)", name)
		}
	}
	all := maps.Clone(shared)
	maps.Copy(all, settings)
	return config.Validate(all)
}

func (s *service) composeFiles() ([]textfile.File, error) {
	if s.APIPort = "9000"; s.isPeerPort(s.APIPort) {
		s.APIPort = portOf(s.API)
	}
	s.API = strings.TrimPrefix(strings.Replace(s.API, "localhost:", "127.0.0.1:", 1), ":") // as Docker writes it
	// The Compose file publishes the container's port at this address.
	delete(s.settings, "GP_APIADDR")
	// The address keeps Compose from reusing the database volume of an earlier network with the same name.
	env := map[string]string{"COMPOSE_PROJECT_NAME": s.Network + "-" + strings.ToLower(s.Address.Short()[2:])}
	if s.Postgres = s.settings["GP_DATABASEURL"]+s.settings["GP_DATABASEURL_FILE"] == ""; s.Postgres {
		env["DB_OWNER_PASSWORD"] = rand.Text()
		env["DB_NODE_PASSWORD"] = rand.Text()
	}
	relative := func(path string) (string, error) {
		if filepath.IsAbs(path) {
			return path, nil
		}
		return "./" + filepath.Clean(path), nil // otherwise Compose takes it for the name of a volume
	}
	if err := s.rewritePaths(relative); err != nil {
		return nil, err
	}
	text, err := textfile.Render(templates, "docker-compose.yaml", s)
	return []textfile.File{
		textfile.Public("docker-compose.yaml", text),
		textfile.Secret(".env", "# SECRET. Read by Docker Compose.\n"+formatSettings(env)),
	}, err
}

func (s *service) systemdFiles() ([]textfile.File, error) {
	var err error
	if s.Binary, err = os.Executable(); err != nil {
		return nil, fmt.Errorf("locate this program: %w", err)
	}
	s.Dir = "."
	if err := s.rewritePaths(filepath.Abs); err != nil {
		return nil, err
	}
	maps.Copy(s.settings, map[string]string{
		"GP_SIGNERS": filepath.Join(s.Dir, acceptedDir, rosterFile),
		"GP_DATADIR": filepath.Join(s.Dir, "data"),
	})
	if s.RemoteKey == "" {
		s.settings["GP_KEYFILE"] = s.KeyFile
	} else if s.KeyFile != "" {
		s.settings["GP_REMOTEKEY"] = "command://" + s.KeyFile
	}
	if s.PasswordFile != "" {
		s.settings["GP_KEYPASSWORD_FILE"] = s.PasswordFile
	}
	text, err := textfile.Render(templates, "gossip-price.service", s)
	return []textfile.File{textfile.Public(UnitName(s.Network), text)}, err
}

// UnitName returns the file name of a network's systemd unit.
func UnitName(network string) string { return "gossip-price-" + network + ".service" }

// plainPath matches the paths that need no escaping in a unit or a Compose file.
var plainPath = regexp.MustCompile(`^[\pL\w./+@-]+$`)

// rewritePaths applies rewrite to each path that the templates use, and checks the results.
func (s *service) rewritePaths(rewrite func(string) (string, error)) (failure error) {
	apply := func(path string) string {
		if path == "" {
			return ""
		}
		path, err := rewrite(path)
		if err != nil {
			failure = fmt.Errorf("resolve path: %w", err)
		} else if !plainPath.MatchString(path) {
			failure = fmt.Errorf("%q: use a path without spaces or special characters", path)
		}
		return path
	}
	s.Dir, s.Binary, s.KeyFile, s.PasswordFile = apply(s.Dir), apply(s.Binary), apply(s.KeyFile), apply(s.PasswordFile)
	for name, path := range s.Files {
		s.Files[name] = apply(path)
	}
	return failure
}

//go:embed template
var templates embed.FS
