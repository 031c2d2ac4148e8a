package config_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

const validFeeds = `# A comment with ü.
sources:
  fund-admin:
    url: https://api.example.com/nav/{base}
    headers:
      Authorization: Bearer ${FUND_TOKEN}
    price: $.data.nav
    time: $.data.as_of
    max_age: 26h
    halt_if: $.data.halted
  vault:
    rpc: ${ETH_RPC}
    chain_id: 1
    contract: 0x70997970C51812dc3A010C7d01b50e0d17dc79C8
    call: rate(uint256, address,bool,bytes32)
    args: [1e18, 0x00000000000000000000000000000000000000aa, true, 0x00000000000000000000000000000000000000000000000000000000000000bb]
    decimals: 18
    pair: VETH-ETH
pairs:
  ACME-USD:
    sources: [fund-admin]
    min: 50.000000000000000001
  bnb/usd: &converted
    sources: [Kraken, binance:usdt, okx:USDT, gate:USDT]
    rule: median
    threshold: 0.25%
  XYZ-USD:
    <<: *converted
    threshold: 1%
  VETH-USD:
    sources:
      - vault:ETH
  USDT-USD:
    sources: [coinbase-exchange, kraken, bitstamp]
    rule: median
`

// loadFeeds loads the settings with a feeds file. Further variables are given as NAME=VALUE.
func loadFeeds(t *testing.T, text string, variables ...string) (config.Config, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("feeds.yaml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{
		"GP_FEEDS": "feeds.yaml", "GP_PAIRS": "ETH-USD,ACME-USD,BNB-USD,XYZ-USD,VETH-USD",
		"GP_DEVIATIONTHRESHOLD": "0.5%", "FUND_TOKEN": secretPassword, "FUND_TOKEN_FILE": "",
		"ETH_RPC": "", "ETH_RPC_FILE": secretFile(t, "https://rpc.example/"+secretPassword+"\r\n"),
	}
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	return load(t, env)
}

