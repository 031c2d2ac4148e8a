package config_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

// In a directory from 'org new', either the list or the file may have been edited to remove a stolen key.
func TestSignerListMustMatchAPeriodOfTheRosterFile(t *testing.T) {
	const third = "0x90F79bf6EB2c4f870365E785982E1f101E93b906"
	path := filepath.Join(t.TempDir(), "roster.txt")
	if err := os.WriteFile(path, []byte(anvil+"\n"+anvil2+" until=2020-01-01T00:00:00Z\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GP_ROSTERFILE", path)
	t.Setenv("GP_MINIMUMSIGNERCOUNT", "1")
	for signers, conflicts := range map[string]bool{
		"":                                 false,
		"elsewhere/roster.txt":             false,
		anvil + "," + anvil2:               false,
		anvil2:                             true,
		anvil + "," + anvil2 + "," + third: true,
	} {
		t.Setenv("GP_SIGNERS", signers)
		c, err := config.Load()
		checkRosterChoice(t, signers, c, err, path, conflicts)
	}
}

// checkRosterChoice checks that Load used the file, whose only member is anvil, or else said how to resolve the conflict.
func checkRosterChoice(t *testing.T, signers string, c config.Config, err error, file string, conflicts bool) {
	t.Helper()
	if fix := "set GP_SIGNERS=" + file; conflicts && !strings.Contains(fmt.Sprint(err), fix) {
		t.Errorf("GP_SIGNERS=%s: got the error %v, want one with %q", signers, err, fix)
	}
	if !conflicts && (err != nil || c.SignersFile != file || fmt.Sprint(c.Signers) != "["+anvil+"]") {
		t.Errorf("GP_SIGNERS=%s: got file %q and members %v (error: %v), want %q and %s",
			signers, c.SignersFile, c.Signers, err, file, anvil)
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
		t.Setenv("GP_SIGNERS", signers)
		t.Setenv("GP_ROSTERFILE", inForce)
		t.Setenv("GP_MINIMUMSIGNERCOUNT", "1")
		c, err := config.Load()
		checkRosterChoice(t, signers, c, err, inForce, conflicts)
	}
}

func TestSevenMembersNeedAStatedQuorum(t *testing.T) {
	t.Setenv("HOME", home)
	var members []string
	for n := range 7 {
		members = append(members, fmt.Sprintf("0x%040d", n+1))
	}
	path := filepath.Join(t.TempDir(), "roster.txt")
	if err := os.WriteFile(path, []byte(strings.Join(members, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, signers := range []string{strings.Join(members, ","), path} {
		t.Setenv("GP_SIGNERS", signers)
		t.Setenv("GP_MINIMUMSIGNERCOUNT", "")
		_, err := config.Load()
		if text := fmt.Sprint(err); !strings.Contains(text, "safe quorum is 5") || !strings.Contains(text, "GP_MINIMUMSIGNERCOUNT") {
			t.Errorf("GP_SIGNERS=%s: got the error %v, want one that names the setting and the quorum 5", signers, err)
		}
		t.Setenv("GP_MINIMUMSIGNERCOUNT", "3")
		if c, err := config.Load(); err != nil || c.StatedQuorum() != 3 {
			t.Errorf("GP_SIGNERS=%s: got the quorum %d (error: %v), want the stated 3", signers, c.StatedQuorum(), err)
		}
	}
}

func TestBlankRosterSettingIsNotUnset(t *testing.T) {
	t.Setenv("HOME", home)
	for _, name := range []string{"GP_SIGNERS", "GP_ROSTERFILE"} {
		for _, blank := range []string{" ", "\t", "\r", "\n", "\u00a0"} {
			_, parseErr := config.Parse(map[string]string{name: blank})
			t.Setenv(name, blank)
			_, loadErr := config.Load()
			if !strings.Contains(fmt.Sprint(parseErr), name) || !strings.Contains(fmt.Sprint(loadErr), name) {
				t.Errorf("%s=%q: got the errors %v and %v, want both to name the setting", name, blank, parseErr, loadErr)
			}
		}
		t.Setenv(name, "")
	}
}
