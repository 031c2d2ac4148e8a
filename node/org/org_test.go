package org_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/org"
)

func TestFilesAndModes(t *testing.T) {
	t.Parallel()
	o := newOrg(t, 3)
	info, err := os.Stat(o.Dir)
	if err != nil || info.Mode() != fs.ModeDir|0o700 {
		t.Errorf("folder: %v, %v", info.Mode(), err)
	}
	entries, err := os.ReadDir(o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
		want := fs.FileMode(0o600)
		if e.Name() == ".roster" {
			want = fs.ModeDir | 0o755
		}
		if info, err := e.Info(); err != nil || info.Mode() != want {
			t.Errorf("%s: %v, %v", e.Name(), info.Mode(), err)
		}
	}
	want := []string{
		".env", ".gitignore", ".roster", "README.txt", "bootstrap.env", "db.env", "docker-compose.yaml",
		"local.sh", "migrate.env", "network.env", "node1.env", "node2.env", "node3.env", "roster.txt",
	}
	if !slices.Equal(names, want) {
		t.Errorf("made %v, want %v", names, want)
	}
	above, err := os.ReadDir(filepath.Dir(o.Dir))
	if err != nil || len(above) != 1 {
		t.Errorf("beside the folder: %v, %v", above, err)
	}
}

// Two thirds plus one, whatever the number of nodes: two quorums share more nodes than may lie.
func TestQuorum(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[int]int{org.MinNodes: 3, 4: 3, 5: 4, 6: 5, 7: 5, 10: 7, 16: 11, org.MaxNodes: 21} {
		o := newOrg(t, nodes)
		if liars := (nodes - 1) / 3; o.Quorum != want || 2*o.Quorum-nodes <= liars || len(o.Signers) != nodes {
			t.Errorf("%d nodes: quorum %d of %d signers, want %d", nodes, o.Quorum, len(o.Signers), want)
		}
	}
}

// Readers assume a quorum of 3, and release 64e38eb can't read a quorum line.
func TestRosterStatesQuorumUnlessItIsThree(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[int][]string{3: nil, 4: nil, 5: {"quorum=4"}, 7: {"quorum=5"}} {
		text := read(t, newOrg(t, nodes).Dir)["roster.txt"]
		if got := regexp.MustCompile(`(?m)^quorum=.*`).FindAllString(text, -1); !slices.Equal(got, want) {
			t.Errorf("%d nodes: got quorum lines %q, want %q", nodes, got, want)
		}
	}
}

// Nothing of two organisations of one name is the same: no secret, and no name of compose, by which volumes are found.
func TestNothingShared(t *testing.T) {
	t.Parallel()
	one, other := read(t, newOrg(t, 4).Dir), read(t, newOrg(t, 4).Dir)
	for _, own := range append(secretsOf(t, one), one[".env"]) {
		for name, content := range other {
			if strings.Contains(content, own) {
				t.Errorf("%s has %q of another organisation", name, own)
			}
		}
	}
}

func TestRefused(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	taken := filepath.Join(parent, "taken")
	if err := os.Mkdir(taken, 0o755); err != nil {
		t.Fatal(err)
	}
	fresh := filepath.Join(parent, "fresh")
	for name, c := range map[string]struct {
		options org.Options
		want    error
	}{
		"no name":       {org.Options{Nodes: 4, Dir: fresh}, global.ErrUsage},
		"capitals":      {org.Options{Name: "Acme", Nodes: 4, Dir: fresh}, global.ErrUsage},
		"long":          {org.Options{Name: strings.Repeat("a", 33), Nodes: 4, Dir: fresh}, global.ErrUsage},
		"line feed":     {org.Options{Name: "acme\n", Nodes: 4, Dir: fresh}, global.ErrUsage},
		"few nodes":     {org.Options{Name: "acme", Nodes: 2, Dir: fresh}, global.ErrUsage},
		"many nodes":    {org.Options{Name: "acme", Nodes: 65, Dir: fresh}, global.ErrUsage},
		"folder":        {org.Options{Name: "acme", Nodes: 4, Dir: taken}, fs.ErrExist},
		"no parent":     {org.Options{Name: "acme", Nodes: 4, Dir: filepath.Join(fresh, "below")}, fs.ErrNotExist},
		"working place": {org.Options{Name: "acme", Nodes: 4, Dir: "."}, fs.ErrExist},
	} {
		o, err := org.New(c.options)
		if !errors.Is(err, c.want) || o.Dir != "" {
			t.Errorf("%s: %+v, %v, want %v", name, o, err, c.want)
		}
	}
	if entries, err := os.ReadDir(parent); err != nil || len(entries) != 1 {
		t.Errorf("left: %v, %v", entries, err)
	}
}

