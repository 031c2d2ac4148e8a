package org_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/test/message"
)

func TestNewCreatesFilesWithPrivateModes(t *testing.T) {
	t.Parallel()
	o := newOrg(t, 3)
	info, err := os.Stat(o.Dir)
	if err != nil || info.Mode() != fs.ModeDir|0o700 {
		t.Errorf("directory mode = %v, %v, want drwx------", info.Mode(), err)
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
			t.Errorf("%s: mode = %v, %v, want %v", e.Name(), info.Mode(), err, want)
		}
	}
	want := []string{
		".env", ".gitignore", ".roster", "README.txt", "bootstrap.env", "db.env", "docker-compose.yaml",
		"local.sh", "migrate.env", "network.env", "node1.env", "node2.env", "node3.env", "roster.txt",
	}
	if !slices.Equal(names, want) {
		t.Errorf("files = %v, want %v", names, want)
	}
	above, err := os.ReadDir(filepath.Dir(o.Dir))
	if err != nil || len(above) != 1 {
		t.Errorf("parent directory = %v, %v, want only the new directory", above, err)
	}
}

// With a quorum of more than two thirds, any two quorums overlap in more nodes than can be Byzantine.
func TestNewChoosesByzantineSafeQuorum(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[int]int{org.MinNodes: 3, 4: 3, 5: 4, 6: 5, 7: 5, 10: 7, 16: 11, org.MaxNodes: 21} {
		o := newOrg(t, nodes)
		if faulty := (nodes - 1) / 3; o.Quorum != want || 2*o.Quorum-nodes <= faulty || len(o.Signers) != nodes {
			t.Errorf("%d nodes: quorum %d of %d signers, want %d", nodes, o.Quorum, len(o.Signers), want)
		}
	}
}

// Without a quorum line, readers assume 3 for up to four members, and reject a roster to which someone adds a fifth.
// A line quorum=3 would make them accept 3 of 5.
func TestRosterStatesQuorumUnlessItIsThree(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[int][]string{3: nil, 4: nil, 5: {"quorum=4"}, 7: {"quorum=5"}} {
		text := read(t, newOrg(t, nodes).Dir)["roster.txt"]
		if got := regexp.MustCompile(`(?m)^quorum=.*`).FindAllString(text, -1); !slices.Equal(got, want) {
			t.Errorf("%d nodes: got quorum lines %q, want %q", nodes, got, want)
		}
	}
}

// Earlier directories have the quorum in network.env too.
func TestMembersAddedByHandNeedAQuorum(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		nodes         int
		setting, line string
		want          string // in the error, or empty for none
	}{
		{4, "", "", "7 members…safe quorum is 5"},
		{4, "3", "", "3…7 members…quorum=5 from="},
		{5, "", "", "4…8 members…quorum=6 from="},
		{4, "5", "", ""},
		{4, "3", "quorum=3\n", ""},
		{4, "3", "quorum=3\nquorum=5 from=2026-12-24T12:00:00Z\n", ""},
		{5, "", "quorum=6 from=2026-12-24T12:00:00Z\n", ""},
	} {
		dir := newOrg(t, test.nodes).Dir
		write(t, dir, "roster.txt", read(t, dir)["roster.txt"]+fmt.Sprintf("0x%040d\n0x%040d\n0x%040d\n", 1, 2, 3)+test.line)
		settings, err := org.ReadSettings(dir)
		if err != nil || settings["GP_MINIMUMSIGNERCOUNT"] != "" {
			t.Fatalf("got the settings %v (error: %v), want no quorum", settings, err)
		}
		quorum, _ := strconv.Atoi(test.setting)
		_, err = roster.Open(settings["GP_SIGNERS"], quorum, morning())
		if (err == nil) != (test.want == "") || err != nil && !message.Mentions(err.Error(), test.want) {
			t.Errorf("%+v: got the error %v", test, err)
		}
	}
}

// Two organisations with the same name share neither a secret nor the Compose project name, which identifies their
// volumes.
func TestSameNameOrganisationsShareNoSecrets(t *testing.T) {
	t.Parallel()
	one, other := read(t, newOrg(t, 4).Dir), read(t, newOrg(t, 4).Dir)
	for _, own := range append(secretsOf(t, one), one[".env"]) {
		for name, content := range other {
			if strings.Contains(content, own) {
				t.Errorf("%s contains %q, which belongs to another organisation", name, own)
			}
		}
	}
}

