package config_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

// isSingleError reports whether err lists exactly one problem, which starts with name and mentions word.
func isSingleError(err error, name, word string) bool {
	lines := strings.Split(fmt.Sprint(err), "\n  ")
	isOne := errors.Is(err, config.ErrInvalid) && len(lines) == 2
	return isOne && strings.HasPrefix(lines[1], name) && message.Mentions(lines[1], word)
}

// outcome holds the node and relay settings that were loaded from an environment.
type outcome struct {
	node  config.Config
	relay config.Relay
	err   error
}

func (o outcome) equal(other outcome) bool {
	sameError := fmt.Sprint(o.err) == fmt.Sprint(other.err)
	return sameError && reflect.DeepEqual(o.node, other.node) && reflect.DeepEqual(o.relay, other.relay)
}

// loadWith loads a copy of env in which one variable has a different value.
func loadWith(t *testing.T, env map[string]string, name, value string) outcome {
	env = maps.Clone(env)
	env[name] = value
	return loadRelay(t, env)
}

func loadRelay(t *testing.T, env map[string]string) outcome {
	setEnv(t, env)
	node, relay, err := config.LoadRelay()
	node.Roster = nil // it contains a function, which can't be compared; Signers has the members
	return outcome{node, relay, err}
}

func minimalRelayEnv() map[string]string {
	return map[string]string{
		"GP_RELAYRPC":           "https://rpc.example",
		"GP_RELAYCONTRACT":      anvil,
		"GP_RELAYMAXFEE":        "50",
		"GP_RELAYMAXSPEND":      "0.05",
		"GP_MINIMUMSIGNERCOUNT": "1",
	}
}

// examples returns a valid value of every variable of a node and a relay.
func examples(t *testing.T) map[string]string {
	writeRoster(t, anvil+"\n")
	env := allSettings()
	maps.Copy(env, minimalRelayEnv())
	env["GP_KEYFILE"] = "/run/secrets/key"
	env["GP_KEYPASSWORD_FILE"] = "/run/secrets/password"
	env["GP_RELAYKEYFILE"] = "/run/secrets/relay-key"
	env["GP_RELAYKEYPASSWORD_FILE"] = "/run/secrets/relay-password"
	env["GP_REMOTEKEY"] = "awskms://node"
	env["GP_RELAYREMOTEKEY"] = "command:///usr/local/bin/hsm-sign"
	env["GP_ROSTERFILE"] = "roster.txt"
	env["GP_RELAYOTHERS"] = anvil2
	for _, s := range append(config.Settings(), config.RelaySettings()...) {
		env[s.Name] = cmp.Or(env[s.Name], s.Default)
		if env[s.Name] == "" {
			t.Fatalf("%s has no example", s.Name)
		}
	}
	return env
}

// A default may depend on other variables, so each variable is tested in a minimal and in a full environment.
func TestEmptyVariableCountsAsUnset(t *testing.T) {
	t.Setenv("HOME", home)
	many := allSettings()
	maps.Copy(many, minimalRelayEnv())
	for name := range examples(t) {
		for _, env := range []map[string]string{minimalRelayEnv(), maps.Clone(many)} {
			delete(env, name)
			unset := loadRelay(t, env)
			for _, empty := range []string{"", " \r"} {
				if empty != "" && (name == "GP_SIGNERS" || name == "GP_ROSTERFILE") { // see TestBlankRosterSettingIsNotUnset
					continue
				}
				if got := loadWith(t, env, name, empty); !got.equal(unset) {
					t.Errorf("%s=%q loads differently (error: %v) than when unset (error: %v)",
						name, empty, got.err, unset.err)
				}
			}
		}
	}
}

func TestLoadIgnoresSurroundingWhitespace(t *testing.T) {
	t.Setenv("HOME", home)
	for name, value := range examples(t) {
		want := loadWith(t, minimalRelayEnv(), name, value)
		got := loadWith(t, minimalRelayEnv(), name, "\ufeff \t"+value+"\u00a0 \r\n")
		if got.err != nil || !got.equal(want) {
			t.Errorf("%s loads differently with surrounding whitespace (error: %v)", name, got.err)
		}
	}
}

