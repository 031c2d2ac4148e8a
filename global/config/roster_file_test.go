package config_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

// If a script has edited the list in GP_SIGNERS of an 'org new' directory, that list applies. In all other cases
// GP_ROSTERFILE does.
func TestRosterFileYieldsOnlyToAnEditedSignerList(t *testing.T) {
	const third = "0x90F79bf6EB2c4f870365E785982E1f101E93b906"
	path := filepath.Join(t.TempDir(), "roster.txt")
	if err := os.WriteFile(path, []byte(anvil+"\n"+anvil2+" until=2020-01-01T00:00:00Z\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GP_ROSTERFILE", path)
	for name, test := range map[string]struct {
		signers, quorum, file string
		members               int
	}{
		"unset":            {"", "1", path, 1},
		"another path":     {"elsewhere/roster.txt", "1", path, 1},
		"the founders":     {anvil + "," + anvil2, "1", path, 1},
		"a member removed": {anvil2, "1", "", 1},
		"a member added":   {anvil + "," + anvil2 + "," + third, "3", "", 3},
	} {
		t.Setenv("GP_SIGNERS", test.signers)
		t.Setenv("GP_MINIMUMSIGNERCOUNT", test.quorum)
		c, err := config.Load()
		if err != nil || c.SignersFile != test.file || len(c.Signers) != test.members {
			t.Errorf("%s: got file %q and members %v (error: %v), want %q and %d members",
				name, c.SignersFile, c.Signers, err, test.file, test.members)
		}
		if warns := c.IgnoredRosterFile == path; warns != (test.file == "") {
			t.Errorf("%s: IgnoredRosterFile = %q, want it set: %t", name, c.IgnoredRosterFile, test.file == "")
		}
		if warns := strings.Contains(strings.Join(c.Warnings(), ""), path); warns != (test.file == "") {
			t.Errorf("%s: got the warnings %q, want one about the roster file: %t", name, c.Warnings(), test.file == "")
		}
	}
}

// GP_ROSTERFILE overrides a file in GP_SIGNERS. That is a conflict only if they are two different files.
func TestRosterFileOverridesASignersFile(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	inForce, other := filepath.Join(dir, "roster.txt"), filepath.Join(dir, "other.txt")
	err := errors.Join(
		os.WriteFile(inForce, []byte(anvil+"\n"), 0o600),
		os.WriteFile(other, []byte(anvil2+"\n"), 0o600),
		os.Symlink(inForce, "symlink.txt"),
	)
	if err != nil {
		t.Fatal(err)
	}
	for signers, conflicts := range map[string]bool{
		other:                             true,
		inForce:                           false,
		"./roster.txt":                    false,
		"symlink.txt":                     false,
		filepath.Join(dir, "missing.txt"): false, // as in the containers after 'org change'
	} {
		c := mustLoad(t, map[string]string{
			"GP_SIGNERS": signers, "GP_ROSTERFILE": inForce, "GP_MINIMUMSIGNERCOUNT": "1",
		})
		if c.SignersFile != inForce || c.Signers[0].String() != anvil || c.IgnoredRosterFile != "" {
			t.Errorf("%s: got file %q, members %v and ignored file %q, want %q, %s and none",
				signers, c.SignersFile, c.Signers, c.IgnoredRosterFile, inForce, anvil)
		}
		text := strings.Join(c.Warnings(), "\n")
		namesBoth := strings.Contains(text, signers) && strings.Contains(text, inForce)
		if conflicts && !namesBoth || !conflicts && text != "" {
			t.Errorf("%s: got the warnings %q, want one that names both files: %t", signers, text, conflicts)
		}
	}
}
