package config_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

// invalidValues lists invalid values for the non-secret settings, each with a phrase that the error must contain.
func invalidValues() map[string]struct {
	values []string
	remedy string
} {
	type entry = struct {
		values []string
		remedy string
	}
	manyAddresses := make([]string, 1025)
	for i := range manyAddresses {
		manyAddresses[i] = fmt.Sprintf("0x%040x", i+1)
	}
	manyPairs := make([]string, 1200)
	for i := range manyPairs {
		manyPairs[i] = fmt.Sprintf("P%d-USD", i)
	}
	duration := []string{"0", "-1", "-5s", "1:30", "ten", "1M", "99999999999999999999", "1e3", "25h"}
	return map[string]entry{
		"GP_BOOTSTRAP":          {[]string{"maybe", "2"}, "true or false"},
		"GP_BOOTSTRAPADDR":      {[]string{"/ip4/1.2.3.4/tcp/1", "/p2p/" + peerID, "1.2.3.4:8000", "/ip4/1.2.3.4/tcp/1/p2p/x"}, "peer ID"},
		"GP_CONNECTIONADDR":     {[]string{"0.0.0.0:8000", "/ip4/1.2.3/tcp/1", "/ip4/1.2.3.4/tcp/70000", "/ip4/1.2.3.4"}, "multiaddr"},
		"GP_EXTERNALADDR":       {[]string{"example.com", "/nothing"}, "multiaddr"},
		"GP_NETWORK":            {[]string{"Net", "-net", "a_b", "ü", "a b", "../a", strings.Repeat("a", 33), "prices"}, "1 to 32"},
		"GP_SIGNERS":            {[]string{anvil[:41], strings.Replace(anvil, "F", "f", 1), "0x", anvil + ",,", ",", "[]", anvil + "," + strings.ToLower(anvil), strings.Join(manyAddresses, ",")}, ""},
		"GP_ALLOWEDPEERS":       {[]string{"nobody", anvil, peerID + ";"}, "peer ID"},
		"GP_MINIMUMSIGNERCOUNT": {[]string{"0", "-1", "three", "1.5", "32", "99999999999999999999"}, "whole number from 1 to 31"},
		"GP_DATADIR":            {[]string{"data", "~/data", "/data # mine", "/~/data", `/my"data`}, "a"},
		"GP_PAIRS":              {[]string{"ETH", "ETH-USD,eth/usd", ",", "ABCDEFGHIJKLM-USD", strings.Join(manyPairs, ",")}, ""},
		"GP_SOURCES":            {[]string{"cracken", "coinbase,Coinbase", ","}, ""},
		"GP_PRICERULE":          {[]string{"mean"}, "first or median"},
		"GP_MEDIANTOLERANCE":    {[]string{"25", "0%", "0.25%", "101%"}, "want a"},
		"GP_QUORUMTOLERANCE":    {[]string{"25", "0%", "0.25%", "101%"}, "want a"},
		"GP_MINIMUMSOURCES":     {[]string{"0", "-1", "two", "5", "99"}, "want a"},
		"GP_PRICEURL":           {[]string{"api.coinbase.com", "ftp://x", "http://", "https:/x", "http://[::1", "http://a/?b=c"}, "http"},
		"GP_APIORIGINS":         {[]string{"example.com", "https://example.com/app", "https://a.example,x", "ftp://a.example", "https://", "**", "https://*.a.example"}, "an origin such as"},
		"GP_FETCHPRICEINTERVAL": {append(duration, "1500ms"), ""},
		"GP_SETTLEPERIOD":       {append(duration, "1500ms", "3601"), ""},
		"GP_FLUSHINTERVAL":      {append(duration, "1ns", "61m"), ""},
		"GP_CLOCKSKEW":          {append(duration[1:], "61"), "duration"},
		"GP_ARCHIVE":            {append(duration[:8:8], "23h59m", "0.5d", "87601h"), "duration from 24h"},
		"GP_DEVIATIONTHRESHOLD": {[]string{"0%", "0.5", "101%"}, ""},
		"GP_HEARTBEAT":          {[]string{"0s", "25h", "x"}, ""},
		"GP_MAXDEVIATION":       {[]string{"0%", "1", "101%", "-1%", "0.00001%", "0.0000%", "1,500%", "%", "1%%", "9999%"}, ""},
		"GP_APIADDR":            {[]string{"9000", "localhost", "127.0.0.1:", "127.0.0.1:http", "127.0.0.1:65536", "::1:x"}, "HOST:PORT"},
		"GP_LOGLEVEL":           {[]string{"loud", "trace"}, "debug"},
		"GP_LOGFORMAT":          {[]string{"xml"}, "auto, text or json"},
	}
}

