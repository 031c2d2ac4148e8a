package source_test

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

var slipSeed = flag.Uint64("slip-seed", 1, "seed of the misspellings in TestOneSlipNeverChangesASignedPrice")

// block is a source or an entry of a feeds file.
type block struct {
	section, name string
	keys          []blockKey
}

type blockKey struct{ name, value string }

// validBlocks returns a feeds file that follows the guide's recipes.
func validBlocks() (file []block) {
	for _, line := range []string{
		"sources | fund | url: http://api.test/nav/{base} | price: $.nav | time: $.as_of | max_age: 26h",
		"sources | fx | url: http://api.test/fx | pair: CAD-USD | bid: $.bid | ask: $.ask | invert: true | halt_if: $.market != open",
		"sources | staking | url: http://api.test/rate | pair: LST-ETH | price: $.rate | decimals: 4 | cap: 1.2 | " +
			"cap_growth: 9% | cap_from: 2000-01-01",
		"sources | link | rpc: http://rpc.test | chain_id: 1 | contract: 0x00000000000000000000000000000000000000aa | " +
			"call: latestRoundData() | pair: GOLD-USD | price: $[1] | time: $[3] | decimals: 8 | max_age: 65m",
		"pairs | ACME-USD | sources: fund | max: 200",
		"pairs | CAD-USD | sources: fx | max: 1.1",
		"pairs | LST-USD | sources: staking:ETH",
		"pairs | GOLD-USD | sources: link | max: 20000",
		"pairs | DAI-USD | cap: 1.04",
		"pairs | BNB-USD | sources: binance:USDT | max: 5000",
		"pairs | USDT-USD | sources: kraken | rule: first | max: 1.5",
	} {
		parts := strings.Split(line, " | ")
		b := block{section: parts[0], name: parts[1]}
		for _, part := range parts[2:] {
			name, value, _ := strings.Cut(part, ": ")
			b.keys = append(b.keys, blockKey{name, value})
		}
		file = append(file, b)
	}
	return file
}

func toYAML(file []block) string {
	var text strings.Builder
	for i, b := range file {
		if i == 0 || b.section != file[i-1].section {
			fmt.Fprintf(&text, "%s:\n", b.section)
		}
		fmt.Fprintf(&text, "  %s:\n", b.name)
		for _, k := range b.keys {
			format := cmp.Or(map[string]string{"sources": "    %s: [%q]\n"}[k.name], "    %s: %q\n")
			fmt.Fprintf(&text, format, k.name, k.value)
		}
	}
	return text.String()
}

// misspell drops, doubles, replaces or transposes a character.
func misspell(random *rand.Rand, word string) string {
	i := random.IntN(len(word) - 1)
	return word[:i] + []string{
		word[i+1:], word[i:i+1] + word[i:], string(rune('a'+random.IntN(26))) + word[i+1:], word[i+1:i+2] + word[i:i+1] + word[i+2:],
	}[random.IntN(4)]
}

// slips returns the text of every file that is one slip away from validBlocks, by a description of the slip.
func slips(random *rand.Rand) map[string]string {
	files := map[string]string{}
	add := func(edit func(file []block) []block, format string, args ...any) {
		files[fmt.Sprintf(format, args...)] = toYAML(edit(validBlocks()))
	}
	edit := func(change func(file []block), format string, args ...any) {
		add(func(file []block) []block { change(file); return file }, format, args...)
	}
	valid := validBlocks()
	for i, b := range valid {
		add(func(file []block) []block { return slices.Delete(file, i, i+1) }, "missing %s", b.name)
		for range 8 {
			wrong := misspell(random, b.name)
			edit(func(file []block) { file[i].name = wrong }, "misspelled %s as %s", b.name, wrong)
		}
		for j, other := range valid[:i] {
			edit(func(file []block) { file[i].name, file[j].name = other.name, b.name }, "swapped %s with %s", other.name, b.name)
		}
		for k, key := range b.keys {
			at := b.name + "." + key.name
			remove := func(file []block) { file[i].keys = slices.Delete(file[i].keys, k, k+1) }
			edit(remove, "missing %s", at)
			edit(func(file []block) { file[i].keys[k].name = misspell(random, key.name) }, "misspelled %s", at)
			if slices.Contains([]string{"sources", "pair", "price", "time", "call"}, key.name) {
				edit(func(file []block) { file[i].keys[k].value = misspell(random, key.value) }, "misspelled the value of %s", at)
			}
			if name, _, isConverted := strings.Cut(key.value, ":"); isConverted && key.name == "sources" {
				edit(func(file []block) { file[i].keys[k].value = name }, "missing the currency of %s", at)
			}
			for j, other := range valid {
				edit(func(file []block) { remove(file); file[j].keys = append(file[j].keys, key) }, "moved %s to %s", at, other.name)
			}
			for j, other := range b.keys[:k] {
				edit(func(file []block) { file[i].keys[k].name, file[i].keys[j].name = other.name, key.name },
					"swapped %s with %s", at, other.name)
			}
		}
	}
	return files
}

