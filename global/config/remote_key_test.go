package config_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

// loadBoth loads a node's and a relay's settings from the minimum that a relay needs, plus env.
func loadBoth(t *testing.T, env map[string]string) (config.Config, config.Relay, error) {
	t.Helper()
	maps.Copy(env, minimalRelayEnv())
	_, _ = load(t, env) // sets the environment
	return config.LoadRelay()
}

func TestNodeAndRelayHaveSeparateRemoteKeys(t *testing.T) {
	t.Setenv("HOME", home)
	const arn = "awskms://arn:aws:kms:eu-west-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"
	c, r, err := loadBoth(t, map[string]string{"GP_REMOTEKEY": " " + arn + "\r", "GP_RELAYKEYFILE": "/gas.key"})
	if err != nil || c.RemoteKey != arn || r.RemoteKey != "" {
		t.Errorf("got %q for the node and %q for the relay, %v; want %s for the node only", c.RemoteKey, r.RemoteKey, err, arn)
	}
	c, r, err = loadBoth(t, map[string]string{"GP_RELAYREMOTEKEY": arn, "GP_PRIVATEKEY": secretKey})
	if err != nil || c.RemoteKey != "" || r.RemoteKey != arn {
		t.Errorf("got %q for the node and %q for the relay, %v; want %s for the relay only", c.RemoteKey, r.RemoteKey, err, arn)
	}
}

func TestRemoteKeyMistakesCauseOneError(t *testing.T) {
	t.Setenv("HOME", home)
	for settings, want := range map[string]string{
		"GP_REMOTEKEY=node":                                        "want awskms://ALIAS, gcpkms://",
		"GP_REMOTEKEY=awskms://":                                   "want awskms://ALIAS, gcpkms://",
		"GP_REMOTEKEY=\n":                                          "contains only a newline",
		"GP_REMOTEKEY=" + secretKey:                                "GP_REMOTEKEY=(hidden, ",
		"GP_RELAYREMOTEKEY=vault://gas":                            "want awskms://ALIAS, gcpkms://",
		"GP_KEYFILE=awskms://a":                                    `GP_KEYFILE="awskms://a": …GP_REMOTEKEY`,
		"GP_PRIVATEKEY=awskms://a":                                 "set GP_REMOTEKEY instead",
		"GP_RELAYKEYFILE=command:///sign":                          "set GP_RELAYREMOTEKEY instead",
		"GP_REMOTEKEY=awskms://a GP_PRIVATEKEY=" + secretKey:       "set GP_PRIVATEKEY or GP_REMOTEKEY, not both",
		"GP_REMOTEKEY=awskms://a GP_PRIVATEKEY_FILE=/key":          "only one…GP_PRIVATEKEY_FILE…GP_REMOTEKEY",
		"GP_REMOTEKEY=awskms://a GP_KEYFILE=/key":                  "set GP_KEYFILE or GP_REMOTEKEY, not both",
		"GP_REMOTEKEY=awskms://a GP_KEYPASSWORD_FILE=/p":           "set GP_KEYPASSWORD_FILE or GP_REMOTEKEY, not both",
		"GP_RELAYREMOTEKEY=awskms://a GP_RELAYKEYFILE=/key":        "set GP_RELAYKEYFILE or GP_RELAYREMOTEKEY, not both",
		"GP_RELAYREMOTEKEY=awskms://a GP_RELAYKEYPASSWORD_FILE=/p": "set GP_RELAYKEYPASSWORD_FILE or GP_RELAYREMOTEKEY, not both",
	} {
		env := map[string]string{}
		for setting := range strings.SplitSeq(settings, " ") {
			name, value, _ := strings.Cut(setting, "=")
			env[name] = value
		}
		_, _, err := loadBoth(t, env)
		if err == nil || !message.Mentions(err.Error(), want) || strings.Count(err.Error(), "\n") != 1 {
			t.Errorf("%q: got %v, want only the error %q", settings, err, want)
		}
	}
}
