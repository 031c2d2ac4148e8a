package config_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

func TestRPCURLsSplitsAtEveryComma(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"https://a/k1,https://b/k2":                  {"https://a/k1", "https://b/k2"},
		"http://a:8545,HTTP://b:8545,":               {"http://a:8545", "HTTP://b:8545"},
		"\thttps://a/k1 , https://u:p@b/k2\n":        {"https://a/k1", "https://u:p@b/k2"},
		"https://a/k1,\nhttps://b/k2":                {"https://a/k1", "https://b/k2"},
		"https://me:pass%2Cword@a/?hint=hash%2Clogs": {"https://me:pass%2Cword@a/?hint=hash%2Clogs"},
	} {
		if got, err := config.RPCURLs(text); err != nil || !slices.Equal(got, want) {
			t.Errorf("RPCURLs(%q) = %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestRPCURLsNamesTheInvalidItem(t *testing.T) {
	t.Parallel()
	const good = "https://a/" + secretPassword
	for text, want := range map[string]string{
		good + ",wss://b/" + secretPassword: "item 2…http",
		"," + good:                          "item 1…http",
		good + ",," + good:                  "item 2…http",
		good + " " + good:                   "commas",
		good + ";" + good:                   "commas",
	} {
		_, err := config.RPCURLs(text)
		if err == nil || !message.Mentions(err.Error(), want) || strings.Contains(err.Error(), secretPassword) {
			t.Errorf("RPCURLs(%q) returned %v, want %q and no secret", text, err, want)
		}
	}
}

func TestRelayLogsOnlyTheHostsOfItsProviders(t *testing.T) {
	t.Setenv("HOME", home)
	list := "https://a.example/" + secretPassword + ",https://me:" + secretPassword + "@b.example"
	got := loadWith(t, minimalRelayEnv(), "GP_RELAYRPC", list)
	if got.err != nil {
		t.Fatal(got.err)
	}
	logged := got.relay.LogAttr().String()
	if !strings.Contains(logged, "=https://a.example,https://b.example ") || strings.Contains(logged, secretPassword) {
		t.Errorf("the relay logs %s, want both hosts and no secret", logged)
	}
}

func TestRelayRejectsAMistypedList(t *testing.T) {
	t.Setenv("HOME", home)
	for _, text := range []string{
		"https://a/KEY,b.example/v3/KEY",
		"https://a/KEY,10.0.0.1:8545",
		"https://a/KEY,KEY",
		"https://a/KEY,https:/b/KEY",
		"https://a/KEY,https//b/KEY",
		`https://a/KEY,"https://b/KEY"`,
		"https://a/KEY,https://b/KEY,c.example/KEY",
		"https://a/KEY|https://b/KEY",
		"https://a/KEY b.example/KEY",
		"https://a/?key=KEY,wss://b/KEY",
		"https://a/?key=KEY,b.example/KEY",
		"https://a/KEYhttps://b/KEY",
		"https://a/KEY/https://b/KEY",
	} {
		for _, name := range []string{"GP_RELAYRPC", "GP_RELAYNODES"} {
			err := loadWith(t, minimalRelayEnv(), name, strings.ReplaceAll(text, "KEY", secretPassword)).err
			if err == nil || !strings.Contains(err.Error(), name+"=(hidden") || strings.Contains(err.Error(), secretPassword) {
				t.Errorf("%s=%s: got %v, want an error that names the setting and hides its value", name, text, err)
			}
		}
	}
}
