package config_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
)

// writeRoster writes roster.txt into a new working directory.
func writeRoster(t *testing.T, text string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("roster.txt", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSignersFile(t *testing.T) {
	t.Setenv("HOME", home)
	const members = anvil + "\n" + anvil2 + " until=2020-01-01T00:00Z\n"
	for text, minimum := range map[string]string{members: "1", members + "quorum=1\n": "31"} {
		writeRoster(t, text)
		c := mustLoad(t, map[string]string{"GP_SIGNERS": " roster.txt ", "GP_MINIMUMSIGNERCOUNT": minimum})
		past := c.Roster.At(time.Unix(0, 0))
		if c.SignersFile != "roster.txt" || fmt.Sprint(c.Signers) != "["+anvil+"]" {
			t.Errorf("%q: file %q, signers %v", text, c.SignersFile, c.Signers)
		}
		if len(past.Members) != 2 || past.Quorum != 1 {
			t.Errorf("%q: in the past %v", text, past)
		}
	}
	for _, list := range []string{"", " ", " " + anvil} {
		c := mustLoad(t, map[string]string{"GP_SIGNERS": list, "GP_MINIMUMSIGNERCOUNT": "1"})
		if c.SignersFile != "" || c.Roster != nil {
			t.Errorf("%q is read as a file", list)
		}
	}
}

func TestSignersFileFaults(t *testing.T) {
	t.Setenv("HOME", home)
	for _, test := range []struct{ path, text, want string }{
		{"missing.txt", "", `GP_SIGNERS="missing.txt": file not found`},
		{anvil[2:], "", anvil[2:] + `": file not found: want a roster file, or comma-separated addresses`},
		{".", "", "not a regular file"},
		{"roster.txt", "", "has no addresses"},
		{"roster.txt", anvil, "missing final newline"},
		{"roster.txt", anvil + "\n", "the quorum is 3, but the roster has 1 member:"},
		{"roster.txt", anvil + " soon\n", `roster.txt: line 1: "soon"`},
	} {
		writeRoster(t, test.text)
		_, err := load(t, map[string]string{"GP_SIGNERS": test.path})
		if !errors.Is(err, config.ErrInvalid) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
		c, err := config.LoadWithoutRoster()
		if err != nil || c.SignersFile != test.path {
			t.Errorf("%+v without the roster: %q, %v", test, c.SignersFile, err)
		}
	}
}

// keygen prints a key beside its address, so one gets pasted for the other.
func TestKeyInPlaceOfAddress(t *testing.T) {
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
				t.Fatalf("%s=%s: %v", name, value, err)
			}
			noSecrets(t, err.Error())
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
		})
		_, relay, err := config.LoadRelay()
		if err != nil || relay.SignersFile != want || relay.MinimumSignerCount != 1 {
			t.Errorf("%s: %+v, %v", signers, relay, err)
		}
	}
}
