package docs_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"go.yaml.in/yaml/v3"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/fetch"
)

const recipesFile = "docs/examples/feeds.yaml"

// recipe is what a provider documents, and the prices that its source in recipesFile must yield.
type recipe struct {
	url    string // empty for a contract
	header string // "Name: value"
	// respond returns the response to a valid request. The values are made up, and are as old as the provider's
	// update frequency allows.
	respond func(now time.Time) string
	prices  map[price.Pair]string
	perDay  int // requests that the free plan allows; 0 if there is no such quota
}

func recipes() map[string]recipe {
	return map[string]recipe{
		// https://github.com/coingecko/coingecko-api-oas/blob/main/demo-api.json
		"coingecko": {
			url: "https://api.coingecko.com/api/v3/simple/price" +
				"?ids=monero,solana&vs_currencies=usd&include_last_updated_at=true&precision=full",
			header: "x-cg-demo-api-key: coingecko_api_key",
			respond: func(now time.Time) string {
				return fmt.Sprintf(`{"monero": {"usd": 331.4082716390113, "last_updated_at": %d},
					"solana": {"usd": 142, "last_updated_at": %[1]d}}`, now.Add(-time.Minute).Unix())
			},
			prices: map[price.Pair]string{"XMR-USD": "331.4082716390113", "SOL-USD": "142"},
			perDay: 10_000 / 31,
		},
		// BNB's quote is a list, as in https://github.com/OpenCMC/coinmarketcap-api-python. USDT's is a map, as in
		// https://coinmarketcap.com/api/documentation/guides/get-latest-crypto-prices.
		"coinmarketcap": {
			url:    "https://pro-api.coinmarketcap.com/v3/cryptocurrency/quotes/latest?id=1839,825&convert=USD",
			header: "X-CMC_PRO_API_KEY: cmc_api_key",
			respond: func(now time.Time) string {
				return fmt.Sprintf(`{"status": {"error_code": "0", "credit_count": 1}, "data": [
					{"id": 825, "symbol": "USDT", "quote": {"USD": {"price": 0.9997310482215, "last_updated": %q}}},
					{"id": 1839, "symbol": "BNB", "quote": [
						{"id": 2781, "symbol": "USD", "price": 604.1893027745512, "last_updated": %[1]q}]}]}`,
					now.Add(-time.Minute).Format("2006-01-02T15:04:05.000Z"))
			},
			prices: map[price.Pair]string{"BNB-USD": "604.1893027745512", "USDT-USD": "0.9997310482215"},
			perDay: 15_000 / 31,
		},
		// https://docs.pyth.network/price-feeds/core/fetch-price-updates
		"pyth": {
			url:    "https://pyth.dourolabs.app/hermes/v2/updates/price/latest?ids[]=0x" + pythBitcoin,
			header: "Authorization: Bearer pyth_api_key",
			respond: func(now time.Time) string {
				return fmt.Sprintf(`{"binary": {"encoding": "hex", "data": ["504e4155"]}, "parsed": [{"id": %q,
					"price": {"price": "8123456789012", "conf": "2950000000", "expo": -8, "publish_time": %d},
					"ema_price": {"price": "8100000000000", "conf": "3100000000", "expo": -8, "publish_time": %[2]d}}]}`,
					pythBitcoin, now.Add(-2*time.Second).Unix())
			},
			prices: map[price.Pair]string{"BTC-USD": "81234.56789012"},
		},
		// https://www.bankofcanada.ca/valet/docs. The rate is from Thursday, December 24, and the next is due
		// on Tuesday afternoon.
		"bank-of-canada": {
			url: "https://www.bankofcanada.ca/valet/observations/FXUSDCAD/json?recent=1",
			respond: func(time.Time) string {
				return `{"terms": {"url": "https://www.bankofcanada.ca/terms/"},
					"seriesDetail": {"FXUSDCAD": {"label": "USD/CAD", "dimension": {"key": "d", "name": "Date"}}},
					"observations": [{"d": "2026-12-24", "FXUSDCAD": {"v": "1.2800"}}]}`
			},
			prices: map[price.Pair]string{"CAD-USD": "0.78125"},
		},
		"twelve-data": {
			url:     "https://api.twelvedata.com/quote?symbol=AAPL",
			header:  "Authorization: apikey twelve_data_api_key",
			respond: func(now time.Time) string { return appleQuote(now.Add(-time.Minute), true) },
			prices:  map[price.Pair]string{"AAPL-USD": "271.86"},
			perDay:  800,
		},
		// callContract mocks these two.
		"chainlink": {prices: map[price.Pair]string{"ETH-USD": "3264.99000001"}},
		"sdai":      {prices: map[price.Pair]string{"SDAI-DAI": "1.171234567890123456"}},
	}
}

const pythBitcoin = "e62df6c8b4a85fe1a67db44dc12de5db330f7ac66b72dc658afedf0f4a415b43"

