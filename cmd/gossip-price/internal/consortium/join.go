package consortium

import (
	"cmp"
	"crypto/rand"
	"embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
)

// AcceptedDir contains the copy of the public directory that the node reads. Like all of a node's files, it is
// in the current directory.
const AcceptedDir = "accepted"

const fingerprintFile = AcceptedDir + "/fingerprint.txt"

// HasJoined reports whether Join has set up a node in the current directory.
func HasJoined() bool {
	_, err := os.Stat(fingerprintFile)
	return err == nil
}

// NotLoaded returns a warning for commands that read the settings, if they run in a node's directory without
// its env files. Otherwise it returns "".
func NotLoaded() string {
	if !HasJoined() || os.Getenv("GP_NETWORK") != "" {
		return ""
	}
	return `warning: this command reads environment variables, not the files in this directory.
With Compose, use: docker-compose exec node /gossip-price COMMAND
With systemd, first run: set -a; . accepted/network.env; . ./node.env
`
}

// JoinOptions describes a party's node.
type JoinOptions struct {
	Address      signing.Address
	KeyFile      string
	PasswordFile string   // empty unless the key is encrypted
	Set          []string // local settings, as NAME=VALUE
	Systemd      bool     // write a systemd unit instead of a Compose file
}

// Join writes everything that a member's node needs into the current directory, and returns the names of the
// new files. It refers to the key without copying it, and never overwrites a file.
func Join(n *Network, o JoinOptions, now time.Time) ([]string, error) {
	if !slices.Contains(n.Active(now), o.Address) {
		return nil, fmt.Errorf("the key in %s (%s) is not a member of %s: send your member line to the founder or "+
			"to any member, and ask for a new copy of the public directory", o.KeyFile, o.Address, n.Name())
	}
	s, err := newService(n, o)
	if err != nil {
		return nil, err
	}
	generate := s.composeFiles
	if o.Systemd {
		generate = s.systemdFiles
	}
	files, err := generate()
	if err != nil {
		return nil, err
	}
	const header = "# SECRET. Settings for this node only. See docs/reference/settings.md.\n"
	files = append(files, secret("node.env", header+formatSettings(s.settings)),
		file{name: "data", mode: secretDir}, file{name: AcceptedDir, mode: publicDir})
	if err := createFiles(".", slices.Concat(files, n.acceptedFiles())); err != nil {
		return nil, fmt.Errorf("write the node's files: %w; use a directory that contains only the key and the "+
			"public directory", err)
	}
	return namesOf(files), nil
}

// Update replaces the accepted copy, before, with n. The node reloads the roster by itself. restart reports
// whether other settings changed. New bootstrap nodes don't count, because new members dial the existing ones.
func Update(before, n *Network) (restart bool, err error) {
	if err := replaceFiles(".", n.acceptedFiles()); err != nil {
		return false, fmt.Errorf("install the change: %w", err)
	}
	differs := func(name string) bool { return name != "GP_BOOTSTRAPADDR" && before.settings[name] != n.settings[name] }
	return slices.ContainsFunc(sharedSettings, differs), nil
}

// acceptedFiles drops the comment lines, because env file parsers disagree on where one ends. The settings come
// last, so that repeating an interrupted update still asks for a restart.
func (n *Network) acceptedFiles() []file {
	return []file{
		public(filepath.Join(AcceptedDir, rosterFile), n.plainRoster()),
		public(fingerprintFile, n.Fingerprint()+"\n"),
		public(filepath.Join(AcceptedDir, settingsFile), formatSettings(n.settings)),
	}
}

// service is the input to the templates.
type service struct {
	JoinOptions
	Network     string
	UID, GID    int    // the node runs as the user who owns the key
	Port        string // for peers; empty if the member has no host
	API         string // Compose only
	Postgres    bool   // Compose only: run a database beside the node
	Dir, Binary string // systemd only

	settings map[string]string // the content of node.env
}

var tcpPort = regexp.MustCompile(`/tcp/(\d+)`)

