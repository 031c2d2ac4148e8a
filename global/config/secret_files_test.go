package config_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

func secretFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(content), 0o400); err != nil {
		t.Fatal(err)
	}
	return path
}

// secretsInFiles returns the names of the secret settings, except GP_PRIVATEKEY, whose file package signing reads.
func secretsInFiles() (names []string) {
	for _, s := range append(config.Settings(), config.RelaySettings()...) {
		if s.Secret && s.Name != "GP_PRIVATEKEY" {
			names = append(names, s.Name)
		}
	}
	return names
}

// withFile loads the settings of a relay, which include a node's, with one secret in a file.
func withFile(t *testing.T, name, path string) outcome {
	t.Helper()
	env := minimalRelayEnv()
	delete(env, name)
	return loadWith(t, env, name+"_FILE", path)
}

func TestEverySecretCanBeReadFromAFile(t *testing.T) {
	t.Setenv("HOME", home)
	values := examples(t)
	if len(secretsInFiles()) != 6 {
		t.Errorf("got the secret settings %v, want 6", secretsInFiles())
	}
	for _, name := range secretsInFiles() {
		want := loadWith(t, minimalRelayEnv(), name, values[name])
		utf16 := "\xff\xfe" + strings.Join(strings.Split(values[name], ""), "\x00") + "\x00"
		windows := "\ufeff" + values[name] + "\r\n"
		for _, content := range []string{values[name], values[name] + "\n", windows, utf16} {
			got := withFile(t, name, secretFile(t, content))
			sameNode := reflect.DeepEqual(exportedFields(got.node), exportedFields(want.node))
			if got.err != nil || !sameNode || !got.relay.LogAttr().Equal(want.relay.LogAttr()) {
				t.Errorf("%s loads differently from a file with %q than from the variable (error: %v)", name, content, got.err)
			}
		}
	}
}

func TestLoadRejectsUnusableSecretFiles(t *testing.T) {
	t.Setenv("HOME", home)
	values := examples(t)
	for _, name := range secretsInFiles() {
		for path, want := range map[string]string{
			"/none/secret":      "no such file",
			t.TempDir():         "a directory",
			os.DevNull:          "regular file",
			secretFile(t, "\n"): "is empty",
			secretFile(t, strings.Repeat("x", 1<<20)):  "at most",
			secretFile(t, "psk:"+secretPassword+" \n"): "in the file",
			networkKey:                      "want a path",
			allSettings()["GP_DATABASEURL"]: "want a path",
		} {
			err := withFile(t, name, path).err
			if err == nil || !strings.Contains(err.Error(), want) || strings.Count(err.Error(), "\n") != 1 {
				t.Errorf("%s_FILE=%s: %v, want %q", name, path, err, want)
			}
			expectNoSecrets(t, fmt.Sprint(err))
		}
		both := minimalRelayEnv()
		both[name] = values[name]
		err := loadWith(t, both, name+"_FILE", secretFile(t, values[name])).err
		if !isSingleError(err, name+"_FILE", "both") {
			t.Errorf("with both %s and its _FILE variant: got %v, want one error about setting both", name, err)
		}
	}
}

func TestPrivateKeyFileIsAnAliasOfKeyFile(t *testing.T) {
	t.Setenv("HOME", home)
	env := map[string]string{"GP_PRIVATEKEY_FILE": "/run/secrets/key"}
	if path := mustLoad(t, env).KeyPath(); path != "/run/secrets/key" {
		t.Errorf("KeyPath = %s, want /run/secrets/key", path)
	}
	for other, value := range map[string]string{"GP_PRIVATEKEY": secretKey, "GP_KEYFILE": "/key"} {
		both := maps.Clone(env)
		both[other] = value
		if _, err := load(t, both); !isSingleError(err, "GP_PRIVATEKEY_FILE", "only one") {
			t.Errorf("with %s: got %v, want one error that allows only one of them", other, err)
		}
	}
	_, err := load(t, map[string]string{"GP_NETWORKKEYFILE": "/key"})
	if err == nil || !strings.Contains(err.Error(), "Did you mean GP_NETWORKKEY_FILE?") {
		t.Errorf("GP_NETWORKKEYFILE: got %v, want the suggestion GP_NETWORKKEY_FILE", err)
	}
}

func TestLoggedSettingsHideSecrets(t *testing.T) {
	t.Setenv("HOME", home)
	env := allSettings()
	maps.Copy(env, minimalRelayEnv())
	env["GP_PRICEURL"] = "https://mirror.example/hunter2/"
	env["GP_RELAYRPC"] = "https://rpc.example/v2/hunter2?key=hunter2"
	env["GP_RELAYNODES"] = "http://hunter2@a:9000,http://me:hunter2@b:9000"
	for i := range 200 {
		env["GP_PAIRS"] += fmt.Sprintf(",A%d-USD", i)
	}
	got := loadRelay(t, env)
	logged := fmt.Sprint(got.err, got.node.LogAttr(), got.relay.LogAttr())
	expectNoSecrets(t, logged)
	for _, want := range []string{
		"GP_NETWORK=my-net-1", "GP_PRIVATEKEY=(set)", "GP_PRICEURL=https://mirror.example ",
		"GP_RELAYNODES=http://a:9000,http://b:9000 ", "GP_RELAYMAXFEE=50", " characters)",
	} {
		if !strings.Contains(logged, want) {
			t.Errorf("want %q in the logged settings: %s", want, logged)
		}
	}
}

// A mistyped URL can still parse, with its secret in an unexpected component.
func TestLoggedSettingsHideSecretsInMistypedURLs(t *testing.T) {
	t.Setenv("HOME", home)
	for _, c := range []struct{ name, url, want string }{
		{"GP_DATABASEURL", "postgres://u@db/prices&password=4711", "postgres://u@db/prices "},
		{"GP_DATABASEURL", "postgres://u@db/prices?Password=4711", "postgres://u@db/prices "},
		{"GP_NODEDATABASEURL", "postgres://u@db/prices?sslmode=require?password=4711", "postgres://u@db/prices "},
		{"GP_PRICEURL", "http://user:4711/rest@mirror.example", "(hidden)"},
	} {
		logged := mustLoad(t, map[string]string{c.name: c.url}).LogAttr().String()
		if strings.Contains(logged, "4711") || !strings.Contains(logged, c.name+"="+c.want) {
			t.Errorf("%s=%s is logged as %s, want %q and no secret", c.name, c.url, logged, c.want)
		}
	}
}

func TestURLGivenAsAFilePathIsNotRevealed(t *testing.T) {
	t.Setenv("HOME", home)
	err := withFile(t, "GP_PRICEURL", "https://mirror.example/4711").err
	if err == nil || strings.Contains(err.Error(), "4711") {
		t.Errorf("got %v, want an error without the secret 4711", err)
	}
}
