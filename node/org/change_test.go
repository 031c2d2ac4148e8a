package org_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/test/skip"
)

const partner = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"

func noon() time.Time    { return time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC) }
func morning() time.Time { return noon().Add(-3 * time.Hour) }

// request returns a change that takes effect at noon. add and remove are space-separated lists.
func request(add, remove string, quorum int) org.ChangeOptions {
	return org.ChangeOptions{
		Add:    strings.Fields(add),
		Remove: strings.Fields(remove),
		Quorum: quorum,
		At:     noon(),
	}
}

func delayed(o org.ChangeOptions, delay time.Duration) org.ChangeOptions {
	o.At = o.At.Add(delay)
	return o
}

func TestChangePreservesManualEdits(t *testing.T) {
	t.Parallel()
	o := newOrg(t, 4)
	const before = "\ufeff%s\t# node1, Berlin\r\n\n# ours\n%s # node2\n  %s\n%s #node4"
	write(t, o.Dir, "roster.txt", fmt.Sprintf(before, o.Signers[0], o.Signers[1], o.Signers[2], o.Signers[3]))
	replace(t, o.Dir, "docker-compose.yaml", "\nvolumes:", "\n# ours\nnetworks:\n  ours:\nvolumes:")
	outcome := change(t, o.Dir, request("node5 partner="+partner, "node1 "+o.Signers[2].String(), 4))

	const after = "quorum=3\nquorum=4 from=T\n%s until=T\t# node1, Berlin\n\n# ours\n%s # node2\n" +
		"  %s until=T\n%s #node4\n%s from=T # node5\n" + partner + " from=T # partner\n"
	want := fmt.Sprintf(after, o.Signers[0], o.Signers[1], o.Signers[2], o.Signers[3], outcome.Added[0].Address)
	want = strings.ReplaceAll(want, "=T", "=2026-12-24T12:00:00Z")
	files := read(t, o.Dir)
	if files["roster.txt"] != want || files[".roster/roster.txt"] != want {
		t.Errorf("roster:\n%s\nwant:\n%s", files["roster.txt"], want)
	}
	compose := files["docker-compose.yaml"]
	wantText(t, compose, `["node5:/data", "./.roster:/roster:ro"]`+"\n\n# ours\nnetworks:\n  ours:\n")
	wantText(t, compose, "\n  node4:\n  node5:\n")
	if strings.Contains(compose, "partner") || files["partner.env"] != "" {
		t.Error("partner has a Compose service or an env file, want neither for a member with its own key")
	}
	modes := map[string]fs.FileMode{"node5.env": 0o600, "roster.txt": 0o600, ".roster/roster.txt": 0o644}
	for name, mode := range modes {
		info, err := os.Stat(filepath.Join(o.Dir, name))
		if err != nil || info.Mode() != mode {
			t.Errorf("%s: stat = %v, %v, want mode %v", name, info, err, mode)
		}
	}
}

// This test sets environment variables, so it can't run in parallel.
func TestAddedNodeLoadsItsSettingsAsMember(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	dir := newOrg(t, 4).Dir
	shared := settings(t, read(t, dir)["network.env"])
	outcome := change(t, dir, request("node5", "", 0))
	files := read(t, dir)
	// Compose restarts every node when a variable changes, unless the Compose file overrides that variable.
	shared["GP_SIGNERS"] = "/etc/gossip-price/roster.txt"
	if !maps.Equal(shared, settings(t, files["network.env"])) {
		t.Errorf("network.env:\n%s\nwant the settings %v", files["network.env"], shared)
	}
	own := settings(t, files["node5.env"])
	shown, _ := json.Marshal(outcome)
	for name, other := range settings(t, files["node1.env"]) {
		if (own[name] == other) == (name == "GP_PRIVATEKEY") || strings.Contains(string(shown), own[name]) {
			t.Errorf("%s: want node5 to share every secret but its key with node1, and none in the outcome %s", name, shown)
		}
	}
	maps.Copy(shared, own)
	shared["GP_SIGNERS"] = filepath.Join(dir, "roster.txt")
	cfg, err := load(t, shared)
	if err != nil || !cfg.Roster.At(noon()).Has(cfg.PrivateKey.Address()) {
		t.Errorf("load node5's settings: error = %v, want no error and a key that is in the roster at noon", err)
	}
}