func TestFeedsFileLoadsInAnyEncoding(t *testing.T) {
	t.Setenv("HOME", home)
	crlf := strings.ReplaceAll(validFeeds, "\n", "\r\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf)
	if err != nil {
		t.Fatal(err)
	}
	for encoding, text := range map[string]string{
		"UTF-8": validFeeds, "BOM and CRLF": "\ufeff" + crlf, "UTF-16": utf16,
		"Windows-1252": strings.Replace(crlf, "ü", "\xfc", 1),
	} {
		c, err := loadFeeds(t, text, "GP_MINIMUMSOURCES=3")
		if err != nil {
			t.Fatalf("%s: %v", encoding, err)
		}
		vault := c.Feeds.Source("vault")
		fund, _ := c.Feeds.Source("fund-admin").Request()
		rpc, _ := vault.Request()
		for got, want := range map[string]string{
			fmt.Sprint(c.Feeds.Pairs(), c.Warnings()):  "[ACME-USD BNB-USD XYZ-USD VETH-USD USDT-USD] []",
			fmt.Sprint(c.Feeds.Thresholds()):           "map[BNB-USD:2500 XYZ-USD:10000]",
			fmt.Sprint(c.Feeds.Names(c.Sources[:1])):   "[coinbase fund-admin kraken binance okx gate vault coinbase-exchange bitstamp]",
			fund.Header.Get("Authorization") + rpc.URL: "Bearer " + secretPassword + "https://rpc.example/" + secretPassword,
			vault.Contract.Calldata[4:].String():       fmt.Sprintf("0x%064x%064x%064x%064x", uint64(1e18), 0xaa, 1, 0xbb),
		} {
			if got != want {
				t.Errorf("%s: got %s, want %s", encoding, got, want)
			}
		}
		expectNoSecrets(t, fmt.Sprintf("%v %+v %#v %v %v", c, c, c, c.Values(), c.LogAttr()))
	}
}

func TestFeedErrorsNameTheLineAndKey(t *testing.T) {
	t.Setenv("HOME", home)
	for _, c := range []struct{ old, replacement, want string }{
		{"pairs:", "pair:", ":19: pair: unknown key: want one of sources, pairs"},
		{"    rule: median\n    thr", "\trule: median\n    thr", ":25: invalid YAML…spaces…tabs"},
		{"pairs:", "---\npairs:", ":19: a second YAML document"},
		{"  vault:", "  fund-admin:", ":11: sources.fund-admin: already set on line 3"},
		{"  vault:", "  kraken:", ":11: sources.kraken: …already…name"},
		{"  vault:", "  kraken: {max_age: 5m, min: 1}\n  vault:", ":11: sources.kraken: …already…set only"},
		{"  vault:", "  kraken: {max_age: 0}\n  vault:", ":11: sources.kraken.max_age: want a duration"},
		{"https://api", "api", ":4: sources.fund-admin.url: want an http"},
		{"nav/{base}", "nav/{symbol}", ":4: sources.fund-admin.url: unknown placeholder"},
		{"nav/{base}", "nav/{base}?key=$KEY", ":4: sources.fund-admin.url: write a variable as ${NAME}"},
		{"nav/{base}", "nav", ":3: sources.fund-admin: missing key pair"},
		{"${FUND_TOKEN}", "${OTHER}", ":6: sources.fund-admin.headers: OTHER …OTHER_FILE"},
		{"${FUND_TOKEN}", "$FUND_TOKEN", ":6: sources.fund-admin.headers: write a variable as ${NAME}"},
		{"${FUND_TOKEN}", "${GP_PRIVATEKEY}", "GP_PRIVATEKEY is reserved"},
		{"Authorization: Bearer ${FUND_TOKEN}", "Authorization Bearer " + secretPassword, ":5: sources.fund-admin.headers: want indented"},
		{"Authorization: Bearer ${FUND_TOKEN}", "{" + secretPassword + "}", ":6: sources.fund-admin.headers: missing value"},
		{"Bearer ${FUND_TOKEN}", "*" + secretPassword, ":6: invalid YAML (unknown anchor"},
		{"    max_age", "   max_age", ":9: invalid YAML"},
		{"    max_age", "     max_age", ":9: invalid YAML"},
		{"[fund-admin]", "[fund-admin", ":21: invalid YAML"},
		{"${FUND_TOKEN}", "{FUND_TOKEN}", ":6: sources.fund-admin.headers: write a variable as ${NAME}"},
		{"nav/{base}", "nav/${base}", ":4: sources.fund-admin.url: write the placeholder as {base}"},
		{"okx:USDT", "okx/USDT", ":24: pairs.bnb/usd.sources: item 3: want a source"},
		{"    max_age: 26h", "    X-Key:" + secretPassword + ": 1", ":9: sources.fund-admin.?: unknown key"},
		{"max_age: 26h", `body: '{"key": "$KEY"}'`, ":9: sources.fund-admin.body: write a variable as ${NAME}"},
		{"okx:USDT", "okx", ":24: pairs.bnb/usd.sources: okx…USD…okx:USDT"},
		{"$.data.nav", "data.nav", ":7: sources.fund-admin.price: want a JSONPath"},
		{"price: $.data.nav", "bid: $.bid", ":3: sources.fund-admin: missing key ask"},
		{"$.data.halted", "$.s == halted || $.s == closed", ":10: sources.fund-admin.halt_if: want the path of a boolean"},
		{"$.data.halted", "$.s == halted or closed", ":10: sources.fund-admin.halt_if: want"},
		{"$.data.halted", "$.s === halted", ":10: sources.fund-admin.halt_if: want"},
		{"$.data.halted", "$.s == '{BASE}'", ":10: sources.fund-admin.halt_if: want"},
		{"Authorization: Bearer ${FUND_TOKEN}", "Host: https://api.test/", ":6: sources.fund-admin.headers: want a Host such as"},
		{"max_age: 26h", "max_age: 26h\n    refresh: 2d", ":9: sources.fund-admin.max_age: …expire…refresh"},
		{"halt_if: $.data.halted", "max_halt: 1d", ":10: sources.fund-admin.max_halt: …without halt_if"},
		{"26h", "daily", ":9: sources.fund-admin.max_age: want a duration"},
		{"max_age", "maxage", ":9: sources.fund-admin.maxage: unknown key: want one of url,"},
		{"max_age: 26h", "exponent: 61", ":9: sources.fund-admin.exponent: want a whole number from -60 to 60"},
		{"max_age: 26h", "timezone: Local", ":9: sources.fund-admin.timezone: want an IANA time zone"},
		{"max_age: 26h", "timezone: New York", ":9: sources.fund-admin.timezone: want an IANA time zone"},
		{"time: $.data.as_of", "timezone: UTC", ":3: sources.fund-admin: missing key time"},
		{"    decimals: 18\n", "", ":11: sources.vault: missing key decimals"},
		{"decimals: 18", "decimals: 18\n    exponent: -18", ":18: sources.vault.exponent: set either exponent or decimals"},
		{"decimals: 18", "exponent: $.expo", ":17: sources.vault.exponent: want the position of a return value"},
		{"decimals: 18", "decimals: 18\n    halt_if: $.paused", ":18: sources.vault.halt_if: want the position"},
		{"rate(uint256,", "rate(uint7,", ":16: sources.vault.args: uint7 in call is not a Solidity type"},
		{"    chain_id: 1\n", "", ":11: sources.vault: missing key chain_id"},
		{"0x70997970C5", "0x70997970c5", ":14: sources.vault.contract: the address has a wrong checksum"},
		{"uint256,", "uint256 shares,", ":15: sources.vault.call: want a signature without parameter names"},
		{"[1e18, ", "[", ":15: sources.vault.call: …4 arguments…3"},
		{"[1e18,", "[1.5,", ":16: sources.vault.args: want a whole number"},
		{"vault:ETH", "vault", ":32: pairs.VETH-USD.sources: …VETH-ETH…VETH-USD…vault:ETH"},
		{"vault:ETH", "vault:USDT", "vault returns VETH-ETH, not VETH-USDT"},
		{"vault:ETH", "vault: ETH", ":32: pairs.VETH-USD.sources: want a single value"},
		{"[fund-admin]", "[fund-admn]", ":21: pairs.ACME-USD.sources: unknown source fund-admn…fund-admin, vault, "},
		{"[fund-admin]", "fund-admin", ":21: pairs.ACME-USD.sources: want a list"},
		{"[fund-admin]", "[fund-admin:ACME]", "would price ACME in itself"},
		{"min: 50.0", "max: 50\n    min: 50.0", ":22: pairs.ACME-USD.max: want at least 50.000000000000000001"},
		{"min: 50.000000000000000001", "min_sources: 2", ":22: pairs.ACME-USD.min_sources: want at most 1"},
		{"min: 50.000000000000000001", "symbols: {kraken: X}", ":22: pairs.ACME-USD.symbols.kraken: not one of this pair's sources"},
		{"min: 50.000000000000000001", "symbols: {fund-admin: a/b/c}", ":22: pairs.ACME-USD.symbols.fund-admin: want the source's symbol"},
		{"gate:USDT", "binance:USDC", ":24: pairs.bnb/usd.sources: binance is listed twice"},
		{"threshold: 1%", "tolerance: 0.25%", ":29: pairs.XYZ-USD.tolerance: it can only widen GP_MAXDEVIATION"},
		{"threshold: 1%", "tolerance: 25%\n    rule: first", ":29: pairs.XYZ-USD.tolerance: it applies only to the median rule"},
		{"threshold: 1%", "tolerance: 25%\n    sources: [kraken, gemini]", ":29: pairs.XYZ-USD.tolerance: it needs at least 3"},
		{"threshold: 1%", "threshold: 0.01", ":29: pairs.XYZ-USD.threshold: missing percent sign"},
		{"  XYZ-USD", "  BNB-USD", ":27: pairs.BNB-USD: BNB-USD already has an entry"},
		{"  XYZ-USD", "  XYZUSD", ":27: pairs.XYZUSD: want a pair such as"},
		{"[coinbase-exchange, kraken, bitstamp]", "[kraken:EUR]", ":24: pairs.bnb/usd.sources: …USDT-USD…direct source"},
		{"  ACME-USD:", "  ACME-EUR: {sources: [fund-admin]}\n  ACME-USD:", ":3: sources.fund-admin: …ACME-USD…ACME-EUR…{QUOTE}"},
		{validFeeds, "# nothing\n", "feeds.yaml: the file is empty"},
		{validFeeds, "- a list", "feeds.yaml:1: want indented lines"},
		{validFeeds, validFeeds + strings.Repeat("# padding\n", 110_000), "file too large: want at most 1024 KiB"},
		{validFeeds, "pairs: " + strings.Repeat("[", 500_000), "invalid YAML"},
	} {
		if !strings.Contains(validFeeds, c.old) {
			t.Fatalf("the file doesn't contain %q", c.old)
		}
		_, err := loadFeeds(t, strings.Replace(validFeeds, c.old, c.replacement, 1))
		if !errors.Is(err, config.ErrInvalid) || !message.Mentions(err.Error(), c.want) {
			t.Errorf("%.60q: %v\nwant %s", c.replacement, err, c.want)
		}
		expectNoSecrets(t, fmt.Sprint(err))
	}
}

func TestSpotPricesAreRejectedByEveryReader(t *testing.T) {
	t.Setenv("HOME", home)
	const text = "sources: {dex: {rpc: 'http://rpc.test', chain_id: 1, contract: '0x1111111111111111111111111111111111111111', " +
		"decimals: 18, pair: ACME-ETH, call: getReserves()}}\npairs: {ACME-ETH: {sources: [dex]}}"
	const want = "feeds.yaml:1: sources.dex.call: getReserves…spot price…pool source"
	_, loadErr := loadFeeds(t, text, "GP_PAIRS=ACME-ETH")
	c, _ := config.Parse(nil)
	_, _, sharedErr := c.CheckFeeds("feeds.yaml", text)
	for reader, err := range map[string]error{"Load": loadErr, "CheckFeeds": sharedErr} {
		if !message.Mentions(fmt.Sprint(err), want) {
			t.Errorf("%s: got the error %v, want %s", reader, err, want)
		}
	}
}

func TestReversedSymbolsAreReportedInAnExchangesSpelling(t *testing.T) {
	t.Setenv("HOME", home)
	const text = "pairs: {USD-BTC: {sources: [kraken], symbols: {kraken: XBT/USD}}}"
	const want = "feeds.yaml:1: pairs.USD-BTC.symbols.kraken: …reciprocal"
	_, err := loadFeeds(t, text, "GP_PAIRS=USD-BTC")
	if !message.Mentions(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want %s", err, want)
	}
}

func TestFeedMistakesAreReportedTogether(t *testing.T) {
	t.Setenv("HOME", home)
	text := strings.NewReplacer("26h", "daily", "decimals: 18", "decimals: many", "rule: median", "rule: mean").Replace(validFeeds)
	_, err := loadFeeds(t, text, "GP_DEVIATIONTHRESHOLD=", "GP_SOURCES=coinbase,fund", "GP_LOGLEVEL=loud", "FUND_TOKEN_FILE=/token")
	want := []string{
		"invalid settings", "GP_LOGLEVEL", "GP_SOURCES: unknown source fund", "feeds.yaml:6: sources.fund-admin.headers: set FUND_TOKEN or",
		"feeds.yaml:9: ", "feeds.yaml:17: ", "feeds.yaml:25: pairs.bnb/usd.rule", "feeds.yaml:25: pairs.XYZ-USD.rule",
		"feeds.yaml:26: pairs.bnb/usd.threshold: it overrides GP_DEVIATIONTHRESHOLD", "feeds.yaml:29: ", "feeds.yaml:35: ",
	}
	lines := strings.Split(fmt.Sprint(err), "\n  ")
	for i := range want {
		if len(lines) != len(want) || !strings.HasPrefix(lines[i], want[i]) {
			t.Fatalf("line %d doesn't start with %q:\n%v", i, want[i], err)
		}
	}
}

// Nested YAML aliases expand a small file enormously. Validation must still finish, with a limited number of errors.
func TestFeedAliasesAreBounded(t *testing.T) {
	t.Setenv("HOME", home)
	var b strings.Builder
	b.WriteString("pairs:\n  A0-USD: &a0 {sources: [x, y], <<: *a0}\n")
	for i := 1; i < 2000; i++ {
		fmt.Fprintf(&b, "  A%d-USD: &a%[1]d {<<: *a%d, symbols: {a: *a%[2]d, b: *a%[2]d}}\n", i, i-1)
	}
	if _, err := loadFeeds(t, b.String()); strings.Count(fmt.Sprint(err), "\n") != 100 {
		t.Errorf("got %d errors, want 100: %.1000v", strings.Count(fmt.Sprint(err), "\n"), err)
	}
}

func TestAliasesCannotMultiplySecrets(t *testing.T) {
	t.Setenv("HOME", home)
	for uses, length := range map[int]int{2040: 1, 6: 400, 1: 4000} {
		var b strings.Builder
		fmt.Fprintf(&b, `sources: {s0: &s {url: "http://a/{base}", price: $, headers: {h0: &v %q`, strings.Repeat("${T}", uses))
		for i := 1; i < 32; i++ {
			fmt.Fprintf(&b, ", h%d: *v", i)
		}
		_, err := loadFeeds(t, b.String()+"}}}", "T="+strings.Repeat("x", length))
		if want := "variables are too large"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%d uses of %d bytes in each header: got %v, want %s", uses, length, err, want)
		}
	}
}