func TestNewRejectsInvalidOptions(t *testing.T) {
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
		"no name":           {org.Options{Nodes: 4, Dir: fresh}, global.ErrUsage},
		"capitals":          {org.Options{Name: "Acme", Nodes: 4, Dir: fresh}, global.ErrUsage},
		"long":              {org.Options{Name: strings.Repeat("a", 33), Nodes: 4, Dir: fresh}, global.ErrUsage},
		"line feed":         {org.Options{Name: "acme\n", Nodes: 4, Dir: fresh}, global.ErrUsage},
		"few nodes":         {org.Options{Name: "acme", Nodes: 2, Dir: fresh}, global.ErrUsage},
		"many nodes":        {org.Options{Name: "acme", Nodes: 65, Dir: fresh}, global.ErrUsage},
		"directory exists":  {org.Options{Name: "acme", Nodes: 4, Dir: taken}, fs.ErrExist},
		"no parent":         {org.Options{Name: "acme", Nodes: 4, Dir: filepath.Join(fresh, "below")}, fs.ErrNotExist},
		"working directory": {org.Options{Name: "acme", Nodes: 4, Dir: "."}, fs.ErrExist},
	} {
		o, err := org.New(c.options)
		if !errors.Is(err, c.want) || o.Dir != "" {
			t.Errorf("%s: New = %+v, %v, want the error %v", name, o, err, c.want)
		}
	}
	if entries, err := os.ReadDir(parent); err != nil || len(entries) != 1 {
		t.Errorf("parent directory = %v, %v, want only the directory that existed before", entries, err)
	}
}

// The result of New gets printed and logged, so it must not contain any value from the secret files.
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
			t.Errorf("secret %.8s... appears in the result of New or in a public file", secret)
		}
	}
}

// This test loads the settings as each node would. It sets environment variables, so it can't run in parallel.
func TestGeneratedSettingsMatchOrganisation(t *testing.T) {
	o := newOrg(t, 4)
	files := read(t, o.Dir)
	t.Setenv("HOME", t.TempDir())
	migration, err := load(t, settings(t, files["migrate.env"]))
	if err != nil || migration.DatabaseURL == "" || migration.NodeDatabaseURL == "" {
		t.Errorf("load migrate.env: error = %v, want no error and both database URLs set", err)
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
			t.Errorf("%s: network %s, quorum %d, signers %v, key of %d bytes; want %s, %d, %v, 32",
				name, cfg.Network, cfg.MinimumSignerCount, cfg.Signers, len(cfg.NetworkKey), o.Name, o.Quorum, o.Signers)
		}
		if name == "bootstrap" {
			id, err := nodekey.PeerID(cfg.PrivateKey)
			if err != nil || id.String() != o.Bootstrap || !cfg.Bootstrap || len(cfg.BootstrapAddr) > 0 || cfg.DatabaseURL != "" {
				t.Errorf("bootstrap node: ID %s (%v), peers %v; want ID %s in bootstrap mode, without peers or a database",
					id, err, cfg.BootstrapAddr, o.Bootstrap)
			}
			continue
		}
		if cfg.Bootstrap || len(cfg.BootstrapAddr) != 1 || cfg.BootstrapAddr[0].ID.String() != o.Bootstrap || cfg.DatabaseURL == "" {
			t.Errorf("%s: bootstrap peers = %v, want a regular node with a database and the single peer %s",
				name, cfg.BootstrapAddr, o.Bootstrap)
		}
		if own := cfg.PrivateKey.Address(); own != o.Signers[i] || !strings.Contains(files["roster.txt"], own.String()+" # "+name) {
			t.Errorf("%s signs as %s, want %s, listed under that name in roster.txt", name, own, o.Signers[i])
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
		t.Errorf("unknown settings %v, want none", slices.Collect(maps.Keys(set)))
	}
	return config.Load()
}

// Only the database and the migration get the owner's password. The nodes use a separate role.
func TestNodesDoNotGetDatabaseOwnerPassword(t *testing.T) {
	t.Parallel()
	files := read(t, newOrg(t, 4).Dir)
	migrate := settings(t, files["migrate.env"])
	owner, node := parse(t, migrate["GP_DATABASEURL"]), parse(t, migrate["GP_NODEDATABASEURL"])
	ownerPassword, _ := owner.User.Password()
	nodePassword, _ := node.User.Password()
	if ownerPassword == nodePassword || len(ownerPassword) < 26 || len(nodePassword) < 26 ||
		owner.User.Username() == node.User.Username() {
		t.Errorf("owner = %s, nodes = %s, want different users with different passwords of at least 26 characters",
			owner, node)
	}
	db := settings(t, files["db.env"])
	if db["POSTGRES_PASSWORD"] != ownerPassword || owner.Path != "/"+db["POSTGRES_DB"] {
		t.Errorf("migration URL = %s, want the password and database from db.env: %v", owner, db)
	}
	for name, content := range files {
		if name != "db.env" && name != "migrate.env" && strings.Contains(content, ownerPassword) {
			t.Errorf("%s has the owner's password", name)
		}
		if strings.HasPrefix(name, "node") && settings(t, content)["GP_DATABASEURL"] != migrate["GP_NODEDATABASEURL"] {
			t.Errorf("%s: GP_DATABASEURL differs from GP_NODEDATABASEURL in migrate.env", name)
		}
	}
}

