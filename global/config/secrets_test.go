package config_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global/config"
)

func expectNoSecrets(t *testing.T, shown string) {
	t.Helper()
	for _, secret := range []string{secretKey, networkKey, secretPassword, secretKey[:12], networkKey[:12], "hunter2"} {
		if strings.Contains(strings.ToLower(shown), secret) {
			t.Errorf("the secret %s is revealed in: %s", secret, shown)
		}
	}
}

// Each value is a real secret with a typo, so the error must not quote it.
func TestErrorsHideMistypedSecrets(t *testing.T) {
	t.Setenv("HOME", home)
	for name, values := range map[string][]string{
		"GP_PRIVATEKEY": {secretKey + "0", secretKey[:62], "0x0x" + secretKey},
		"GP_NETWORKKEY": {networkKey + "00", networkKey[:62], "psk:" + networkKey},
		"GP_DATABASEURL": {
			"host=db password=" + secretPassword, "mysql://me:" + secretPassword + "@db/prices", "me:" + secretPassword + "@db/prices",
			"postgres://me:" + secretPassword + "@db", "postgres://me:" + secretPassword + "@db/", "postgres://me:%zz" + secretPassword + "@db/x",
			"postgres://me:1#" + secretPassword + "@db/prices", "postgres:",
		},
		"GP_NODEDATABASEURL": {
			"host=db password=" + secretPassword, "postgres://me:" + secretPassword + "@db/", "nodes",
		},
		"GP_PRICEURL": {"ftp://me:" + secretPassword + "@mirror", "me:" + secretPassword + "@mirror", "http://me:%" + secretPassword + "@mirror"},
	} {
		for _, in := range values {
			_, err := load(t, map[string]string{name: in})
			if !isSingleError(err, name, fmt.Sprintf("=(hidden, %d characters): ", len(in))) {
				t.Errorf("%s=%s: got %v, want one error that shows only the value's length", name, in, err)
				continue
			}
			expectNoSecrets(t, err.Error())
		}
	}
}

func TestValuesHideSecrets(t *testing.T) {
	t.Setenv("HOME", home)
	env := allSettings()
	env["GP_PRICEURL"] = "http://me:" + secretPassword + "@mirror/"
	c := mustLoad(t, env)
	expectNoSecrets(t, fmt.Sprintf("%v %+v %#v", c.Values(), c.Values(), c.Values()))
	for name, want := range map[string]string{
		"GP_PRIVATEKEY":         "(set)",
		"GP_NETWORKKEY":         "(set)",
		"GP_DATABASEURL":        "postgres://me:xxxxx@db.example:5432/prices?sslmode=disable",
		"GP_NODEDATABASEURL":    "postgres://nodes:xxxxx@db.example/prices",
		"GP_PRICEURL":           "http://me:xxxxx@mirror/",
		"GP_FETCHPRICEINTERVAL": "20",
		"GP_SIGNERS":            anvil + "," + anvil2,
		"GP_KEYFILE":            "",
	} {
		if got := value(t, c, name); got != want {
			t.Errorf("%s is shown as %q, want %q", name, got, want)
		}
	}
}

func TestRedactURLHidesOnlyCredentials(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"":                                   "(hidden)",
		"sqlite:prices.db":                   "sqlite:prices.db",
		"sqlite:/data/a@b.db":                "sqlite:/data/a@b.db",
		"postgres://db/prices":               "postgres://db/prices",
		"postgres://me@db/prices":            "postgres://me@db/prices",
		"postgres://me:pw@db/prices":         "postgres://me:xxxxx@db/prices",
		"postgres://db/prices?password=pw":   "postgres://db/prices?(hidden)",
		"postgres://db/p?sslpassword=pw":     "postgres://db/p?(hidden)",
		"postgres://db/p?pass%77ord=pw":      "postgres://db/p?(hidden)",
		"https://token@mirror/":              "https://xxxxx@mirror/",
		"https://mirror/v1/" + secretKey:     "https://mirror/v1/xxxxx",
		"me:pw@db/prices":                    "(hidden)",
		"postgres://me:pw@db/p?user=a&port=": "postgres://me:xxxxx@db/p?user=a&port=",
	} {
		if got := config.RedactURL(in); got != want {
			t.Errorf("RedactURL(%s) = %s, want %s", in, got, want)
		}
	}
}

// The test generates passwords, escaped and unescaped, in both places where a URL can have one.
func TestRedactURLHidesAnyPassword(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		around := rapid.StringMatching(`[-/?#:@%;&=+ a-z0-9\\"'\[\]]{0,6}`)
		password := around.Draw(t, "before") + "SECRET" + around.Draw(t, "after")
		for _, s := range []string{
			"postgres://me:" + password + "@db/prices",
			"postgres://me:" + url.QueryEscape(password) + "@db/prices",
			"postgres://db/prices?user=me&password=" + password,
			"postgres://db/prices?user=me&password=" + url.QueryEscape(password) + "&sslmode=disable",
			"host=db user=me password=" + password,
		} {
			if got := config.RedactURL(s); strings.Contains(got, "SECRET") {
				t.Fatalf("RedactURL(%s) = %s, want the password hidden", s, got)
			}
		}
	})
}

// The test prints a whole Config in every way that careless code might.
func TestPrintedConfigHidesSecrets(t *testing.T) {
	t.Setenv("HOME", home)
	env := allSettings()
	env["GP_PRICEURL"] = "http://me:" + secretPassword + "@mirror/"
	c := mustLoad(t, env)
	var logged bytes.Buffer
	slog.New(slog.NewTextHandler(&logged, nil)).Info("settings", "config", c, "pointer", &c)
	slog.New(slog.NewJSONHandler(&logged, nil)).Info("settings", "config", c, "pointer", &c)
	encoded, err := json.Marshal(map[string]any{"config": c, "pointer": &c})
	if err != nil {
		t.Fatal(err)
	}
	shown := []string{
		fmt.Sprint(c), fmt.Sprintf("%v %+v %#v %s %q", c, c, c, c, c), fmt.Sprintf("%v %+v %#v", &c, &c, &c),
		fmt.Sprintf("%+v %#v", []config.Config{c}, map[string]config.Config{"": c}),
		fmt.Sprintf("%+v %#v", struct{ Config config.Config }{c}, struct{ Config *config.Config }{&c}),
		logged.String(), string(encoded),
	}
	numbers := strings.Trim(fmt.Sprint(c.NetworkKey[:4]), "[]") // how %v prints bytes
	for _, s := range shown {
		expectNoSecrets(t, s)
		if strings.Contains(s, numbers) {
			t.Errorf("the network key is shown as numbers in %s", s)
		}
	}
	if got := c.String(); got != "settings of network my-net-1" {
		t.Errorf("String = %q, want only the network's name, my-net-1", got)
	}
}
