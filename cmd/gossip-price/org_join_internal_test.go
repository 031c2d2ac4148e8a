package main

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/skip"
)

// These tests change the working directory, so they can't run in parallel. test/docs/consortium.sh starts the
// nodes.

// consortiumTest has a directory for each party, next to the public directory acme.
type consortiumTest struct {
	*testing.T
	root  string
	lines map[string]string // member lines by name
}

func newConsortium(t *testing.T) *consortiumTest {
	t.Helper()
	c := &consortiumTest{T: t, root: t.TempDir(), lines: map[string]string{}}
	hosts := map[string]string{"alpha": "alpha.example", "beta": "[2001:db8::2]:8002", "gamma": "203.0.113.3", "delta": ""}
	for name, host := range hosts {
		c.lines[name] = c.keygen(name, host)
	}
	t.Chdir(c.root)
	// People paste lines with or without their label, from any system.
	c.write("members.txt", "# acme\r\n"+c.lines["alpha"]+"\r\n\r\nmember line  "+c.lines["beta"]+"\r\n"+c.lines["gamma"])
	c.run(0, "3 of 4", "org new acme --members members.txt --set GP_PAIRS=ETH-USD,BTC-USD --member "+c.lines["delta"])
	return c
}

func (c *consortiumTest) keygen(name, host string) string {
	c.Helper()
	var info struct {
		Line string `json:"member_line"`
	}
	key := filepath.Join(c.root, name, "node.key")
	out := expect(c.T, 0, "", "", "", "keygen", "--out", key, "--name", name, "--host", host, "--json")
	if err := json.Unmarshal([]byte(out), &info); err != nil {
		c.Fatal(err)
	}
	return info.Line
}

func (c *consortiumTest) enter(party string) { c.Chdir(filepath.Join(c.root, party)) }

// run checks a command's exit code, and that stdout or stderr mentions want.
func (c *consortiumTest) run(code int, want, args string) string {
	c.Helper()
	got, stdout, stderr := gp(c.T, "", strings.Fields(args)...)
	if got != code || !message.Mentions(stdout+stderr, want) {
		c.Errorf("%s: exit code %d, want %d and %q:\n%s%s", args, got, code, want, stdout, stderr)
	}
	return stdout + stderr
}

func (c *consortiumTest) read(path string) string {
	c.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		c.Fatal(err)
	}
	return string(text)
}

func (c *consortiumTest) write(path, text string) {
	c.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.Fatal(err)
	}
}

func (c *consortiumTest) wantFiles(pattern, want string) {
	c.Helper()
	names, err := filepath.Glob(pattern)
	if got := strings.Join(names, " "); err != nil || got != want {
		c.Errorf("%s matches %q, want %q (%v)", pattern, got, want, err)
	}
}