// What New returns may be shown and logged: it holds no value of the secret files.
func TestOrganisationHasNoSecrets(t *testing.T) {
	t.Parallel()
	o := newOrg(t, 4)
	returned, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	files := read(t, o.Dir)
	public := string(returned) + files["network.env"] + files["roster.txt"] + files["README.txt"] +
		files["docker-compose.yaml"] +
		files["local.sh"] + files[".env"] + files[".gitignore"]
	for _, secret := range secretsOf(t, files) {
		if strings.Contains(strings.ToLower(public), strings.ToLower(secret[:8])) {
			t.Error("a secret is returned, or is in a file that is not secret")
		}
	}
}

// TestSettingsLoad reads the settings as each node gets them: they are those that New has returned. It sets the
// environment, so it does not run in parallel.
func TestSettingsLoad(t *testing.T) {
	o := newOrg(t, 4)
	files := read(t, o.Dir)
	t.Setenv("HOME", t.TempDir())
	migration, err := load(t, settings(t, files["migrate.env"]))
	if err != nil || migration.DatabaseURL == "" || migration.NodeDatabaseURL == "" {
		t.Errorf("migrate: %v", err)
	}
	for i, name := range []string{"node1", "node2", "node3", "node4", "bootstrap"} {
		set := settings(t, files["network.env"])
		maps.Copy(set, settings(t, files[name+".env"]))
		cfg, err := load(t, set)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if cfg.Network != o.Name || cfg.MinimumSignerCount != o.Quorum || !slices.Equal(cfg.Signers, o.Signers) ||
			len(cfg.NetworkKey) != 32 {
			t.Errorf("%s: network %s, quorum %d, signers %v, key of %d bytes",
				name, cfg.Network, cfg.MinimumSignerCount, cfg.Signers, len(cfg.NetworkKey))
		}
		if name == "bootstrap" {
			id, err := node.PeerID(cfg.PrivateKey)
			if err != nil || id.String() != o.Bootstrap || !cfg.Bootstrap || len(cfg.BootstrapAddr) > 0 || cfg.DatabaseURL != "" {
				t.Errorf("bootstrap node %s at %v, New says %s: %v", id, cfg.BootstrapAddr, o.Bootstrap, err)
			}
			continue
		}
		if cfg.Bootstrap || len(cfg.BootstrapAddr) != 1 || cfg.BootstrapAddr[0].ID.String() != o.Bootstrap || cfg.DatabaseURL == "" {
			t.Errorf("%s has the bootstrap nodes %v", name, cfg.BootstrapAddr)
		}
		if own := cfg.PrivateKey.Address(); own != o.Signers[i] || !strings.Contains(files["roster.txt"], own.String()+" # "+name) {
			t.Errorf("%s signs as %s, New says %s", name, own, o.Signers[i])
		}
	}
}

// load reads settings from an environment that has these GP_ variables and no others.
func load(t *testing.T, set map[string]string) (config.Config, error) {
	t.Helper()
	for _, s := range config.Settings() {
		t.Setenv(s.Name, set[s.Name])
		delete(set, s.Name)
	}
	if len(set) > 0 {
		t.Errorf("no settings of a node: %v", slices.Collect(maps.Keys(set)))
	}
	return config.Load()
}