func TestSecretFileIsRereadForEachRequest(t *testing.T) {
	t.Setenv("HOME", home)
	path := secretFile(t, "first")
	c, err := loadFeeds(t, validFeeds, "FUND_TOKEN=", "FUND_TOKEN_FILE="+path)
	if err != nil {
		t.Fatal(err)
	}
	expect := func(change error, want string) {
		t.Helper()
		r, err := c.Feeds.Source("fund-admin").Request()
		if got := r.Header.Get("Authorization"); got != want || err != nil || change != nil {
			t.Errorf("got %q and the errors %v, %v; want %q", got, err, change, want)
		}
	}
	expect(os.Remove(path), "Bearer first")
	expect(os.WriteFile(path, []byte("second\n"), 0o600), "Bearer second")
	expect(os.WriteFile(path, nil, 0o600), "Bearer second")
}

func TestSourcesAreValidatedWithoutAFeedsFile(t *testing.T) {
	t.Setenv("HOME", home)
	for sources, want := range map[string]string{
		"Kraken, binance:usdt":  "[kraken binance:USDT]",
		"binance:USDT":          "GP_SOURCES: …USDT-USD…direct source",
		"binance,okx:USDT":      "USDT-USD…direct source",
		"kraken,kraken:USDT":    "GP_SOURCES: kraken is listed twice",
		"kraken,binance:":       "a source and a currency such as binance:USDT",
		"kraken,fund-admin:USD": "want coinbase, ",
	} {
		c, err := load(t, map[string]string{"GP_SOURCES": sources})
		if got := fmt.Sprint(c.Sources, err); !message.Mentions(got, want) {
			t.Errorf("GP_SOURCES=%s: %s, want %s", sources, got, want)
		}
	}
}