func TestNewNodeGetsItsOwnRole(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	const url = "'postgres://acme_node1:PASSWORD1@db1:1,db2/prices?a=b&c=d'"
	write(t, dir, "node1.env", read(t, dir)["node1.env"]+"export GP_DATABASEURL="+url+" # ours\n")
	outcome := change(t, dir, request("node5", "node1 node2", 0))
	roles := []string{
		outcome.Added[0].DatabaseRole, outcome.Removed[0].DatabaseRole, outcome.Removed[1].DatabaseRole,
	}
	if !slices.Equal(roles, []string{"acme_node5", "acme_node1", ""}) {
		t.Errorf("database roles = %q, want acme_node5, acme_node1 and none", roles)
	}
	want := regexp.MustCompile(`URL='postgres://acme_node5:\w{26}@db1:1,db2/prices\?a=b&c=d'\n`)
	if file := read(t, dir)["node5.env"]; !want.MatchString(file) {
		t.Errorf("node5.env:\n%s\nwant a match for %s", file, want)
	}
}

func TestChangeChoosesQuorumAndWarnsOfRisks(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	for _, step := range []struct {
		options org.ChangeOptions
		quorum  int
		warning string
	}{
		{request("a", "", 0), 4, "[]"},
		{request("", "", 3), 3, "3 of 5, which is unsafe"},
		{delayed(request("", "", 5), time.Hour), 5, "5 of 5, so one offline or slow node"},
		{delayed(request("b", "a", 0), 2*time.Hour), 5, "5 of 5"},
		{delayed(request("", "b", 0), 3*time.Hour), 3, "[]"},
		{request("c", "node1", 0), 3, "12:00:00Z the quorum is 3 of 5, which is unsafe"},
	} {
		outcome := change(t, dir, step.options)
		written := readRoster(t, dir).At(outcome.At).Quorum
		if written != step.quorum || outcome.Quorum != written {
			t.Errorf("%+v: quorum = %d in the outcome and %d in the roster, want %d",
				step.options, outcome.Quorum, written, step.quorum)
		}
		wantText(t, fmt.Sprint(outcome.Warnings), step.warning)
	}
}

func TestChangeStartsAtRoundBoundary(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		interval string
		at       time.Time
		toNoon   time.Duration
		want     string
	}{
		{"10m", time.Time{}, 30 * time.Second, "12:00:00"},
		{"10m", time.Time{}, 29 * time.Second, "12:10:00"},
		{"", noon().Add(time.Millisecond), time.Hour, "12:10:00"},
		{`"20"`, noon().Add(time.Second), time.Hour, "12:00:20"},
		{"' 5 min '", noon().Add(time.Second), time.Hour, "12:05:00"},
		{"1h # ours", noon(), 10 * time.Second, "12:00:00"},
	} {
		o := org.ChangeOptions{Dir: newOrg(t, 4).Dir, Quorum: 4, At: c.at}
		replace(t, o.Dir, "network.env", "=10m", "="+c.interval)
		outcome, err := org.Change(o, noon().Add(-c.toNoon))
		if err != nil || outcome.FirstRound.Format(time.TimeOnly) != c.want {
			t.Errorf("%+v: first round = %s, %v, want %s", c, outcome.FirstRound, err, c.want)
		}
	}
}

func TestChangeRejectsRemovingAFormerMember(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 5).Dir
	change(t, dir, request("", "node1", 0))
	err := expectRejected(t, dir, delayed(request("", "node1", 0), time.Hour), "node1 has already left")
	if !errors.Is(err, global.ErrUsage) {
		t.Errorf("error = %v, want a usage error", err)
	}
}

func TestChangeRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	o := newOrg(t, 4)
	write(t, o.Dir, "notes.env", "")
	write(t, o.Dir, "copy.env", read(t, o.Dir)["node1.env"])
	change(t, o.Dir, request("node4="+partner, "", 0))
	for want, options := range map[string]org.ChangeOptions{
		"use --add":                request("", "", 0),
		"already has these":        request("", "", 4),
		"between 1 and 31":         request("", "", 32),
		"the roster has 6 members": request("a", "", 7),
		"such as node1b":           request("node1", "node1", 0),
		"notes.env exists":         request("notes", "", 0),
		"copy.env exists":          request("copy", "", 0),
		"listed twice":             request("a a", "", 0),
		"invalid member name":      request("../a", "", 0),
		"reserved":                 request("db", "", 0),
		"want an address":          request("a=0x12", "", 0),
		"already a member":         request("a="+partner, "", 0),
		"is not a member":          request("a", "node9", 0),
		"several members":          request("", "node4", 0),
		"is in the past":           {Quorum: 4, At: morning().Add(-time.Second)},
		"too soon":                 {Quorum: 4, At: morning()},
		"too late to cancel":       {Cancel: true, At: morning()},
		"no change is":             {Cancel: true, At: noon().Add(time.Hour)},
		"cannot be combined":       {Cancel: true, At: noon(), Quorum: 3},
		"12:00:00Z the quorum":     delayed(request("", "node1 node2", 0), -time.Hour),
	} {
		err := expectRejected(t, o.Dir, options, want)
		if !errors.Is(err, global.ErrUsage) {
			t.Errorf("%s: error = %v, want a usage error", want, err)
		}
	}
}

func TestChangeRejectsInconsistentDirectory(t *testing.T) {
	t.Parallel()
	for want, fault := range map[string]struct{ file, old, text string }{
		"different members":     {"network.env", "GP_SIGNERS=", "GP_SIGNERS=" + partner + ","},
		"GP_FETCHPRICEINTERVAL": {"network.env", "=10m", "=0"},
		"GP_MINIMUMSIGNERCOUNT": {"network.env", "GP_PAIRS=", "GP_MINIMUMSIGNERCOUNT=many\nGP_PAIRS="},
		"roster.txt: line 3":    {"roster.txt", "# node1", "revoked"},
		"no member's .env":      {"roster.txt", "# node", "# other"},
		"another change":        {".change.lock", "", ""},
		"was edited after":      {".roster/roster.txt", "# node1", "# ours"},
	} {
		dir := newOrg(t, 4).Dir
		err := os.Chtimes(filepath.Join(dir, "roster.txt"), time.Time{}, time.Unix(1, 0))
		if err != nil {
			t.Fatal(err)
		}
		replace(t, dir, fault.file, fault.old, fault.text)
		_ = expectRejected(t, dir, request("node5", "", 0), want)
	}
	_ = expectRejected(t, t.TempDir(), request("node5", "", 0), "'org new'")
}

// The last write fails, because a broken symlink is where the file's directory should be.
func TestFailedWriteIsUndone(t *testing.T) {
	t.Parallel()
	o := request("node5", "node1", 0)
	o.Dir = releasedOrg(t)
	before := read(t, o.Dir)
	link := filepath.Join(o.Dir, ".roster")
	err := os.Symlink("nowhere", link)
	if err != nil {
		skip.Unavailablef(t, "%v", err)
	}
	_, err = org.Change(o, morning())
	wantText(t, fmt.Sprint(err), ".roster/roster.txt: mkdir")
	err = os.Remove(link)
	if err != nil || !maps.Equal(before, read(t, o.Dir)) {
		t.Errorf("the directory was not restored after the failed write (removing the symlink: %v)", err)
	}
}

func TestConcurrentChangesAreNotLost(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	errs := make([]error, 8)
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() {
			o := request(fmt.Sprint("new", i), "", 0)
			o.Dir = dir
			_, errs[i] = org.Change(o, morning())
		})
	}
	all.Wait()
	made := len(slices.DeleteFunc(errs, func(err error) bool { return err != nil }))
	if members := len(readRoster(t, dir).At(noon()).Members); made == 0 || members != 4+made {
		t.Errorf("members = %d after %d successful changes, want %d and at least one change", members, made, 4+made)
	}
}

func TestPlanWritesNothing(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	before := read(t, dir)
	o := request("node5", "", 0)
	o.PlanOnly = true
	outcome := change(t, dir, o)
	shown, _ := json.Marshal(outcome)
	if outcome.Applied || strings.Count(string(shown), `"0x`) != 4 || !maps.Equal(before, read(t, dir)) {
		t.Errorf("outcome = %s, want it unapplied, with only the 4 existing addresses, and no file changed", shown)
	}
}