func parse(t *testing.T, s string) *url.URL {
	t.Helper()
	u, err := url.Parse(s)
	if err != nil || u.User == nil {
		t.Fatalf("parse %q: error = %v, want a database URL with a user", s, err)
	}
	return u
}

// Several callers create the same directory at once. Exactly one succeeds, and the directory holds its files.
func TestConcurrentNewHasOneWinner(t *testing.T) {
	t.Parallel()
	const callers = 8
	parent := t.TempDir()
	created, errs := make([]org.Organisation, callers), make([]error, callers)
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() {
			created[i], errs[i] = org.New(org.Options{Name: "acme", Nodes: 3, Dir: filepath.Join(parent, "acme")})
		})
	}
	all.Wait()
	winners := 0
	for i, err := range errs {
		if err != nil {
			continue
		}
		winners++
		if roster := read(t, created[i].Dir)["roster.txt"]; !strings.Contains(roster, created[i].Signers[0].String()) {
			t.Errorf("roster = %q, want it to contain %s", roster, created[i].Signers[0])
		}
	}
	if winners != 1 {
		t.Errorf("%d callers succeeded, want 1; errors: %v", winners, errs)
	}
	if entries, err := os.ReadDir(parent); err != nil || len(entries) != 1 {
		t.Errorf("parent directory = %v, %v, want only the winner's directory", entries, err)
	}
}

// newOrg creates an organisation in a temporary directory.
func newOrg(t *testing.T, nodes int) org.Organisation {
	t.Helper()
	o, err := org.New(org.Options{Name: "acme", Nodes: nodes, Dir: filepath.Join(t.TempDir(), "acme")})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// read returns the contents of all files under dir, by relative path.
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

// settings parses an env file. It fails the test if a value needs quoting, because a shell and Compose could then
// read it differently.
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
			t.Errorf("line %q is not a plain NAME=value, so a shell and Compose may read it differently", line)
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
		t.Fatalf("found %d secrets, want 17", len(found))
	}
	return found
}

// A contract must not get a lower quorum than the one that the operator has stated.
func TestReadNetworkRejectsAQuorumThatTheRosterOverrides(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 5).Dir
	replace(t, dir, "network.env", "GP_PAIRS=", "GP_MINIMUMSIGNERCOUNT=5\nGP_PAIRS=")
	const want = "GP_MINIMUMSIGNERCOUNT=5…quorum of 4…org change --quorum 5"
	if _, err := org.ReadNetwork(dir, morning()); err == nil || !message.Mentions(err.Error(), want) {
		t.Errorf("ReadNetwork = %v, want an error that mentions %s", err, want)
	}
	if _, err := org.Change(org.ChangeOptions{Dir: dir, Quorum: 5}, morning()); err != nil {
		t.Fatal(err)
	}
	if _, err := org.ReadNetwork(dir, morning()); err != nil {
		t.Errorf("after the remedy, ReadNetwork = %v, want no error", err)
	}
}

func TestMembersAddedByHandAfterAChangeCannotSplitTheQuorum(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"\n", " from=2027-01-01T00:00:00Z\n"} {
		dir := newOrg(t, 4).Dir
		change(t, dir, request("node5", "", 0))
		write(t, dir, "roster.txt", read(t, dir)["roster.txt"]+fmt.Sprintf("0x%040d%s0x%040d%s0x%040d%s", 1, end, 2, end, 3, end))
		const want = "4 is unsafe for 8 members…quorum=6 from="
		if _, err := org.ReadNetwork(dir, morning()); !message.Mentions(fmt.Sprint(err), want) {
			t.Errorf("with lines that end in %q: got the error %v, want %s", end, err, want)
		}
	}

	dir := newOrg(t, 4).Dir
	change(t, dir, request("node5 node6 node7", "", 3))
	if _, err := org.ReadNetwork(dir, morning()); err != nil {
		t.Errorf("with a quorum that the user chose: got the error %v, want none", err)
	}
}
