package config_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

// writeRoster writes roster.txt into a new working directory.
func writeRoster(t *testing.T, text string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("roster.txt", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSignersCanNameARosterFile(t *testing.T) {
	t.Setenv("HOME", home)
	const members = anvil + "\n" + anvil2 + " until=2020-01-01T00:00Z\n"
	for text, minimum := range map[string]string{members: "1", members + "quorum=1\n": ""} {
		writeRoster(t, text)
		c := mustLoad(t, map[string]string{"GP_SIGNERS": " roster.txt ", "GP_MINIMUMSIGNERCOUNT": minimum})
		past := c.Roster.At(time.Unix(0, 0))
		if c.SignersFile != "roster.txt" || fmt.Sprint(c.Signers) != "["+anvil+"]" {
			t.Errorf("%q: got file %q and signers %v, want roster.txt and [%s]", text, c.SignersFile, c.Signers, anvil)
		}
		if len(past.Members) != 2 || past.Quorum != 1 {
			t.Errorf("%q: the roster in 1970 is %v, want 2 members and quorum 1", text, past)
		}
	}
	for _, list := range []string{"", " " + anvil} {
		c := mustLoad(t, map[string]string{"GP_SIGNERS": list, "GP_MINIMUMSIGNERCOUNT": "1"})
		if c.SignersFile != "" || c.Roster != nil {
			t.Errorf("GP_SIGNERS=%q was read as the file %q, want a list", list, c.SignersFile)
		}
	}
}

func TestBadRosterFileFailsOnlyIfItIsLoaded(t *testing.T) {
	t.Setenv("HOME", home)
	for _, test := range []struct{ path, text, want string }{
		{"missing.txt", "", `GP_SIGNERS="missing.txt": file not found`},
		{anvil[2:], "", anvil[2:] + `": …not found…roster file…addresses`},
		{".", "", "not a regular file"},
		{"roster.txt", "", "has no addresses"},
		{"roster.txt", anvil, "missing final newline"},
		{"roster.txt", anvil + "\n", "quorum…3…1 member"},
		{"roster.txt", anvil + " soon\n", `roster.txt: line 1: "soon"`},
	} {
		writeRoster(t, test.text)
		_, err := load(t, map[string]string{"GP_SIGNERS": test.path})
		if !errors.Is(err, config.ErrInvalid) || !message.Mentions(err.Error(), test.want) {
			t.Errorf("%s with %q: got %v, want %q", test.path, test.text, err, test.want)
		}
		c, err := config.LoadWithoutRoster()
		if err != nil || c.SignersFile != test.path {
			t.Errorf("LoadWithoutRoster: got file %q (error: %v), want %q", c.SignersFile, err, test.path)
		}
	}
}

// keygen prints a key next to its address, so the key is easily pasted by mistake.
func TestKeyPastedAsAnAddressIsNotRevealed(t *testing.T) {
	t.Setenv("HOME", home)
	writeRoster(t, secretKey+"\n")
	for _, name := range []string{"GP_SIGNERS", "GP_RELAYOTHERS", "GP_RELAYCONTRACT"} {
		for _, value := range []string{
			secretKey, "0x" + secretKey, anvil + "," + secretKey, strings.Repeat(secretKey+",", 5), "roster.txt",
		} {
			_, err := load(t, map[string]string{name: value})
			if err == nil {
				_, _, err = config.LoadRelay()
			}
			if !strings.Contains(fmt.Sprint(err), name) {
				t.Fatalf("%s=%s: got %v, want an error that names the setting", name, value, err)
			}
			expectNoSecrets(t, err.Error())
		}
	}
}

func TestRelayGetsSignersFile(t *testing.T) {
	t.Setenv("HOME", home)
	writeRoster(t, anvil+"\n")
	for signers, want := range map[string]string{"roster.txt": "roster.txt", anvil: ""} {
		mustLoad(t, map[string]string{
			"GP_SIGNERS":            signers,
			"GP_MINIMUMSIGNERCOUNT": "1",
			"GP_RELAYRPC":           "https://rpc.example",
			"GP_RELAYCONTRACT":      anvil2,
			"GP_RELAYMAXFEE":        "50",
			"GP_RELAYMAXSPEND":      "0.05",
		})
		_, relay, err := config.LoadRelay()
		if err != nil || relay.SignersFile != want || relay.MinimumSignerCount != 1 {
			t.Errorf("GP_SIGNERS=%s: got %+v (error: %v), want the file %q and quorum 1", signers, relay, err, want)
		}
	}
}
