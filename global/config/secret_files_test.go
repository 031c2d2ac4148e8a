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

// secretsInFiles returns the secret settings but for the key, whose file is read by package signing.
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
	env := leastRelay()
	delete(env, name)
	return loadWith(t, env, name+"_FILE", path)
}

func TestSecretFromFile(t *testing.T) {
	t.Setenv("HOME", home)
	values := examples(t)
	if len(secretsInFiles()) != 6 {
		t.Errorf("secrets: %v", secretsInFiles())
	}
	for _, name := range secretsInFiles() {
		want := loadWith(t, leastRelay(), name, values[name])
		utf16 := "\xff\xfe" + strings.Join(strings.Split(values[name], ""), "\x00") + "\x00"
		windows := "\ufeff" + values[name] + "\r\n"
		for _, content := range []string{values[name], values[name] + "\n", windows, utf16} {
			got := withFile(t, name, secretFile(t, content))
			sameNode := reflect.DeepEqual(withoutShown(got.node), withoutShown(want.node))
			if got.err != nil || !sameNode || !got.relay.LogAttr().Equal(want.relay.LogAttr()) {
				t.Errorf("%s from %q: %v", name, content, got.err)
			}
		}
	}
}

func TestFaultsOfSecretFiles(t *testing.T) {
	t.Setenv("HOME", home)
	values := examples(t)
	for _, name := range secretsInFiles() {
		for path, says := range map[string]string{
			"/none/secret":      "no such file",
			t.TempDir():         "a directory",
			os.DevNull:          "regular file",
			secretFile(t, "\n"): "is empty",
			secretFile(t, strings.Repeat("x", 1<<20)):  "at most",
			secretFile(t, "psk:"+secretPassword+" \n"): "in the file",
			networkKey:                     "want a path",
			everything()["GP_DATABASEURL"]: "want a path",
		} {
			err := withFile(t, name, path).err
			if err == nil || !strings.Contains(err.Error(), says) || strings.Count(err.Error(), "\n") != 1 {
				t.Errorf("%s_FILE=%s: %v, want %q", name, path, err, says)
			}
			noSecrets(t, fmt.Sprint(err))
		}
		both := leastRelay()
		both[name] = values[name]
		err := loadWith(t, both, name+"_FILE", secretFile(t, values[name])).err
		if !isFault(err, name+"_FILE", "both") {
			t.Errorf("%s and its file: %v", name, err)
		}
	}
}

func TestFileOfTheKey(t *testing.T) {
	t.Setenv("HOME", home)
	env := map[string]string{"GP_PRIVATEKEY_FILE": "/run/secrets/key"}
	if path := mustLoad(t, env).KeyPath(); path != "/run/secrets/key" {
		t.Errorf("the key is in %s", path)
	}
	for other, value := range map[string]string{"GP_PRIVATEKEY": secretKey, "GP_KEYFILE": "/key"} {
		both := maps.Clone(env)
		both[other] = value
		if _, err := load(t, both); !isFault(err, "GP_PRIVATEKEY_FILE", "only one") {
			t.Errorf("with %s: %v", other, err)
		}
	}
	_, err := load(t, map[string]string{"GP_NETWORKKEYFILE": "/key"})
	if err == nil || !strings.Contains(err.Error(), "Did you mean GP_NETWORKKEY_FILE?") {
		t.Errorf("misspelled: %v", err)
	}
}

func TestLoggedSettingsHideSecrets(t *testing.T) {
	t.Setenv("HOME", home)
	env := everything()
	maps.Copy(env, leastRelay())
	env["GP_PRICEURL"] = "https://mirror.example/hunter2/"
	env["GP_RELAYRPC"] = "https://rpc.example/v2/hunter2?key=hunter2"
	env["GP_RELAYNODES"] = "http://hunter2@a:9000,http://me:hunter2@b:9000"
	for i := range 200 {
		env["GP_PAIRS"] += fmt.Sprintf(",A%d-USD", i)
	}
	got := loadRelay(t, env)
	logged := fmt.Sprint(got.err, got.node.LogAttr(), got.relay.LogAttr())
	noSecrets(t, logged)
	for _, want := range []string{
		"GP_NETWORK=my-net-1", "GP_PRIVATEKEY=(set)", "GP_PRICEURL=https://mirror.example ",
		"GP_RELAYNODES=http://a:9000,http://b:9000 ", "GP_RELAYMAXFEE=50", " characters)",
	} {
		if !strings.Contains(logged, want) {
			t.Errorf("%s lacks %s", logged, want)
		}
	}
}

// A URL with a slip of the pen is still a URL, and its secret is where nobody expects one.
func TestLoggedMistypedURLs(t *testing.T) {
	t.Setenv("HOME", home)
	for _, c := range []struct{ name, url, want string }{
		{"GP_DATABASEURL", "postgres://u@db/prices&password=4711", "postgres://u@db/prices "},
		{"GP_DATABASEURL", "postgres://u@db/prices?Password=4711", "postgres://u@db/prices "},
		{"GP_NODEDATABASEURL", "postgres://u@db/prices?sslmode=require?password=4711", "postgres://u@db/prices "},
		{"GP_PRICEURL", "http://user:4711/rest@mirror.example", "(hidden)"},
	} {
		logged := mustLoad(t, map[string]string{c.name: c.url}).LogAttr().String()
		if strings.Contains(logged, "4711") || !strings.Contains(logged, c.name+"="+c.want) {
			t.Errorf("%s=%s is logged as %s", c.name, c.url, logged)
		}
	}
}

func TestURLInPlaceOfItsFile(t *testing.T) {
	t.Setenv("HOME", home)
	err := withFile(t, "GP_PRICEURL", "https://mirror.example/4711").err
	if err == nil || strings.Contains(err.Error(), "4711") {
		t.Errorf("the fault is: %v", err)
	}
}
