package config_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

func TestRPCURLsSplitsOnlyBetweenURLs(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"https://a/k1,https://b/k2":                {"https://a/k1", "https://b/k2"},
		"http://a:8545,HTTP://b:8545,":             {"http://a:8545", "HTTP://b:8545"},
		" https://a/k1 , https://u:p@b/k2\n":       {"https://a/k1", "https://u:p@b/k2"},
		"https://a/k1,\nhttps://b/k2":              {"https://a/k1", "https://b/k2"},
		"https://a/?hint=hash,logs,https://b/k2":   {"https://a/?hint=hash,logs", "https://b/k2"},
		"https://proxy/?to=https://a, https://b/k": {"https://proxy/?to=https://a", "https://b/k"},

		"https://a/?hint=hash,logs":                   {"https://a/?hint=hash,logs"},
		"https://me:pass,word@a/":                     {"https://me:pass,word@a/"},
		"https://proxy/?n=eth,wss://b":                {"https://proxy/?n=eth,wss://b"},
		"https://proxy/?to=https%3A%2F%2Fa,https://b": {"https://proxy/?to=https%3A%2F%2Fa,https://b"},
		"https://a/key,":                              {"https://a/key,"},
		"https://proxy/?to=https://a,https://b":       {"https://proxy/?to=https://a,https://b"},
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
		good + ",," + good:                  "item 2 is empty",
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
	if _, err := load(t, map[string]string{"GP_RELAYRPC": list, "GP_RELAYCONTRACT": anvil}); err != nil {
		t.Fatal(err)
	}
	_, r, err := config.LoadRelay()
	if err != nil {
		t.Fatal(err)
	}
	logged := r.LogAttr().String()
	if !strings.Contains(logged, "=https://a.example,https://b.example ") || strings.Contains(logged, secretPassword) {
		t.Errorf("the relay logs %s, want both hosts and no secret", logged)
	}
}

func TestRelayWarnsOfAMistypedList(t *testing.T) {
	t.Setenv("HOME", home)
	for text, want := range map[string]bool{
		"https://a/k1,b.example/v3/k2":            true,
		"https://a/k1,10.0.0.1:8545":              true,
		"https://a/k1,https:/b/k2":                true,
		"https://a/k1,https//b/k2":                true,
		`https://a/k1,"https://b/k2"`:             true,
		"https://a/k1,https://b/k2,c.example/k3":  true,
		"https://a/k1|https://b/k2":               true,
		"https://a/?key=k1,wss://b/k2":            true,
		"https://a/k1https://b/k2":                true,
		"https://proxy/https://b/k2":              false,
		"https://a/k1,https://b/k2":               false,
		"https://a/k1,k2":                         false,
		"https://me:pass,word.word@a.example/k":   false,
		"https://proxy/?to=a.example/,b.example/": false,
	} {
		setEnv(t, map[string]string{"GP_RELAYRPC": text, "GP_RELAYCONTRACT": anvil})
		c, _, err := config.LoadRelay()
		if warnings := strings.Join(c.Warnings(), "\n"); err != nil || message.Mentions(warnings, "GP_RELAYRPC…https://") != want {
			t.Errorf("%s: got the warnings %q and the error %v, want a warning: %t", text, warnings, err, want)
		}
	}
}