// slipMarket serves every source of validBlocks. The exchanges list other coins under the custom pairs' tickers. Under
// stress, every limit and check of the file is needed.
func slipMarket(isStressed bool) http.HandlerFunc {
	age, market, rate, markets := time.Minute, "open", 11_500, "DAI-USD=1 USDT-USD=1 BNB-USDT=600"
	if isStressed {
		age, market, rate, markets = 30*24*time.Hour, "closed", 15_000, "DAI-USD=1.1 USDT-USD=9 BNB-USDT=60"
	}
	books := newBooks("kraken bitstamp binance: ETH-USD=3200 ACME-USD=0.37 LST-USD=0.38 GOLD-USD=0.39 CAD-USD=0.4 " + markets)
	return func(w http.ResponseWriter, r *http.Request) {
		at := time.Now().Add(-age).Unix()
		body, _ := io.ReadAll(r.Body)
		switch request := r.URL.Path + string(body); {
		case request == "/nav/acme":
			fmt.Fprintf(w, `{"nav": 104, "as_of": %d}`, at)
		case request == "/fx":
			fmt.Fprintf(w, `{"bid": 1.25, "ask": 1.251, "market": %q}`, market)
		case request == "/rate":
			fmt.Fprintf(w, `{"rate": %d}`, rate)
		case r.Host == "api.test":
			w.WriteHeader(http.StatusNotFound)
		case strings.Contains(request, "eth_chainId"):
			fmt.Fprint(w, `{"result": "0x1"}`)
		case strings.Contains(request, "eth_getBlockByNumber"):
			fmt.Fprintf(w, `{"result": {"number": "0x10", "timestamp": "%#x"}}`, time.Now().Unix())
		case strings.Contains(request, "0xfeaf968c"): // latestRoundData
			fmt.Fprintf(w, `{"result": "0x%064x%064x%064x%064x%064x"}`, 7, int64(4000e8), at, at, 7)
		case r.Host == "rpc.test":
			fmt.Fprint(w, `{"error": {"code": 3, "message": "execution reverted"}}`)
		default:
			books.ServeHTTP(w, r)
		}
	}
}

// signedPrices returns what a node that starts with a file would observe, in a calm market and under stress. It is empty
// if the file is rejected.
func signedPrices(t *testing.T, text string) map[string]string {
	t.Helper()
	c := source.Config{
		Sources: []string{"kraken", "bitstamp"},
		Pairs:   []price.Pair{"ACME-USD", "BNB-USD", "CAD-USD", "DAI-USD", "ETH-USD", "GOLD-USD", "LST-USD"},
	}
	signed := map[string]string{}
	c.Feeds, _ = feeds.Parse(text, feeds.Settings{
		Exchanges: map[string][]string{"kraken": nil, "bitstamp": nil, "binance": {"USDT"}},
		Pairs:     c.Pairs,
		Defaults:  feeds.Defaults(c.Sources, source.First, 0),
	})
	if c.Feeds == nil {
		return signed
	}
	for _, state := range []string{"calm", "stressed"} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestMarket(t, c, slipMarket(state == "stressed"))
			_, _ = w.fetch(t, c.Pairs...)
			for pair, q := range w.quotes {
				if !q.Price.IsZero() {
					signed[state+" "+string(pair)] = q.Price.String()
				}
			}
		})
	}
	return signed
}

func TestOneSlipNeverChangesASignedPrice(t *testing.T) {
	t.Parallel()
	want := map[string]string{
		"calm ACME-USD": "104", "calm BNB-USD": "600", "calm CAD-USD": "0.79968025579536371", "calm DAI-USD": "1",
		"calm ETH-USD": "3200", "calm GOLD-USD": "4000", "calm LST-USD": "3680",
		"stressed DAI-USD": "1.04", "stressed ETH-USD": "3200", "stressed LST-USD": "3840",
	}
	if got := signedPrices(t, toYAML(validBlocks())); !maps.Equal(got, want) {
		t.Fatalf("the valid file gives %v, want %v", got, want)
	}
	// These slips leave a valid file with another meaning. docs/reference/feeds.md lists them.
	unnoticeable := []*regexp.Regexp{
		regexp.MustCompile(`^(missing|moved) [\w-]+\.(cap|max|time|halt_if)\b`), // only under stress
		regexp.MustCompile(`^(missing|moved) (fx\.invert|staking\.decimals)\b`),
		regexp.MustCompile(`^missing (DAI|USDT)-USD$`),                        // they use only exchanges
		regexp.MustCompile(`^(swapped ACME-USD with|moved ACME-USD.sources)`), // its source has no pair
	}
	files, seen := slips(rand.New(rand.NewPCG(*slipSeed, 0))), map[int]bool{}
	for _, slip := range slices.Sorted(maps.Keys(files)) {
		changed := signedPrices(t, files[slip])
		maps.DeleteFunc(changed, func(pair, got string) bool { return got == want[pair] })
		kind := slices.IndexFunc(unnoticeable, func(pattern *regexp.Regexp) bool { return pattern.MatchString(slip) })
		isCalm := func(pair string) bool { return strings.HasPrefix(pair, "calm") }
		if len(changed) > 0 && kind < 0 || kind == 0 && slices.ContainsFunc(slices.Collect(maps.Keys(changed)), isCalm) {
			t.Errorf("%s: got %v, want the file rejected, the same prices, or none", slip, changed)
		}
		seen[kind] = seen[kind] || len(changed) > 0
	}
	for kind, pattern := range unnoticeable {
		if !seen[kind] {
			t.Errorf("no slip that matches %s changes a price: remove it from the list", pattern)
		}
	}
	t.Logf("tried %d slips", len(files))
}