func TestLoadErrorNamesUnexpandedShellSyntax(t *testing.T) {
	t.Setenv("HOME", home)
	for name, value := range examples(t) {
		for text, cause := range map[string]string{
			`"` + value + `"`: "a quote",
			"''":              "a quote",
			value + " # old":  "a comment",
			"# none yet":      "a comment",
			"${VALUE}":        "a variable",
		} {
			if err := loadWith(t, minimalRelayEnv(), name, text).err; !isSingleError(err, name, cause) {
				t.Errorf("%s=%s: %v, want %s", name, text, err, cause)
			}
		}
	}
}

func TestPastedSecretsStayHidden(t *testing.T) {
	t.Setenv("HOME", home)
	for name := range examples(t) {
		for _, secret := range []string{
			secretKey,
			"postgres://me:hunter2,hunter2@db/prices",
			"host=db password=hunter2",
			"https://rpc.example/?key=hunter2",
			"https://rpc.example/v3/" + strings.Repeat("hunter2", 5),
		} {
			got := loadWith(t, minimalRelayEnv(), name, secret)
			expectNoSecrets(t, fmt.Sprint(got.err, got.node.Values()))
		}
	}
}

func TestLoadRejectsASecretThatIsOnlyANewline(t *testing.T) {
	t.Setenv("HOME", home)
	for _, name := range []string{"GP_NETWORKKEY", "GP_PRIVATEKEY", "GP_DATABASEURL"} {
		if _, err := load(t, map[string]string{name: "\n"}); !isSingleError(err, name, "only a newline") {
			t.Errorf("%s: got %v, want one error that it is only a newline", name, err)
		}
	}
}

// Ignoring the name would start a node without its network key, or on another database.
func TestParseRejectsSecretFiles(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"GP_NETWORKKEY", "GP_PRIVATEKEY", "GP_DATABASEURL"} {
		settings := map[string]string{name + config.FileSuffix: "/run/secrets/a"}
		if _, err := config.Parse(settings); !isSingleError(err, name+config.FileSuffix, "pass the secret as "+name) {
			t.Errorf("%v: got %v, want one error that asks for the secret itself", settings, err)
		}
		if err := config.Validate(settings); err != nil {
			t.Errorf("%v: Validate = %v, want no error", settings, err)
		}
	}
}

func TestParseRejectsANewlineThatWouldOpenTheNetwork(t *testing.T) {
	t.Parallel()
	if _, err := config.Parse(map[string]string{"GP_NETWORKKEY": "\n"}); !isSingleError(err, "GP_NETWORKKEY", "only a newline") {
		t.Errorf("got %v, want one error that GP_NETWORKKEY is only a newline", err)
	}
}

func TestLoadRejectsStrayTextInAVariableName(t *testing.T) {
	t.Setenv("HOME", home)
	for name, cause := range map[string]string{
		"GP_NETWORK ":         "whitespace",
		"\tGP_NETWORK":        "whitespace",
		"export GP_NETWORK":   "export",
		"\ufeffGP_NETWORK":    "byte order mark",
		"GP_NETWORK: hunter2": "colon",
	} {
		_, err := load(t, map[string]string{name: "acme"})
		if !isSingleError(err, "GP_NETWORK: ", cause) {
			t.Errorf("%q: got %v, want one error that mentions %q", name, err, cause)
		}
		expectNoSecrets(t, fmt.Sprint(err))
	}
}

