package config_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Tests search output for these secrets. secretKey is the well-known first key of Anvil and Hardhat.
const (
	secretKey      = "ac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80"
	networkKey     = "5ec2e7000000000000000000000000000000000000000000000000005ec2e7ff"
	secretPassword = "hunter2-is-secret"
	peerID         = "16Uiu2HAkzdvTpjnfwVGkiFcHkuCaKbjHxGb71Rv5XFpkQZoiprCe"
	anvil          = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266"
	anvil2         = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
)

// home is the value of HOME in the tests.
const home = "/home/someone"

// load reads the settings from an environment that has these GP_ variables and no others. Its callers change the
// process's environment, so they can't run in parallel.
func load(t *testing.T, env map[string]string) (config.Config, error) {
	t.Helper()
	setEnv(t, env)
	return config.Load()
}

func setEnv(t *testing.T, env map[string]string) {
	t.Helper()
	for _, entry := range os.Environ() {
		if name, value, _ := strings.Cut(entry, "="); strings.Contains(name, "GP_") {
			t.Setenv(name, value) // restores it after the test
			if err := os.Unsetenv(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, value := range env {
		t.Setenv(name, value)
	}
}

func mustLoad(t *testing.T, env map[string]string) config.Config {
	t.Helper()
	c, err := load(t, env)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// value returns a setting's value as it is displayed.
func value(t *testing.T, c config.Config, name string) string {
	t.Helper()
	for _, s := range c.Values() {
		if s.Name == name {
			return s.Value
		}
	}
	t.Fatalf("no setting %s", name)
	return ""
}

// exportedFields returns a copy of c with only its exported fields set.
func exportedFields(c config.Config) config.Config {
	var visible config.Config
	from, to := reflect.ValueOf(c), reflect.ValueOf(&visible).Elem()
	for i := range from.NumField() {
		if from.Type().Field(i).IsExported() {
			to.Field(i).Set(from.Field(i))
		}
	}
	return visible
}

func addrs(list ...string) []multiaddr.Multiaddr {
	parsed := make([]multiaddr.Multiaddr, len(list))
	for i, s := range list {
		parsed[i] = multiaddr.StringCast(s)
	}
	return parsed
}

// defaults is the documented configuration of an empty environment (README, "Settings").
func defaults() config.Config {
	return config.Config{
		BootstrapAddr:      []peer.AddrInfo{},
		ConnectionAddr:     addrs("/ip4/0.0.0.0/tcp/8000", "/ip6/::/tcp/8000"),
		Network:            "gossip-price",
		MinimumSignerCount: 3,
		DataDir:            home + "/.gossip-price",
		Pairs:              []price.Pair{"ETH-USD"},
		Sources:            []string{"coinbase", "kraken", "bitstamp", "gemini"},
		PriceRule:          source.First,
		FetchPriceInterval: 10 * time.Minute,
		MaxDeviation:       10_000,
		Heartbeat:          time.Hour,
		SettlePeriod:       30 * time.Second,
		FlushInterval:      30 * time.Second,
		ClockSkew:          5 * time.Second,
		Archive:            48 * time.Hour,
		APIAddr:            "127.0.0.1:9000",
		LogLevel:           slog.LevelInfo,
		LogFormat:          "auto",
	}
}

// An empty variable counts as unset, and a program that embeds nodes gets the same defaults.
func TestLoadReturnsTheDocumentedDefaults(t *testing.T) {
	t.Setenv("HOME", home)
	empty := make(map[string]string)
	for _, s := range config.Settings() {
		empty[s.Name] = ""
	}
	for name, c := range map[string]config.Config{
		"no variables": mustLoad(t, nil), "empty ones": mustLoad(t, empty), "Default": config.Default(),
	} {
		if got := exportedFields(c); !reflect.DeepEqual(got, defaults()) {
			t.Errorf("%s: %+v, want %+v", name, got, defaults())
		}
		paths := c.KeyPath() + " " + c.JournalPath() + " " + c.StoreURL()
		if want := "HOME/node.key HOME/gossip-price.db sqlite:HOME/prices.db"; strings.ReplaceAll(paths, home+"/.gossip-price", "HOME") != want {
			t.Errorf("%s: %s, want %s", name, paths, want)
		}
	}
}

// allSettings sets each variable to a non-default value, except for GP_ROSTERFILE and those that conflict with
// GP_PRIVATEKEY.
func allSettings() map[string]string {
	return map[string]string{
		"GP_BOOTSTRAP":          "true",
		"GP_BOOTSTRAPADDR":      "/dns4/one.example/tcp/8000/p2p/" + peerID + ", /ip4/10.0.0.1/tcp/8000/p2p/" + peerID,
		"GP_CONNECTIONADDR":     "/ip4/127.0.0.1/tcp/1, /ip6/::1/tcp/2",
		"GP_EXTERNALADDR":       "/dns4/me.example/tcp/8000",
		"GP_NETWORK":            "my-net-1",
		"GP_NETWORKKEY":         "0x" + networkKey,
		"GP_SIGNERS":            anvil + "," + anvil2,
		"GP_ALLOWEDPEERS":       peerID,
		"GP_MINIMUMSIGNERCOUNT": "2",
		"GP_PRIVATEKEY":         secretKey,
		"GP_DATADIR":            "/data",
		"GP_DATABASEURL":        "postgres://me:" + secretPassword + "@db.example:5432/prices?sslmode=disable",
		"GP_NODEDATABASEURL":    "postgres://nodes:" + secretPassword + "@db.example/prices",
		"GP_PAIRS":              "ETH-USD, BTC-EUR",
		"GP_SOURCES":            "kraken, binance",
		"GP_PRICERULE":          "median",
		"GP_MEDIANTOLERANCE":    "25%",
		"GP_MINIMUMSOURCES":     "2",
		"GP_FEEDS":              "/etc/feeds.yaml", // a bootstrap node doesn't read it
		"GP_SHAREDFEEDS":        "true",            // overridden by GP_FEEDS
		"GP_PRICEURL":           "http://127.0.0.1:8080/mock",
		"GP_FETCHPRICEINTERVAL": "20",
		"GP_MAXDEVIATION":       "0.25%",
		"GP_QUORUMTOLERANCE":    "10%",
		"GP_DEVIATIONTHRESHOLD": "0.5%",
		"GP_HEARTBEAT":          "24h",
		"GP_SETTLEPERIOD":       "1h",
		"GP_FLUSHINTERVAL":      "7",
		"GP_CLOCKSKEW":          "0s",
		"GP_ARCHIVE":            "43800h",
		"GP_APIADDR":            ":0",
		"GP_APIORIGINS":         "https://a.example, http://127.0.0.1:8080",
		"GP_METRICSADDR":        "[::]:9100",
		"GP_LOGLEVEL":           "debug",
		"GP_LOGFORMAT":          "json",
	}
}

func TestLoadParsesEverySetting(t *testing.T) {
	t.Setenv("HOME", home)
	key, err := signing.ParseKey(secretKey)
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.Decode(peerID)
	if err != nil {
		t.Fatal(err)
	}
	shared, err := hex.DecodeString(networkKey)
	if err != nil {
		t.Fatal(err)
	}
	second, err := signing.ParseAddress(anvil2)
	if err != nil {
		t.Fatal(err)
	}
	want := config.Config{
		Bootstrap:          true,
		BootstrapAddr:      []peer.AddrInfo{{ID: id, Addrs: addrs("/dns4/one.example/tcp/8000", "/ip4/10.0.0.1/tcp/8000")}},
		ConnectionAddr:     addrs("/ip4/127.0.0.1/tcp/1", "/ip6/::1/tcp/2"),
		ExternalAddr:       addrs("/dns4/me.example/tcp/8000"),
		Network:            "my-net-1",
		NetworkKey:         shared,
		Signers:            []signing.Address{key.Address(), second},
		AllowedPeers:       []peer.ID{id},
		MinimumSignerCount: 2,
		PrivateKey:         key,
		DataDir:            "/data",
		DatabaseURL:        "postgres://me:" + secretPassword + "@db.example:5432/prices?sslmode=disable",
		NodeDatabaseURL:    "postgres://nodes:" + secretPassword + "@db.example/prices",
		Pairs:              []price.Pair{"BTC-EUR", "ETH-USD"},
		Sources:            []string{"kraken", "binance"},
		PriceRule:          source.Median,
		MedianTolerance:    250_000,
		MinimumSources:     2,
		PriceURL:           "http://127.0.0.1:8080/mock",
		FetchPriceInterval: 20 * time.Second,
		MaxDeviation:       2500,
		QuorumTolerance:    100_000,
		DeviationThreshold: 5000,
		Heartbeat:          24 * time.Hour,
		SettlePeriod:       time.Hour,
		FlushInterval:      7 * time.Second,
		Archive:            5 * 365 * 24 * time.Hour,
		APIAddr:            ":0",
		APIOrigins:         []string{"https://a.example", "http://127.0.0.1:8080"},
		MetricsAddr:        "[::]:9100",
		LogLevel:           slog.LevelDebug,
		LogFormat:          "json",
		FeedsFile:          "/etc/feeds.yaml",
	}
	c := mustLoad(t, allSettings())
	if got := exportedFields(c); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	if c.StoreURL() != want.DatabaseURL || c.JournalPath() != "/data/my-net-1.db" || !bytes.Equal(c.NetworkKey, shared) {
		t.Errorf("got the database %s and journal %s, want %s and /data/my-net-1.db",
			c.StoreURL(), c.JournalPath(), want.DatabaseURL)
	}
	env := allSettings()
	delete(env, "GP_PRIVATEKEY")
	env["GP_KEYFILE"] = "/run/secrets/key"
	env["GP_KEYPASSWORD_FILE"] = "/run/secrets/password"
	c = mustLoad(t, env)
	if c.KeyPath() != "/run/secrets/key" || c.KeyPasswordFile != "/run/secrets/password" || !c.PrivateKey.IsZero() {
		t.Errorf("got key file %s, password file %s and key %s, want both files in /run/secrets and no key",
			c.KeyPath(), c.KeyPasswordFile, c.PrivateKey)
	}
	if names := len(config.Settings()); names != len(allSettings())+4 {
		t.Errorf("there are %d settings, but this test covers %d; add the new ones to allSettings", names, len(allSettings())+4)
	}
}

func TestIntervalAcceptsSecondsAndUnits(t *testing.T) {
	t.Setenv("HOME", home)
	for in, want := range map[string]time.Duration{
		"1": time.Second, "600": 10 * time.Minute, "10m": 10 * time.Minute, "1m30s": 90 * time.Second, "24h": 24 * time.Hour,
		"86400": 24 * time.Hour, "2000ms": 2 * time.Second,
	} {
		if c := mustLoad(t, map[string]string{"GP_FETCHPRICEINTERVAL": in}); c.FetchPriceInterval != want {
			t.Errorf("%s is %s, want %s", in, c.FetchPriceInterval, want)
		}
	}
}

func TestMaxDeviationIsConvertedToPPM(t *testing.T) {
	t.Setenv("HOME", home)
	for in, want := range map[string]uint64{
		"1%": 10_000, "0.0001%": 1, "100%": 1_000_000, "12.5%": 125_000, "0.01%": 100, "001.10%": 11_000,
	} {
		if c := mustLoad(t, map[string]string{"GP_MAXDEVIATION": in}); c.MaxDeviation != want {
			t.Errorf("%s is %d ppm, want %d", in, c.MaxDeviation, want)
		}
	}
}

func TestLoadAcceptsAndSortsAThousandPairs(t *testing.T) {
	t.Setenv("HOME", home)
	names := make([]string, 1000)
	for i := range names {
		names[i] = fmt.Sprintf("%03d-USD", 999-i)
	}
	c := mustLoad(t, map[string]string{"GP_PAIRS": strings.Join(names, ",")})
	if len(c.Pairs) != len(names) || !slices.IsSorted(c.Pairs) {
		t.Errorf("got %d pairs (sorted: %t), want %d sorted pairs", len(c.Pairs), slices.IsSorted(c.Pairs), len(names))
	}
}

func TestPriceURLDefaultsToASingleSource(t *testing.T) {
	t.Setenv("HOME", home)
	if c := mustLoad(t, map[string]string{"GP_PRICEURL": "http://127.0.0.1:8080"}); len(c.Sources) != 1 {
		t.Errorf("sources without GP_SOURCES = %v, want one", c.Sources)
	}
	for sources, want := range map[string][]string{"": {"coinbase"}, "kraken,gemini": {"kraken", "gemini"}} {
		c := mustLoad(t, map[string]string{"GP_PRICEURL": "http://127.0.0.1:8080", "GP_SOURCES": sources})
		if !slices.Equal(c.Sources, want) || value(t, c, "GP_SOURCES") != strings.Join(want, ",") {
			t.Errorf("GP_SOURCES=%s: %v, want %v", sources, c.Sources, want)
		}
	}
}

func TestDatabaseURLIsPassedOnUnchanged(t *testing.T) {
	t.Setenv("HOME", home)
	for _, in := range []string{"sqlite:prices.db", "sqlite:/var/lib/p@x.db", "postgresql://db/prices", "postgres:///prices?host=/run"} {
		if c := mustLoad(t, map[string]string{"GP_DATABASEURL": in}); c.StoreURL() != in {
			t.Errorf("StoreURL = %s, want %s", c.StoreURL(), in)
		}
	}
}

// Values shows the effective value of each setting, whether it is set, a default or derived.
func TestValuesShowsTheEffectiveSettings(t *testing.T) {
	t.Setenv("HOME", home)
	c := mustLoad(t, map[string]string{"GP_FETCHPRICEINTERVAL": "5s"})
	for i, s := range config.Settings() {
		got, want := c.Values()[i], s.Default
		switch s.Name {
		case "GP_FETCHPRICEINTERVAL":
			want = "5s"
		case "GP_DATADIR":
			want = home + "/.gossip-price"
		}
		if got.Name != s.Name || got.Value != want || got.Default != s.Default || got.Description != s.Description {
			t.Errorf("got %+v, want %s with the value %q", got, s.Name, want)
		}
	}
}

func TestPairOrderKeepsTheConfiguredOrder(t *testing.T) {
	t.Setenv("HOME", home)
	c := mustLoad(t, map[string]string{"GP_PAIRS": "sol/usd, BTC-USD,ETH-USD"})
	if got := fmt.Sprint(c.PairOrder(), c.Pairs); got != "[SOL-USD BTC-USD ETH-USD] [BTC-USD ETH-USD SOL-USD]" {
		t.Errorf("PairOrder and Pairs = %s, want the configured order and then the sorted order", got)
	}
}