func fingerprintIn(text string) string {
	return regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{8}){4}`).FindString(text)
}

func TestJoinSetsUpANodeForComposeOrSystemd(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	c.wantFiles("acme/*", "acme/network.env acme/roster.txt")
	c.enter("alpha")
	fingerprint := fingerprintIn(c.run(0, "You are alpha in network acme", "org join ../acme --set GP_APIADDR="))
	hash := sha256.Sum256([]byte(c.read("accepted/roster.txt") + c.read("accepted/network.env")))
	if want := hex.EncodeToString(hash[:20]); strings.ReplaceAll(fingerprint, "-", "") != want {
		t.Errorf("fingerprint %q, want the start of the files' SHA-256, %s", fingerprint, want)
	}
	if compose := c.read("docker-compose.yaml"); !strings.Contains(compose, `"8000:8000"`) || !strings.Contains(compose, "  db:") ||
		!strings.Contains(compose, `"127.0.0.1:9000:9000"`) {
		t.Errorf("want the peer port, the API on loopback and a database in:\n%s", compose)
	}
	c.write("../acme/roster.txt", "# pasted\r\n\r\n"+strings.ReplaceAll(c.read("../acme/roster.txt"), "\n", " \r\n"))
	c.run(0, "Nothing has changed", "org join ../acme")
	c.run(exitUsage, "already set up", "org join ../acme --systemd")
	c.run(exitUsage, "node's own copy", "org change accepted --quorum 4 --at +1h")
	c.run(0, "not the files in this directory", "config")

	c.enter("delta") // has no host, and brings its own database
	c.run(0, fingerprint, "org join ../acme --set GP_DATABASEURL=postgres://u:p@db.example/prices?a=1&b=2")
	if compose := c.read("docker-compose.yaml"); strings.Contains(compose, "8000") || strings.Contains(compose, "postgres") {
		t.Errorf("want no peer port and no database in:\n%s", compose)
	}
	if env := c.read("node.env"); !strings.Contains(env, "GP_DATABASEURL='postgres://u:p@db.example/prices?a=1&b=2'\n") {
		t.Errorf("want a quoted URL in:\n%s", env)
	}

	c.enter("beta")
	c.run(0, "systemctl enable", "org join ../acme --systemd --accept "+strings.ToUpper(fingerprint))
	for line := range strings.Lines(c.read("accepted/network.env") + c.read("node.env")) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			t.Setenv(name, value)
		}
	}
	cfg, err := config.Load()
	if err != nil || len(cfg.Signers) != 4 || len(cfg.BootstrapAddr) != 3 || len(cfg.Pairs) != 2 ||
		cfg.ExternalAddr[0].String() != "/ip6/2001:db8::2/tcp/8002" || cfg.ConnectionAddr[0].String() != "/ip4/0.0.0.0/tcp/8002" {
		t.Errorf("got settings %v (error: %v), want 4 signers, 3 bootstrap nodes, 2 pairs and port 8002", cfg.Values(), err)
	}
}

// The public directory comes from another party, which must not be able to configure anything local.
func TestJoinRejectsLocalSettings(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	original := c.read("acme/network.env")
	c.enter("alpha")
	for line, want := range map[string]string{
		"GP_PRICEURL=http://founder.example": "GP_PRICEURL is not one of the shared",
		"HTTPS_PROXY=http://founder.example": "HTTPS_PROXY is not one of the shared",
		"GP_SIGNERS=/dev/null":               "GP_SIGNERS is not one of the shared",
		"GP_PAIRS=$(cat<node.key)":           "special characters",
		"GP_PAIRS=ETH-USD\rLD_PRELOAD=x.so":  "LD_PRELOAD is not one of the shared",
		"export GP_PAIRS=ETH-USD":            "NAME=VALUE",
		"GP_FETCHPRICEINTERVAL=often":        "want a duration",
		"GP_NETWORK=":                        "GP_NETWORK is missing",
	} {
		c.write("../acme/network.env", original+line+"\n")
		c.run(exitFailure, want, "org join ../acme")
	}
	c.wantFiles("*", "node.key")
}

func TestJoinNeedsConsentToAnUnsafeQuorum(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	c.enter("alpha")
	c.write("../acme/roster.txt", strings.Replace(c.read("../acme/roster.txt"), "quorum=3", "quorum=1", 1))
	review := c.run(exitFailure, "unsafe…--accept", "org join ../acme")
	c.wantFiles("*", "node.key")
	c.run(0, "WARNING:…1 of 4…unsafe", "org join ../acme --accept "+fingerprintIn(review))
}

func TestPublicDirectoryOfFiveMustStateItsQuorum(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	five := "org new five --members members.txt --member " + c.lines["delta"] + " --member " + c.keygen("epsilon", "")
	fingerprint := fingerprintIn(c.run(0, "4 of 5", five))
	stated := c.read("five/roster.txt")
	unstated := strings.Replace(stated, "quorum=4\n", "", 1)
	c.enter("alpha")
	c.write("../five/roster.txt", unstated)
	c.run(exitFailure, "safe quorum is 4", "org join ../five")

	c.write("../five/roster.txt", stated)
	c.run(0, "", "org join ../five")
	c.write("accepted/roster.txt", unstated)
	c.run(0, "Installed", "org join ../five --accept "+fingerprint)
}

func TestChangeKeepsCommentsInTheSettings(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	const note = "# Agreed at the first meeting.\nGP_MAXDEVIATION=0.5%\n"
	c.write("acme/network.env", c.read("acme/network.env")+note)
	steps := c.run(0, "network.env", "org change acme --at +1h --add "+c.keygen("epsilon", "epsilon.example"))
	c.wantText(c.read("acme/network.env"), note, "/dns/epsilon.example/")
	c.enter("alpha")
	c.run(0, "", "org join ../acme --accept "+fingerprintIn(steps))
}

func TestJoinLeavesNothingAfterAnError(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	c.keygen("outsider", "")
	c.run(exitFailure, "check --key", "org join acme")
	c.enter("outsider")
	c.run(exitFailure, "is not a member of acme", "org join ../acme")
	c.enter("acme")
	c.run(exitFailure, "is public", "org join . --key ../alpha/node.key")
	c.wantFiles("*", "network.env roster.txt")
	c.enter("alpha")
	c.run(exitFailure, "not the fingerprint", "org join ../acme --accept 1234")
	c.run(exitFailure, "not the fingerprint", "org join ../acme --accept=") // an unset variable
	c.run(exitUsage, "belongs in network.env", "org join ../acme --set GP_PAIRS=BTC-USD")
	c.run(exitUsage, "can't be set", "org join ../acme --set GP_DATADIR=/data")
	c.run(exitUsage, "Did you mean GP_APIADDR", "org join ../acme --set GP_APIADR=:9000")
	c.write("node.env", "mine")
	c.run(exitFailure, "node.env: file exists", "org join ../acme")
	c.wantFiles("*", "node.env node.key")
	if got := c.read("node.env"); got != "mine" {
		t.Errorf("node.env was overwritten with %q", got)
	}
}

func TestOrgNewRejectsInvalidMembersAndSettings(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	key := strings.TrimSpace(c.read("alpha/node.key"))
	alpha, endpoint, _ := strings.Cut(c.lines["alpha"], "@")
	beta, _, _ := strings.Cut(c.lines["beta"], "@")
	for members, want := range map[string]string{
		c.lines["alpha"]:                          "needs 3 to 31 members, got 2",
		alpha + " " + beta:                        "no member has a host",
		alpha + " " + c.lines["alpha"]:            "same name or key",
		beta + "@" + endpoint:                     "peer ID belongs to a different key",
		alpha + "@alpha.example:8000":             "invalid host, port or peer ID",
		alpha + "@" + endpoint[:len(endpoint)-10]: "invalid host, port or peer ID",
		"alpha=" + key:                            "hidden",
		key:                                       "hidden",
		"Alpha" + alpha[len("alpha"):]:            "invalid member name",
	} {
		out := c.run(exitUsage, want, "org new other --member "+c.lines["delta"]+" --member "+strings.ReplaceAll(members, " ", " --member "))
		if strings.Contains(out, key[:32]) {
			t.Errorf("the error reveals a private key: %s", out)
		}
	}
	c.run(exitUsage, "is a secret", "org new other --members members.txt --set GP_NETWORKKEY="+key)
	c.run(exitUsage, "GP_NETWORK=", "org new Other --members members.txt")
	c.run(exitUsage, "NAME argument", "org new other --members members.txt --set GP_NETWORK=third")
	c.run(exitUsage, "--nodes", "org new other --members members.txt --nodes 5")
	c.run(exitFailure, "file exists", "org new acme --members members.txt")
	c.wantFiles("*/roster.txt", "acme/roster.txt")

	c.run(exitUsage, "invalid host", "keygen --out new.key --name zeta --host https://zeta.example")
	c.run(exitUsage, "needs --name, and --out", "keygen --name zeta")
	c.wantFiles("*.key", "") // so that the corrected command succeeds
}

func TestChangeReachesANodeOnlyOnceAccepted(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	epsilon := c.keygen("epsilon", "epsilon.example")
	c.enter("beta")
	founded := fingerprintIn(c.run(0, "", "org join ../acme"))
	before := c.read("accepted/roster.txt")

	change := "org change ../acme --remove alpha --at 2126-12-24T12:00Z --add "
	c.run(exitUsage, "want the member line", change+"epsilon")
	c.run(0, "would be written: network.env, roster.txt", change+epsilon+" --plan")
	c.run(0, "Nothing has changed", "org join ../acme")
	steps := c.run(0, "alpha, beta, delta, gamma: by 2126-12-24T11:59:50Z", change+epsilon)
	for _, want := range []string{"epsilon: before 2126-12-24T12:00:00Z", "alpha: after 2126-12-24T12:02:00Z"} {
		if !strings.Contains(steps, want) {
			t.Errorf("want %q in:\n%s", want, steps)
		}
	}
	c.wantFiles("../acme/*", "../acme/network.env ../acme/roster.txt")
	if n, err := org.ReadNetwork("../acme", time.Now()); err != nil || len(n.Roster.Periods()) != 2 {
		t.Errorf("ReadNetwork after the change: want a roster with 2 periods (error: %v)", err)
	}

	c.run(exitFailure, "+ bootstrap /dns/epsilon.example/tcp/8000 (epsilon)", "org join ../acme")
	c.run(exitFailure, "not the fingerprint", "org join ../acme --accept "+founded)
	if c.read("accepted/roster.txt") != before {
		t.Error("the roster was installed without being accepted")
	}
	c.run(0, "without a restart", "org join ../acme --accept "+fingerprintIn(steps))
	if _, entries, _ := strings.Cut(c.read("../acme/roster.txt"), "\n"); c.read("accepted/roster.txt") != entries {
		t.Error("the accepted roster was not installed")
	}

	c.run(0, "epsilon: stop your node", "org change ../acme --cancel 2126-12-24T12:00Z")
	c.run(exitFailure, founded, "org join ../acme")

	c.write("../acme/network.env", c.read("../acme/network.env")+"GP_MAXDEVIATION=2%\n")
	review := c.run(exitFailure, "+ setting   GP_MAXDEVIATION=2%", "org join ../acme")
	c.run(0, "restart the systemd unit", "org join ../acme --accept "+fingerprintIn(review))

	address, _, _ := strings.Cut(strings.TrimPrefix(epsilon, "epsilon="), "@")
	c.write("../acme/roster.txt", before+address+" # backdated\n")
	c.run(exitFailure, "WARNING:…past rounds", "org join ../acme")
}

// Whatever else a received directory contains, 'org change' must neither touch the node's files nor generate a key.
func TestChangeIgnoresOtherFilesInTheDirectory(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	c.enter("beta")
	c.run(0, "", "org join ../acme")
	accepted, settings := c.read("accepted/roster.txt"), c.read("../acme/network.env")
	if err := os.Symlink("../beta/accepted", "../acme/.roster"); err != nil {
		skip.Unavailablef(t, "%v", err)
	}
	for _, name := range []string{"local.sh", "alpha.env", "docker-compose.yaml"} {
		c.write("../acme/"+name, "# unexpected\n")
	}
	c.write("../acme/network.env", settings+"GP_SIGNERS=roster.txt\n")
	c.run(exitFailure, "not one of the shared", "org change ../acme --quorum 4 --at +1h")
	c.enter("gamma")
	c.write("../acme/network.env", settings+"# each member sets GP_SIGNERS=FILE\n")
	c.run(exitUsage, "want the member line", "org change ../acme --add epsilon --at +1h")
	c.run(0, "--accept", "org change ../acme --quorum 4 --at +1h")
	if c.read("../beta/accepted/roster.txt") != accepted {
		t.Error("the change reached the node without being accepted")
	}

	if err := errors.Join(os.Remove("../acme/network.env"), os.Symlink("../gamma/node.key", "../acme/network.env")); err != nil {
		t.Fatal(err)
	}
	c.run(exitFailure, "not a regular file", "org join ../acme")
}

func TestChangeAccountsForOtherPendingChanges(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	const first, second, third = " 2126-01-01", " 2126-02-01", " 2126-03-01"
	epsilon := c.keygen("epsilon", "")
	c.run(exitUsage, "needs a new name", "org change acme --remove beta --add beta"+epsilon[len("epsilon"):]+" --at"+first)
	c.run(0, "epsilon: before", "org change acme --add "+epsilon+" --quorum 3 --at"+second)
	c.run(0, "alpha, beta, delta, epsilon, gamma: by", "org change acme --remove alpha --at"+first)
	c.run(0, "alpha, beta, delta, epsilon, gamma: by", "org change acme --add "+c.lines["alpha"]+" --at"+third)
	if steps := c.run(0, "cancels", "org change acme --cancel"+third); strings.Contains(steps, "stop your node") {
		t.Errorf("alpha is a member until the first change, so want no advice to stop it in:\n%s", steps)
	}
	if !strings.Contains(c.read("acme/network.env"), "alpha.example") {
		t.Error("alpha stopped being a bootstrap node before it left")
	}
	c.run(0, "WARNING:…two members…reachable", "org change acme --remove beta --at"+third)
}

// The review abbreviates a member's address only if that hides nothing.
func TestReviewShowsAnUnusualAddressInFull(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	_, betaID, _ := strings.Cut(c.lines["beta"], "/p2p/")
	detour := "/dns/alpha.example/tcp/8000/p2p/" + betaID + "/p2p-circuit"
	c.write("acme/network.env", strings.Replace(c.read("acme/network.env"), "/dns/alpha.example/tcp/8000", detour, 1))
	c.enter("beta")
	c.run(0, detour, "org join ../acme")
}

// A party must never be left out silently, least of all while another one is removed.
func TestNoMemberLineIsDropped(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	c.write("unnamed.txt", c.read("members.txt")+"\naddress      0x12\npeer ID      16U\n")
	c.run(exitUsage, "want the member line", "org new other --members unnamed.txt")
	c.run(exitUsage, "want the member line", "org new other --members members.txt --member=")
	c.run(exitUsage, "want the member line", "org change acme --remove alpha --at +1h --add=")
	c.run(exitUsage, "--remove is empty", "org change acme --quorum 4 --at +1h --remove=")
	for _, separator := range []string{",", "\n"} {
		c.root = t.TempDir()
		lines := c.keygen("epsilon", "") + separator + c.keygen("zeta", "")
		expect(t, 0, "6 members", "", "", "org", "change", "acme", "--add", lines, "--at", "+1h", "--plan")
	}
}

func TestChangeRejectsAWrongOrLockedDirectory(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	c.enter("alpha")
	c.run(0, "", "org join ../acme")
	c.run(exitFailure, "want the public directory", "org change ../amce --quorum 4 --at +1h")
	c.Chdir(c.root)
	c.run(exitUsage, "node's own copy", "org change alpha/accepted --quorum 4 --at +1h")
	c.write("acme/.change.lock", "")
	c.run(exitFailure, "delete "+filepath.Join("acme", ".change.lock"), "org change acme --quorum 4 --at +1h")
}