func TestLoadRejectsInvalidValuesWithARemedy(t *testing.T) {
	t.Setenv("HOME", home)
	for name, c := range invalidValues() {
		for _, bad := range c.values {
			_, err := load(t, map[string]string{name: bad})
			if !errors.Is(err, config.ErrInvalid) {
				t.Errorf("%s=%s: got %v, want ErrInvalid", name, bad, err)
				continue
			}
			lines := strings.Split(err.Error(), "\n")
			if len(lines) != 2 || !strings.HasPrefix(lines[1], "  "+name+"=") || !strings.Contains(lines[1], ": want ") ||
				!strings.Contains(lines[1], c.remedy) {
				t.Errorf("%s=%s: got %q, want one error that names the setting and says %q", name, bad, lines, c.remedy)
			}
		}
	}
}

// An error quotes the offending value or list item, or shows the corrected form.
func TestLoadErrorPinpointsTheInvalidValue(t *testing.T) {
	t.Setenv("HOME", home)
	for name, in := range map[string][2]string{
		"GP_SIGNERS":            {anvil + ", nonsense ," + anvil2, `: "nonsense" `},
		"GP_PAIRS":              {"ETH-USD,btc", `GP_PAIRS="btc": want a pair`},
		"GP_FETCHPRICEINTERVAL": {"1500ms", `GP_FETCHPRICEINTERVAL="1500ms": want whole seconds`},
		"GP_DATABASEURL":        {"sqlite:~/prices.db", `GP_DATABASEURL="sqlite:~/prices.db": contains ~`},
		"GP_CONNECTIONADDR":     {":8001", "such as /ip4/0.0.0.0/tcp/8001"},
		"GP_EXTERNALADDR":       {"[2001:db8::1]:8001", "such as /ip6/2001:db8::1/tcp/8001"},
		"GP_BOOTSTRAPADDR":      {"boot.example:8001", "such as /dns/boot.example/tcp/8001/p2p/ID"},
		"GP_SOURCES":            {"kraken\ngemini", "want commas"},
		"GP_MAXDEVIATION":       {"101%", `GP_MAXDEVIATION="101%": want a percentage from 0.0001% to 100%`},
	} {
		if _, err := load(t, map[string]string{name: in[0]}); err == nil || !strings.Contains(err.Error(), in[1]) {
			t.Errorf("%s=%s: %v, want %s", name, in[0], err, in[1])
		}
	}
}

func TestLoadReportsAllErrorsAtOnce(t *testing.T) {
	t.Setenv("HOME", home)
	env := map[string]string{
		"GP_PRIVATEKEY": "not-" + secretKey, "GP_NETWORKKEY": "not-" + networkKey, "GP_DATABASEURL": "mysql://" + secretPassword,
		"GP_PAIR": "ETH-USD", "GP_FETCH_PRICE_INTERVAL": "5s",
	}
	for name, c := range invalidValues() {
		env[name] = c.values[0]
	}
	_, err := load(t, env)
	if !errors.Is(err, config.ErrInvalid) {
		t.Fatalf("got %v, want ErrInvalid", err)
	}
	for name := range env {
		if !strings.Contains(err.Error(), "\n  "+name) && !strings.Contains(err.Error(), "\n  Unknown setting "+name+".") {
			t.Errorf("want %s to be named in: %v", name, err)
		}
	}
	if n := strings.Count(err.Error(), "\n"); n != len(env) {
		t.Errorf("got %d errors, want %d: %v", n, len(env), err)
	}
	expectNoSecrets(t, err.Error())
}