// The first release didn't trim trailing spaces, so such a node's key is in the directory "data ".
func TestExistingPathKeepsItsTrailingSpace(t *testing.T) {
	t.Setenv("HOME", home)
	dir := t.TempDir() + "/data "
	store := t.TempDir() + "/prices.db "
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(store, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	c := mustLoad(t, map[string]string{"GP_DATADIR": dir, "GP_DATABASEURL": "sqlite:" + store})
	if c.DataDir != dir || value(t, c, "GP_DATADIR") != dir || c.StoreURL() != "sqlite:"+store {
		t.Errorf("got the directory %q and database %q, want %q and %q", c.DataDir, c.StoreURL(), dir, "sqlite:"+store)
	}
}

func TestLoadAcceptsAlternativeSpellings(t *testing.T) {
	t.Setenv("HOME", home)
	for _, test := range []struct{ name, typed, plain string }{
		{"GP_BOOTSTRAP", "Yes", "true"},
		{"GP_SOURCES", "Kraken,\nOKX,", "kraken,okx"},
		{"GP_PRICERULE", "Median", "median"},
		{"GP_LOGFORMAT", "JSON", "json"},
		{"GP_LOGLEVEL", "WARNING", "warn"},
		{"GP_PAIRS", "btc/eur", "BTC-EUR"},
		{"GP_ARCHIVE", "7d", "168h"},
		{"GP_MAXDEVIATION", "0,5 %", "0.5%"},
		{"GP_NETWORKKEY", strings.ToUpper("0x" + networkKey), networkKey},
		{"GP_APIORIGINS", "HTTPS://App.Example:443/", "https://app.example"},
	} {
		got := mustLoad(t, map[string]string{test.name: test.typed})
		want := mustLoad(t, map[string]string{test.name: test.plain})
		if !reflect.DeepEqual(exportedFields(got), exportedFields(want)) {
			t.Errorf("%s=%s loads differently than %s", test.name, test.typed, test.plain)
		}
	}
}

func TestPrintedValuesLoadToTheSameConfig(t *testing.T) {
	t.Setenv("HOME", home)
	forms := []struct{ name, pattern string }{
		{"GP_NETWORK", `[a-z][a-z0-9-]{0,4}`},
		{"GP_PAIRS", `[a-zA-Z]{3}[-/]usd(, ?BTC-EUR)?,?`},
		{"GP_SOURCES", `(Kraken|okx)(, GEMINI)?`},
		{"GP_PRICEURL", `https?://[a-z]{1,5}(:80)?(/[a-z]{0,5})?`},
		{"GP_DATADIR", `(/[a-z]{1,4}( [a-z])?){1,3}`},
		{"GP_DATABASEURL", `(sqlite:|SQLite: |postgres://me@db/)[a-z]{1,5}`},
		{"GP_FETCHPRICEINTERVAL", `[1-9](s|m| min|h)?`},
		{"GP_MAXDEVIATION", `[1-9]([.,][0-9]{1,2})? ?%`},
		{"GP_APIORIGINS", `https://[a-zA-Z]{1,5}(:443)?/?`},
	}
	rapid.Check(t, func(r *rapid.T) {
		env := map[string]string{"GP_MINIMUMSIGNERCOUNT": "3"} // a Config records whether the quorum was stated
		for _, form := range forms {
			env[form.name] = rapid.StringMatching(` ?(`+form.pattern+`\n?)?`).Draw(r, form.name)
		}
		first, err := load(t, env)
		if err != nil {
			r.Fatal(err)
		}
		for _, s := range first.Values() {
			env[s.Name] = s.Value
		}
		again, err := load(t, env)
		if err != nil || !reflect.DeepEqual(again, first) {
			r.Fatalf("the printed values %v load to a different config (error: %v)", env, err)
		}
	})
}

func TestHugeValuesGetShortErrors(t *testing.T) {
	t.Setenv("HOME", home)
	for text, cause := range map[string]string{
		strings.Repeat("x,", 1000):  "peer ID",
		strings.Repeat("Qm", 5000):  "too long",
		strings.Repeat("x,", 1<<20): "at most",
	} {
		_, err := load(t, map[string]string{"GP_ALLOWEDPEERS": text})
		if message := fmt.Sprint(err); len(message) > 1000 || !strings.Contains(message, cause) {
			t.Errorf("got %.1200s, want at most 1000 bytes that mention %q", message, cause)
		}
	}
}

func BenchmarkInputPairs(b *testing.B) { benchmarkList(b, "GP_PAIRS", "%03d-USD,") }

func BenchmarkInputSigners(b *testing.B) { benchmarkList(b, "GP_SIGNERS", "0x1%039d,") }

// benchmarkList reads a list up to its limit, and beyond it.
func benchmarkList(b *testing.B, variable, itemFormat string) {
	b.Helper()
	run := func(name string, items int, rejected bool) {
		b.Run(name, func(b *testing.B) {
			var list strings.Builder
			for i := range items {
				fmt.Fprintf(&list, itemFormat, i)
			}
			b.Setenv(variable, list.String())
			for b.Loop() {
				if _, err := config.Load(); (err != nil) != rejected {
					b.Fatalf("got error %v, want an error: %t", err, rejected)
				}
			}
		})
	}
	run("usual", 100, false)
	run("tenfold", 1000, false)
	run("beyond", 10_000, true)
}