// appleQuote follows /quote in https://twelvedata.com/docs, as modeled in https://github.com/twelvedata/twelvedata-go.
func appleQuote(lastQuote time.Time, isOpen bool) string {
	opened := lastQuote.Truncate(24 * time.Hour).Add(14*time.Hour + 30*time.Minute)
	return fmt.Sprintf(`{"symbol": "AAPL", "exchange": "NASDAQ", "currency": "USD", "datetime": %q, "timestamp": %d,
		"last_quote_at": %d, "open": "270.10000", "close": "271.86000", "previous_close": "269.50000",
		"is_market_open": %t}`, opened.Format(time.DateOnly), opened.Unix(), lastQuote.Unix(), isOpen)
}

// contractsABI follows https://docs.chain.link/data-feeds/api-reference and
// https://github.com/makerdao/sdai/blob/master/src/SavingsDai.sol.
const contractsABI = `[
	{"type": "function", "name": "latestRoundData", "outputs": [
		{"name": "roundId", "type": "uint80"}, {"name": "answer", "type": "int256"},
		{"name": "startedAt", "type": "uint256"}, {"name": "updatedAt", "type": "uint256"},
		{"name": "answeredInRound", "type": "uint80"}]},
	{"type": "function", "name": "convertToAssets", "inputs": [{"name": "shares", "type": "uint256"}],
		"outputs": [{"name": "assets", "type": "uint256"}]}]`

// callContract returns the output of a call on Ethereum, given the time of Chainlink's latest update.
func callContract(to common.Address, data []byte, updated time.Time) ([]byte, error) {
	contracts, err := abi.JSON(strings.NewReader(contractsABI))
	if err != nil {
		return nil, err
	}
	method, err := contracts.MethodById(data)
	if err != nil {
		return nil, err
	}
	args, err := method.Inputs.Unpack(data[4:])
	if err != nil {
		return nil, err
	}
	switch call := fmt.Sprint(to, ".", method.Name, args); call {
	case "0x5f4eC3Df9cbd43714FE2740f5E3616155c5b8419.latestRoundData[]":
		round, started := new(big.Int).Lsh(big.NewInt(7), 64), updated.Add(-10*time.Minute)
		return method.Outputs.Pack(round, big.NewInt(326499000001), big.NewInt(started.Unix()), big.NewInt(updated.Unix()), round)
	case "0x83F20F44975D03b1b09e64809B757c47f942BEeA.convertToAssets[1000000000000000000]":
		return method.Outputs.Pack(big.NewInt(1171234567890123456))
	default:
		return nil, fmt.Errorf("got the call %s, want a documented one", call)
	}
}

// provider runs one source of recipesFile against a mock, on a virtual clock.
type provider struct {
	recipe
	t        *testing.T
	market   *source.Market
	elapsed  atomic.Int64  // minutes
	lag      time.Duration // added to the age of the data
	requests atomic.Int64
}

func (p *provider) now() time.Time {
	return time.Date(2026, time.December, 29, 20, int(p.elapsed.Load()), 0, 0, time.UTC)
}

// startRecipe loads recipesFile as a node does, after redirecting all its URLs to the mock.
func startRecipe(t *testing.T, r recipe, lag time.Duration) *provider {
	t.Helper()
	p := &provider{recipe: r, t: t, lag: lag}
	server := httptest.NewServer(p)
	t.Cleanup(server.Close)
	path := filepath.Join(t.TempDir(), "feeds.yaml")
	text := strings.ReplaceAll(read(t, recipesFile), "https://", server.URL+"/")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("ETH_RPC", server.URL+"/rpc")
	cfg := config.Default()
	cfg.FetchPriceInterval = time.Minute
	cfg.Pairs, cfg.PriceURL = slices.Sorted(maps.Keys(r.prices)), server.URL
	if err := cfg.ReadFeeds(path); err != nil {
		t.Fatal(err)
	}
	p.market = fetch.Market(cfg, p.now, nil)
	t.Cleanup(p.market.Close)
	return p
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.requests.Add(1)
	w.Header().Set("Date", p.now().Format(http.TimeFormat))
	respond := p.respondAsAPI
	if p.url == "" {
		respond = p.respondAsRPC
	}
	response, err := respond(r)
	if err != nil {
		p.t.Error(err)
		w.WriteHeader(http.StatusBadRequest)
	}
	_, _ = w.Write([]byte(response))
}

func (p *provider) respondAsAPI(r *http.Request) (string, error) {
	query, _ := url.QueryUnescape(r.URL.RawQuery)
	if got := r.Method + " https:/" + r.URL.Path + "?" + query; got != "GET "+p.url {
		return "", fmt.Errorf("got %s, want GET %s", got, p.url)
	}
	if name, want, _ := strings.Cut(p.header, ": "); r.Header.Get(name) != want {
		return "", fmt.Errorf("got the header %s: %q, want %q", name, r.Header.Get(name), want)
	}
	return p.respond(p.now().Add(-p.lag)), nil
}