func TestLoadRejectsUnknownNamesWithASuggestion(t *testing.T) {
	t.Setenv("HOME", home)
	settingOrPage := regexp.MustCompile(`GP_\w*|docs/\S+\.md`)
	for name, suggestion := range map[string]string{
		"GP_PAIR":                 "GP_PAIRS",
		"GP_PIARS":                "GP_PAIRS",
		"GP_pairs":                "GP_PAIRS",
		"GP_FETCH_PRICE_INTERVAL": "GP_FETCHPRICEINTERVAL",
		"GP_MINSIGNERCOUNT":       "GP_MINIMUMSIGNERCOUNT",
		"GP_PRIVATE_KEY":          "GP_PRIVATEKEY",
		"GP_QUORUM":               "GP_MINIMUMSIGNERCOUNT",
		"GP_ROSTER":               "GP_SIGNERS",
		"GP_interval":             "GP_FETCHPRICEINTERVAL",
		"GP_DB_URL":               "GP_DATABASEURL",
		"GP_":                     "",
		"GP_PORT":                 "",
		"GP_DEBUG":                "",
		"GP_LOGFILE":              "",
		"GP_SOMETHINGELSE":        "",
	} {
		want := []string{name, suggestion}
		if suggestion == "" {
			want[1] = "docs/reference/settings.md"
		}
		_, err := load(t, map[string]string{name: secretPassword})
		got := settingOrPage.FindAllString(fmt.Sprint(err), -1)
		if !isSingleError(err, "", "Unknown") || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want one error about an unknown setting that names only %q", name, err, want)
		}
		expectNoSecrets(t, fmt.Sprint(err))
	}
	_, err := load(t, map[string]string{"GP_PROPOSERS": secretPassword})
	if !isSingleError(err, "GP_PROPOSERS: ", "obsolete…remove") {
		t.Errorf("GP_PROPOSERS: got %v, want one error that calls it obsolete", err)
	}
	expectNoSecrets(t, fmt.Sprint(err))
	if _, err := load(t, map[string]string{"GPX_PAIRS": "x", "GP": "x", "XGP_PAIRS": "x", "GP_EMPTY": ""}); err != nil {
		t.Errorf("got %v, want unrelated and empty variables to be ignored", err)
	}
}

// Kubernetes sets these variables in every pod if there are Services named gp and gp-node1.
func TestLoadIgnoresKubernetesServiceVariables(t *testing.T) {
	t.Setenv("HOME", home)
	links := make(map[string]string)
	for _, service := range []string{"GP", "GP_NODE1"} {
		for name, value := range map[string]string{
			"_SERVICE_HOST": "10.96.0.7", "_SERVICE_PORT": "9000", "_SERVICE_PORT_HTTP": "9000", "_PORT": "tcp://10.96.0.7:9000",
			"_PORT_9000_TCP": "tcp://10.96.0.7:9000", "_PORT_9000_TCP_PROTO": "tcp", "_PORT_9000_TCP_PORT": "9000",
			"_PORT_9000_TCP_ADDR": "10.96.0.7", "_PORT_53_UDP": "udp://10.96.0.7:53",
		} {
			links[service+name] = value
		}
	}
	if _, err := load(t, links); err != nil {
		t.Errorf("got %v, want the Service variables to be ignored", err)
	}
	for _, name := range []string{"GP_PORT", "GP_APIPORT", "GP_NODE1_PORT"} {
		if _, err := load(t, map[string]string{name: "9000"}); !errors.Is(err, config.ErrInvalid) {
			t.Errorf("%s=9000: got %v, want ErrInvalid", name, err)
		}
	}
}