func TestCancelRestoresRosterAndAllowsRedo(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 5).Dir
	change(t, dir, delayed(request("coming", "node1", 5), time.Hour))
	before := read(t, dir)["roster.txt"]
	o := request("node6 node7", "node1 node2 coming", 0)
	if removed := change(t, dir, o).Removed; len(removed) != 3 {
		t.Errorf("removed = %v, want 3 members", removed)
	}
	changed := read(t, dir)
	change(t, dir, org.ChangeOptions{Cancel: true, At: noon()})
	if after := read(t, dir)["roster.txt"]; after != before {
		t.Errorf("roster:\n%s\nwant:\n%s", after, before)
	}
	change(t, dir, o)
	if !maps.Equal(changed, read(t, dir)) {
		t.Error("repeating the cancelled change produced different files, want the same key and files")
	}
}

func TestOnlyFirstChangeRestartsOtherMachines(t *testing.T) {
	t.Parallel()
	dir := releasedOrg(t)
	first, second := change(t, dir, request("node5", "node1", 4)), change(t, dir, request("", "", 3))
	if !first.RestartMachines || second.RestartMachines {
		t.Errorf("first change: %+v\nsecond change: %+v\nwant only the first to require restarts", first, second)
	}
}

func TestAddedNodeGetsTheServiceThatNewGenerates(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	change(t, dir, request("node5", "", 0))
	if got, want := read(t, dir)["docker-compose.yaml"], read(t, newOrg(t, 5).Dir)["docker-compose.yaml"]; got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// Releases word their comments differently, so a change must not depend on them.
func TestChangeIgnoresComments(t *testing.T) {
	t.Parallel()
	comments := regexp.MustCompile(`(?m)^#.*\n| #.*`)
	for _, release := range []string{"2ebcaa2", "4d813ca", ""} {
		var results [2]map[string]string
		source := "../../test/released/testdata/" + release + "/org"
		if release == "" {
			source = newOrg(t, 4).Dir
		}
		for i := range results {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(source)); err != nil {
				t.Fatal(err)
			}
			edited := []string{"network.env", "docker-compose.yaml", "local.sh"}
			if i == 1 {
				for _, name := range edited {
					write(t, dir, name, comments.ReplaceAllString(read(t, dir)[name], ""))
				}
			}
			if warnings := change(t, dir, request("node5", "", 0)).Warnings; len(warnings) > 0 {
				t.Errorf("release %q: warnings = %q, want none", release, warnings)
			}
			results[i] = map[string]string{}
			for _, name := range edited {
				results[i][name] = comments.ReplaceAllString(read(t, dir)[name], "")
			}
		}
		if !maps.Equal(results[0], results[1]) {
			t.Errorf("release %q: with comments:\n%v\nwithout:\n%v", release, results[0], results[1])
		}
	}
}

func TestChangeLeavesCustomizedComposeFileAlone(t *testing.T) {
	t.Parallel()
	for old, edited := range map[string]string{
		"\n  ":           "\n    ",
		"&node":          "&ours",
		"  node4:\n":     "  node5:\n",
		"\nvolumes:\n  ": "\nx-volumes:\n  ",
	} {
		dir := releasedOrg(t)
		replace(t, dir, "docker-compose.yaml", old, edited)
		before := read(t, dir)["docker-compose.yaml"]
		outcome := change(t, dir, request("node5", "", 0))
		if len(outcome.Warnings) != 1 || read(t, dir)["docker-compose.yaml"] != before {
			t.Errorf("edit %q: warnings = %q, want one warning and an unchanged Compose file", edited, outcome.Warnings)
		}
	}
}

func TestChangeKeepsEditsToComposeFile(t *testing.T) {
	t.Parallel()
	for old, edited := range map[string]string{
		"node2.env]\n":   "node2.env]\n    environment: {GP_LOGLEVEL: debug}\n",
		"\nvolumes:\n  ": "\n# our volumes\nvolumes: &ours\n  ",
		"\nservices:\n":  "\nx-note: |\n  volumes:\n    none\nservices: # ours\n",
	} {
		dir, larger := newOrg(t, 4).Dir, newOrg(t, 5).Dir
		replace(t, dir, "docker-compose.yaml", old, edited)
		replace(t, larger, "docker-compose.yaml", old, edited)
		warnings := change(t, dir, request("node5", "", 0)).Warnings
		if got, want := read(t, dir)["docker-compose.yaml"], read(t, larger)["docker-compose.yaml"]; got != want || len(warnings) > 0 {
			t.Errorf("edit %q: got the warnings %q and:\n%s\nwant:\n%s", edited, warnings, got, want)
		}
	}
}