func newService(n *Network, o JoinOptions) (*service, error) {
	s := &service{JoinOptions: o, Network: n.Name(), UID: os.Getuid(), GID: os.Getgid()}
	var defaults []string
	endpoint := withoutPeerID(n.endpointOf(o.Address))
	if port := tcpPort.FindStringSubmatch(endpoint); port != nil {
		s.Port = port[1]
		defaults = append(defaults, "GP_EXTERNALADDR="+endpoint,
			fmt.Sprintf("GP_CONNECTIONADDR=/ip4/0.0.0.0/tcp/%s,/ip6/::/tcp/%[1]s", s.Port))
	}
	var err error
	s.settings, err = parseSettings(append(defaults, o.Set...))
	if err == nil {
		err = checkLocal(s.settings)
	}
	if err != nil {
		return nil, usagef("--set: %v", err)
	}
	return s, nil
}

func checkLocal(settings map[string]string) error {
	managed := []string{
		"GP_SIGNERS", "GP_ROSTERFILE", "GP_MINIMUMSIGNERCOUNT", "GP_PRIVATEKEY", "GP_PRIVATEKEY_FILE",
		"GP_KEYFILE", "GP_KEYPASSWORD_FILE", "GP_DATADIR",
	}
	for name, value := range settings {
		switch {
		case slices.Contains(sharedSettings, name):
			return fmt.Errorf("%s must be the same for all members, so it belongs in %s", name, settingsFile)
		case slices.Contains(managed, name):
			return fmt.Errorf("%s can't be set, because 'org join' configures the roster, data directory and key "+
				"(see --key and --password-file)", name)
		case strings.Contains(value, "'"):
			return fmt.Errorf("%s: want a value without single quotes (in a URL, write %%27)", name)
		}
	}
	return config.Validate(settings)
}

func (s *service) composeFiles() ([]file, error) {
	s.API = cmp.Or(s.settings["GP_APIADDR"], config.Default().APIAddr)
	s.API = strings.TrimPrefix(strings.Replace(s.API, "localhost:", "127.0.0.1:", 1), ":") // as Docker writes it
	delete(s.settings, "GP_APIADDR")                                                       // the Compose file publishes the container's port at this address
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
	if err := rewritePaths(relative, &s.KeyFile, &s.PasswordFile); err != nil {
		return nil, err
	}
	text, err := s.render("docker-compose.yaml")
	return []file{
		public("docker-compose.yaml", text), secret(".env", "# SECRET. Read by Docker Compose.\n"+formatSettings(env)),
	}, err
}

func (s *service) systemdFiles() ([]file, error) {
	var err error
	if s.Binary, err = os.Executable(); err != nil {
		return nil, fmt.Errorf("locate this program: %w", err)
	}
	s.Dir = "."
	if err := rewritePaths(filepath.Abs, &s.Dir, &s.Binary, &s.KeyFile, &s.PasswordFile); err != nil {
		return nil, err
	}
	maps.Copy(s.settings, map[string]string{
		"GP_SIGNERS": filepath.Join(s.Dir, AcceptedDir, rosterFile),
		"GP_KEYFILE": s.KeyFile,
		"GP_DATADIR": filepath.Join(s.Dir, "data"),
	})
	if s.PasswordFile != "" {
		s.settings["GP_KEYPASSWORD_FILE"] = s.PasswordFile
	}
	text, err := s.render("gossip-price.service")
	return []file{public(UnitName(s.Network), text)}, err
}

// UnitName returns the file name of a network's systemd unit.
func UnitName(network string) string { return "gossip-price-" + network + ".service" }

// plainPath matches the paths that need no escaping in a unit or a Compose file.
var plainPath = regexp.MustCompile(`^[\pL\w./+@-]+$`)

// rewritePaths applies rewrite to each path that is not empty, and checks the results.
func rewritePaths(rewrite func(string) (string, error), paths ...*string) (err error) {
	for _, path := range paths {
		if *path == "" {
			continue
		}
		if *path, err = rewrite(*path); err != nil {
			return fmt.Errorf("resolve path: %w", err)
		}
		if !plainPath.MatchString(*path) {
			return fmt.Errorf("%q: use a path without spaces or special characters", *path)
		}
	}
	return nil
}

//go:embed template
var templates embed.FS

func (s *service) render(name string) (string, error) {
	var text strings.Builder
	parsed, err := template.ParseFS(templates, "template/"+name)
	if err == nil {
		err = parsed.Execute(&text, s)
	}
	return text.String(), err
}
