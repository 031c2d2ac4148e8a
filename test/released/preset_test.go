package released_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// serveCrash mocks the sources of the recorded preset networks, and returns its URL. The sources are so far apart
// that no pair has a price without a tolerance. The recorded prices depend on these responses, so only add to them.
func serveCrash(t *testing.T) string {
	t.Helper()
	mocks := http.NewServeMux()
	for exchange, eth := range map[string]int{
		"kraken": 2000, "bitstamp": 2200, "cryptocom": 2400, "coinbase": 2500, "binance": 2700, "okx": 2800, "bitfinex": 2900,
	} {
		csv := strings.NewReader(fmt.Sprintf("time,price\n2025-01-01T00:00:00Z,%d\n", eth))
		replay, err := source.NewReplay(csv, []price.Pair{"ETH-USD", "ETH-USDT", "USDT-USD"}, time.Minute, time.Now)
		if err != nil {
			t.Fatal(err)
		}
		mocks.Handle("/"+exchange+"/", replay)
	}
	mocks.HandleFunc("/books", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"lowest": [60, 60], "low": [70, 70], "mid": [100, 100], "high": [130, 130], "highest": [140, 140],
			"wide": [98, 104]}`)
	})
	server := httptest.NewServer(mocks)
	t.Cleanup(server.Close)
	return server.URL
}

// crashPrices returns the prices that a program gets from serveCrash, as one line of JSON.
func crashPrices(t *testing.T, program, dir string, settings []string) []byte {
	t.Helper()
	prices, detail := pricesIn(t, doctorWithMock(t, serveCrash(t), program, dir, settings))
	t.Log(detail)
	text, err := json.Marshal(prices)
	if err != nil {
		t.Fatal(err)
	}
	return append(text, '\n')
}

// orgEnvironment returns the settings of a node in a directory from "org new", without its database.
func orgEnvironment(t *testing.T, dir string) []string {
	t.Helper()
	return append(environment(t, dir, "network.env", "node1.env"), "GP_SIGNERS=roster.txt", "GP_ROSTERFILE=", "GP_DATABASEURL=")
}

// checkPreset compares a node's settings and prices with the recorded ones. A setting that the release didn't have
// must keep its default, even if today's preset sets it.
func (r release) checkPreset(t *testing.T, recorded, dir string, settings []string) {
	t.Helper()
	want := currentSettings(t, dir, nil)
	for name := range stringMap(t, r.read(t, recorded+"/settings.json")) {
		delete(want, name)
	}
	maps.Copy(want, r.recordedSettings(t, recorded+"/settings.json", settings))
	checkSettings(t, dir, settings, want)
	checkFields(t, r.read(t, recorded+"/prices.json"), crashPrices(t, currentProgram(t), dir, settings))
}

func TestPresetOrgKeepsSettingsAndPrices(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, fifthRelease, func(t *testing.T, r release) {
		dir := r.path("preset-org/acme")
		r.checkPreset(t, "preset-org", dir, orgEnvironment(t, dir))
	})
}

// The test checks a member's directory as the release left it, and again after today's "org join".
func TestPresetMemberKeepsFingerprintSettingsAndPrices(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, fifthRelease, func(t *testing.T, r release) {
		member, fingerprint := r.restoreConsortium(t, "preset", "alpha")
		r.checkPreset(t, "preset", member, memberEnvironment(t, member))
		checkJoin(t, member, fingerprint)
		r.checkPreset(t, "preset", member, memberEnvironment(t, member))
	})
}

// Members compare the hash of the shared feeds file in their status heartbeats.
func TestPresetFeedsFileKeepsItsHash(t *testing.T) {
	t.Setenv("FEED_MOCK_URL", "https://mock.example")
	accepted := latest.path("preset/alpha/accepted")
	settings := map[string]string{"GP_SIGNERS": filepath.Join(accepted, "roster.txt")}
	for _, line := range environment(t, accepted, "network.env") {
		name, value, _ := strings.Cut(line, "=")
		settings[name] = value
	}
	cfg, err := config.Parse(settings)
	if err == nil {
		err = cfg.ReadFeeds(filepath.Join(accepted, "feeds.yaml"))
	}
	if err != nil {
		t.Fatal(err)
	}
	want := stringMap(t, latest.read(t, "preset/heartbeat-settings.json"))["GP_SHAREDFEEDS"]
	if got := "version " + cfg.Feeds.Version; got != want {
		t.Errorf("the feeds file has %q, want %q", got, want)
	}
}