func TestChangeUsesAVolumeThatExists(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	write(t, dir, "docker-compose.yaml", read(t, dir)["docker-compose.yaml"]+"  node5:\n")
	change(t, dir, request("node5", "", 0))
	if got, want := read(t, dir)["docker-compose.yaml"], read(t, newOrg(t, 5).Dir)["docker-compose.yaml"]; got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// A container that mounts the file itself keeps the old roster when that is replaced.
func TestChangeWarnsIfNodesMayMissIt(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 5).Dir
	change(t, dir, request("node6", "", 0))
	replace(t, dir, "docker-compose.yaml", "./.roster:/roster:ro", "./roster.txt:/roster/roster.txt:ro")
	replace(t, dir, "local.sh", "GP_ROSTERFILE", "OTHER")
	warnings := fmt.Sprint(change(t, dir, request("", "node1", 0)).Warnings)
	wantText(t, warnings, `"./.roster:/roster:ro"`)
	wantText(t, warnings, "GP_ROSTERFILE=$PWD/roster.txt")
}

func TestLinkedCopyOfRosterOpensNoOtherDirectory(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	mounted := filepath.Join(dir, ".roster", "roster.txt")
	if err := errors.Join(os.Remove(mounted), os.Symlink("../roster.txt", mounted)); err != nil {
		t.Fatal(err)
	}
	change(t, dir, request("node5", "", 0))
	for path, want := range map[string]fs.FileMode{dir: fs.ModeDir | 0o700, mounted: 0o644} {
		if info, err := os.Lstat(path); err != nil || info.Mode() != want {
			t.Errorf("%s: got %v, %v; want the mode %s", path, info, err, want)
		}
	}
}

// The change would remove the signer list from network.env, so such nodes would miss it, and then fail to start.
func TestChangeRejectsFilesThatIgnoreTheRoster(t *testing.T) {
	t.Parallel()
	dir := copyOfOrg(t, "64e38eb")
	for _, name := range []string{"docker-compose.yaml", "local.sh"} {
		err := expectRejected(t, dir, request("node5", "", 0), name+" doesn't set GP_ROSTERFILE")
		wantText(t, fmt.Sprint(err), "4d813ca")
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	change(t, dir, request("node5", "", 0))
}

// A change that was killed before its last write has updated roster.txt, but not the containers' copy.
func TestStaleLockExplainsHowToRecover(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	write(t, dir, ".change.lock", "")
	_ = expectRejected(t, dir, request("", "node1", 0), "copy roster.txt to .roster/roster.txt")
}

func change(t *testing.T, dir string, o org.ChangeOptions) org.Outcome {
	t.Helper()
	o.Dir = dir
	outcome, err := org.Change(o, morning())
	if err != nil {
		t.Fatal(err)
	}
	return outcome
}

// expectRejected checks that a change fails with an error containing want, and modifies no files.
func expectRejected(t *testing.T, dir string, o org.ChangeOptions, want string) error {
	t.Helper()
	before := read(t, dir)
	o.Dir = dir
	_, err := org.Change(o, morning())
	wantText(t, fmt.Sprint(err), want)
	if !maps.Equal(before, read(t, dir)) {
		t.Errorf("%s: the rejected change modified the directory", want)
	}
	return err
}

func releasedOrg(t *testing.T) (dir string) {
	t.Helper()
	return copyOfOrg(t, "4d813ca")
}

func copyOfOrg(t *testing.T, release string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	err := os.CopyFS(dir, os.DirFS("../../test/released/testdata/"+release+"/org"))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func readRoster(t *testing.T, dir string) *roster.Roster {
	t.Helper()
	file, err := roster.Open(filepath.Join(dir, "roster.txt"), 1, morning())
	if err != nil {
		t.Fatal(err)
	}
	return file.Current()
}

func replace(t *testing.T, dir, name, old, edited string) {
	t.Helper()
	text := read(t, dir)[name]
	wantText(t, text, old)
	write(t, dir, name, strings.ReplaceAll(text, old, edited))
}

func write(t *testing.T, dir, name, text string) {
	t.Helper()
	err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
}

func wantText(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Errorf("want %q in:\n%s", part, text)
	}
}