func TestLoadRejectsConflictingSettings(t *testing.T) {
	t.Setenv("HOME", home)
	for name, c := range map[string]struct {
		env  map[string]string
		want string // part of the error, or empty if the settings are valid
	}{
		"quorum of all": {map[string]string{"GP_SIGNERS": anvil + "," + anvil2, "GP_MINIMUMSIGNERCOUNT": "2"}, ""},
		"quorum larger than the roster": {
			map[string]string{"GP_SIGNERS": anvil + "," + anvil2},
			`GP_MINIMUMSIGNERCOUNT="3": …at most 2…GP_SIGNERS`,
		},
		"QUIC": {map[string]string{"GP_CONNECTIONADDR": "/ip4/0.0.0.0/udp/8000/quic-v1"}, ""},
		"QUIC with a network key": {map[string]string{
			"GP_CONNECTIONADDR": "/ip4/0.0.0.0/tcp/1,/ip4/0.0.0.0/udp/8000/quic-v1", "GP_NETWORKKEY": networkKey,
		}, `GP_CONNECTIONADDR="/ip4/0.0.0.0/udp/8000/quic-v1": …GP_NETWORKKEY…TCP only`},
		"WebRTC with a network key": {map[string]string{
			"GP_CONNECTIONADDR": "/ip4/0.0.0.0/udp/8000/webrtc-direct", "GP_NETWORKKEY": networkKey,
		}, "want TCP only"},
		"TCP with a network key": {map[string]string{"GP_NETWORKKEY": networkKey}, ""},
		"key and key file": {
			map[string]string{"GP_PRIVATEKEY": secretKey, "GP_KEYFILE": "/key"},
			`GP_KEYFILE="/key": …GP_PRIVATEKEY…both`,
		},
		"key and password": {
			map[string]string{"GP_PRIVATEKEY": secretKey, "GP_KEYPASSWORD_FILE": "/password"},
			"GP_PRIVATEKEY…encrypted…GP_KEYFILE",
		},
		"a roster of one, open": {map[string]string{"GP_SIGNERS": anvil, "GP_MINIMUMSIGNERCOUNT": "1"}, ""},
	} {
		_, err := load(t, c.env)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%s: got %v, want no error", name, err)
		case c.want != "" && (!errors.Is(err, config.ErrInvalid) || !message.Mentions(err.Error(), c.want)):
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}

func TestLoadRequiresDataDirWithoutAHome(t *testing.T) {
	t.Setenv("HOME", "")
	if _, err := load(t, nil); !errors.Is(err, config.ErrInvalid) || !message.Mentions(err.Error(), "GP_DATADIR…home directory") {
		t.Errorf("without HOME and GP_DATADIR: got %v, want an error about the home directory", err)
	}
	if c := mustLoad(t, map[string]string{"GP_DATADIR": "/data"}); c.KeyPath() != "/data/node.key" {
		t.Errorf("KeyPath = %s, want /data/node.key", c.KeyPath())
	}
}

// FuzzLoad sets one variable to an arbitrary value. Load must not panic or reveal a secret, and any error must name the
// variable.
func FuzzLoad(f *testing.F) {
	settings := config.Settings()
	for i, s := range settings {
		f.Add(uint(i), s.Default)
		for _, value := range []string{"-1", "1e9", "/ip4/1.2.3.4/tcp/1", "a,b,,", "postgres://u:hunter2@h/d", "0x" + strings.Repeat("0", 64), "5%", "10m", "true"} {
			f.Add(uint(i), value)
		}
	}
	f.Fuzz(func(t *testing.T, i uint, value string) {
		if strings.ContainsRune(value, 0) {
			t.Skip("an environment variable can't contain NUL")
		}
		t.Setenv("HOME", home)
		s := settings[i%uint(len(settings))]
		t.Setenv(s.Name, value)
		cfg, err := config.Load()
		if err != nil && !strings.Contains(err.Error(), s.Name) {
			t.Errorf("%s=%q: got %v, want an error that names the variable", s.Name, value, err)
		}
		text := fmt.Sprint(cfg.Values())
		if err != nil {
			text += err.Error()
		}
		secret := s.Name == "GP_PRIVATEKEY" || s.Name == "GP_NETWORKKEY"
		// A value that consists only of digits could appear in the text by coincidence.
		if secret && len(value) > 12 && strings.Trim(value, "0123456789xX") != "" && strings.Contains(text, value) {
			t.Errorf("the value of %s is revealed in: %s", s.Name, text)
		}
	})
}