func (p *provider) respondAsRPC(r *http.Request) (string, error) {
	var request struct {
		Method string
		Params [1]json.RawMessage
	}
	err := json.NewDecoder(r.Body).Decode(&request)
	var result string
	switch request.Method {
	case "eth_chainId":
		result = `"0x1"`
	case "eth_getBlockByNumber":
		result = fmt.Sprintf(`{"number": "0x1900000", "timestamp": "%#x"}`, p.now().Add(-12*time.Second).Unix())
	case "eth_call":
		var call struct {
			To   common.Address
			Data hexutil.Bytes
		}
		err = json.Unmarshal(request.Params[0], &call)
		output, callErr := callContract(call.To, call.Data, p.now().Add(-time.Hour-p.lag))
		result, err = `"`+hexutil.Encode(output)+`"`, errors.Join(err, callErr)
	default:
		err = fmt.Errorf("got the method %q, want one that reads a contract", request.Method)
	}
	return `{"jsonrpc": "2.0", "id": 1, "result": ` + result + `}`, err
}

// fetch returns the quotes of the recipe's pairs.
func (p *provider) fetch() (quotes []price.Quote) {
	pairs := slices.Sorted(maps.Keys(p.prices))
	_ = p.market.Fetch(p.t.Context(), pairs, func(q price.Quote) { quotes = append(quotes, q) }) // the quotes have the errors
	return quotes
}

// runForAnHour checks the quotes of a round every minute, and then the number of requests. The number is too high if
// max_age doesn't cover both refresh and the provider's own delay.
func (p *provider) runForAnHour(check func(price.Quote)) {
	for ; p.elapsed.Load() < 60; p.elapsed.Add(1) {
		for _, q := range p.fetch() {
			check(q)
		}
	}
	if got := int(p.requests.Load()) * 24; p.perDay > 0 && got > p.perDay {
		p.t.Errorf("got %d requests a day, want at most %d", got, p.perDay)
	}
}

func TestEveryRecipeHasCase(t *testing.T) {
	t.Parallel()
	var file struct{ Sources, Pairs map[string]any }
	if err := yaml.Unmarshal([]byte(read(t, recipesFile)), &file); err != nil {
		t.Fatal(err)
	}
	for name, r := range recipes() {
		delete(file.Sources, name)
		for pair := range r.prices {
			delete(file.Pairs, string(pair))
		}
	}
	if len(file.Sources)+len(file.Pairs) > 0 {
		t.Errorf("got no case for the sources %v and the pairs %v, want a case for each in recipes()",
			slices.Sorted(maps.Keys(file.Sources)), slices.Sorted(maps.Keys(file.Pairs)))
	}
}

func TestRecipesReadDocumentedResponses(t *testing.T) {
	t.Setenv("COINGECKO_API_KEY", "coingecko_api_key")
	t.Setenv("CMC_API_KEY", "cmc_api_key")
	t.Setenv("PYTH_API_KEY", "pyth_api_key")
	t.Setenv("TWELVE_DATA_API_KEY", "twelve_data_api_key")
	for name, r := range recipes() {
		runRecipe(t, name, r)
	}
	t.Run("a closed market is halted, not stale", func(t *testing.T) {
		r := recipes()["twelve-data"]
		r.respond = func(now time.Time) string { return appleQuote(now, false) }
		startRecipe(t, r, 48*time.Hour).runForAnHour(func(q price.Quote) {
			if !q.Price.IsZero() || !errors.Is(q.Err, price.ErrHalted) {
				t.Fatalf("at %s: got %s (%v) from %+v, want a halt", q.At, q.Price, q.Err, q.Sources)
			}
		})
	})
}

func runRecipe(t *testing.T, name string, r recipe) {
	t.Helper()
	t.Run(name+" gives exact prices within its quota", func(t *testing.T) {
		startRecipe(t, r, 0).runForAnHour(func(q price.Quote) {
			if want := r.prices[q.Pair]; q.Price.String() != want || q.Sources[0].Source != name {
				t.Fatalf("%s at %s: got %s (%v) from %+v, want %s from %s", q.Pair, q.At, q.Price, q.Err, q.Sources, want, name)
			}
		})
	})
	if name == "sdai" { // a vault's rate has no time of its own
		return
	}
	t.Run(name+" rejects stale prices", func(t *testing.T) {
		p := startRecipe(t, r, 15*time.Minute)
		p.elapsed.Store(24 * 60) // the bank has missed a day
		for _, q := range p.fetch() {
			if err := q.Sources[0].Err; !q.Price.IsZero() || !strings.Contains(fmt.Sprint(err), "stale") {
				t.Errorf("%s: got the price %s and the error %v, want it rejected as stale", q.Pair, q.Price, err)
			}
		}
	})
}