func TestUnusedFeedCausesAWarning(t *testing.T) {
	t.Setenv("HOME", home)
	c, err := loadFeeds(t, validFeeds+"  ETH-USD: {}\n", "GP_PAIRS=ACME-USD,BNB-USD,VETH-USD", "GP_SOURCES=fund-admin,kraken")
	if got := c.Warnings(); err != nil || len(got) != 1 || !strings.Contains(got[0], "XYZ-USD is unused") {
		t.Errorf("got the warnings %q (error: %v), want one that XYZ-USD is unused", got, err)
	}
}

// Bootstrap nodes, relays and query commands often share a node's env file, but not its feeds or secrets.
func TestOnlyGossipNodesReadFeeds(t *testing.T) {
	t.Setenv("HOME", home)
	env := minimalRelayEnv()
	env["GP_FEEDS"], env["GP_SOURCES"] = "/missing/feeds.yaml", "fund-admin"
	if _, err := load(t, env); !isSingleError(err, "GP_FEEDS", "no such file") {
		t.Errorf("gossip node: got %v, want an error about the missing feeds file", err)
	}
	_, queryErr := config.LoadWithoutRoster()
	if err := errors.Join(queryErr, loadRelay(t, env).err); err != nil {
		t.Errorf("query command and relay: got %v, want no error", err)
	}
	env["GP_BOOTSTRAP"] = "true"
	mustLoad(t, env)
}

func TestFeedsCannotReadSignerCredentials(t *testing.T) {
	t.Setenv("HOME", home)
	for _, name := range []string{"AWS_SECRET_ACCESS_KEY", "PKCS11_PIN"} {
		text := strings.ReplaceAll(validFeeds, "FUND_TOKEN", name)
		_, err := loadFeeds(t, text, name+"=secret")
		if err != nil {
			t.Errorf("%s with a local key: got %v, want no error", name, err)
		}
		_, err = loadFeeds(t, text, name+"=secret", "GP_REMOTEKEY=awskms://node")
		if err == nil || !strings.Contains(err.Error(), name+" may give access") {
			t.Errorf("%s with a remote key: got %v, want the variable to be rejected", name, err)
		}
	}
}