// TestDatabasePasswords: the owner's goes to the database and the migration only, the nodes have one of their own.
func TestDatabasePasswords(t *testing.T) {
	t.Parallel()
	files := read(t, newOrg(t, 4).Dir)
	migrate := settings(t, files["migrate.env"])
	owner, node := parse(t, migrate["GP_DATABASEURL"]), parse(t, migrate["GP_NODEDATABASEURL"])
	ownerPassword, _ := owner.User.Password()
	nodePassword, _ := node.User.Password()
	if ownerPassword == nodePassword || len(ownerPassword) < 26 || len(nodePassword) < 26 ||
		owner.User.Username() == node.User.Username() {
		t.Error("owner and nodes need passwords and names of their own")
	}
	db := settings(t, files["db.env"])
	if db["POSTGRES_PASSWORD"] != ownerPassword || owner.Path != "/"+db["POSTGRES_DB"] {
		t.Error("the migration logs in otherwise than the database says")
	}
	for name, content := range files {
		if name != "db.env" && name != "migrate.env" && strings.Contains(content, ownerPassword) {
			t.Errorf("%s has the owner's password", name)
		}
		if strings.HasPrefix(name, "node") && settings(t, content)["GP_DATABASEURL"] != migrate["GP_NODEDATABASEURL"] {
			t.Errorf("%s has another database than the migration makes", name)
		}
	}
}

func parse(t *testing.T, s string) *url.URL {
	t.Helper()
	u, err := url.Parse(s)
	if err != nil || u.User == nil {
		t.Fatalf("no URL of a database: %v", err)
	}
	return u
}

// TestOneOfManyWins makes the same folder at once: one organisation is there, whole, and only its maker gets no error.
func TestOneOfManyWins(t *testing.T) {
	t.Parallel()
	const makers = 8
	parent := t.TempDir()
	made, errs := make([]org.Organisation, makers), make([]error, makers)
	var all sync.WaitGroup
	for i := range makers {
		all.Go(func() {
			made[i], errs[i] = org.New(org.Options{Name: "acme", Nodes: 3, Dir: filepath.Join(parent, "acme")})
		})
	}
	all.Wait()
	winners := 0
	for i, err := range errs {
		if err != nil {
			continue
		}
		winners++
		if roster := read(t, made[i].Dir)["roster.txt"]; !strings.Contains(roster, made[i].Signers[0].String()) {
			t.Errorf("the roster %q has no %s", roster, made[i].Signers[0])
		}
	}
	if winners != 1 {
		t.Errorf("%d made it: %v", winners, errs)
	}
	if entries, err := os.ReadDir(parent); err != nil || len(entries) != 1 {
		t.Errorf("left: %v, %v", entries, err)
	}
}

// newOrg makes an organisation in a folder of its own.
func newOrg(t *testing.T, nodes int) org.Organisation {
	t.Helper()
	o, err := org.New(org.Options{Name: "acme", Nodes: nodes, Dir: filepath.Join(t.TempDir(), "acme")})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// read returns the files of a folder by name.
func read(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := make(map[string]string)
	for _, e := range entries {
		if e.IsDir() {
			for name, content := range read(t, filepath.Join(dir, e.Name())) {
				files[e.Name()+"/"+name] = content
			}
			continue
		}
		content, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		files[e.Name()] = string(content)
	}
	return files
}

// settings returns the variables of a settings file, as a shell and as compose read it: values need no quotes.
func settings(t *testing.T, content string) map[string]string {
	t.Helper()
	set := make(map[string]string)
	for line := range strings.Lines(content) {
		line = strings.TrimSuffix(line, "\n")
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		if !ok || strings.ContainsAny(value, " \t'\"\\$`;&|<>()#~*[") {
			t.Errorf("a shell or compose reads this line otherwise: %s", line)
		}
		set[name] = value
	}
	return set
}

// secretsOf returns all keys and passwords.
func secretsOf(t *testing.T, files map[string]string) (found []string) {
	t.Helper()
	secret := regexp.MustCompile(`(?:_PRIVATEKEY=|_NETWORKKEY=|_PASSWORD=|://\w+:)(\w+)`)
	for _, content := range files {
		for _, match := range secret.FindAllStringSubmatch(content, -1) {
			found = append(found, match[1])
		}
	}
	if len(found) != 5+5+1+6 {
		t.Fatalf("%d secrets found", len(found))
	}
	return found
}
