//go:build record

package released_test

import (
	"regexp"
	"strings"
)

// feedsFile uses every key of release 294d75b. serveFeeds serves the sources of the feeds files here.
const feedsFile = `sources:
  fund:
    url: ${MOCK_URL}/nav/{base}
    headers: {Authorization: "Bearer ${FUND_TOKEN}"}
    price: $.nav
    time: $.as_of
    max_age: 26h
    halt_if: $.halted
    min: 50
    max: 200
  book:
    url: ${MOCK_URL}/book
    body: '{"market": "{BASE}/{QUOTE}"}'
    bid: $.bid
    ask: $.ask
  vault:
    rpc: ${MOCK_URL}/rpc
    chain_id: 8453
    contract: "0x0000000000000000000000000000000000000abc"
    call: convertToAssets(uint256)
    args: [1e18]
    decimals: 6
    pair: VAULT-ETH
  a: &aggregator
    url: ${MOCK_URL}/all
    price: $['{base}'].{quote}
  b: *aggregator
  c: *aggregator
  open: &nav {url: "${MOCK_URL}/nav", price: $.nav, pair: OPEN-USD, halt_if: $.status != open}
  halted: {<<: *nav, pair: HALTED-USD, halt_if: $.status == open}
  stale: {<<: *nav, pair: STALE-USD, time: $.as_of, max_age: 30m}
  low: {<<: *nav, pair: SOURCEMIN-USD, min: 105}
  high: {<<: *nav, pair: SOURCEMAX-USD, max: 104}
  lone: {<<: *nav, pair: FEW-USD}
pairs:
  ACME-USD: {sources: [fund], min: 100, max: 110, threshold: 0.25%}
  OPEN-USD: {sources: [open]}
  GOLD-USD: {sources: [book:EUR]}
  VAULT-USD: {sources: [vault:ETH]}
  EUR-USD: {sources: [coinbase-exchange]}
  ETH-USD: {sources: [coinbase-exchange]}
  ETH-EUR: {sources: [coinbase-exchange:USD]}
  WRAPPED-USD: {sources: [coinbase-exchange], symbols: {coinbase-exchange: WETH/USD}}
  FIRST-USD: &three {sources: [a, b, c], rule: first, min_sources: 3, symbols: {a: low, b: mid, c: high}}
  MEDIAN-USD: {<<: *three, rule: median}

  # Each of these pairs violates one limit, and has no price.
  HALTED-USD: {sources: [halted]}
  STALE-USD: {sources: [stale]}
  SOURCEMIN-USD: {sources: [low]}
  SOURCEMAX-USD: {sources: [high]}
  PAIRMIN-USD: {<<: *three, min: 101}
  PAIRMAX-USD: {<<: *three, max: 99}
  FEW-USD: {sources: [lone, a], min_sources: 2}
`

// unitsFile uses the keys that scale a price or interpret its time.
const unitsFile = `sources:
  cents: &quote {url: "${MOCK_URL}/quote", price: $.value, exponent: -2, pair: CENTS-USD}
  path: {<<: *quote, pair: PATH-USD, exponent: $.expo}
  inverse: {<<: *quote, pair: INVERSE-USD, invert: true, min: 0.008, max: 0.009}
  decimals: {url: "${MOCK_URL}/quote", price: $.value, decimals: 4, pair: DECIMALS-USD}
  book: {url: "${MOCK_URL}/book", body: '{"market": "GOLD/EUR"}', bid: $.bid, ask: $.ask, invert: true, pair: EUR-GOLD}
  tokyo: {<<: *quote, pair: TOKYO-USD, time: $.tokyo, timezone: Asia/Tokyo, max_age: 90m}
  metered: {<<: *quote, pair: METERED-USD, time: $.rfc1123, refresh: 40m}
  chainlink: &round
    rpc: ${MOCK_URL}/rpc
    chain_id: 8453
    contract: "0x0000000000000000000000000000000000000abc"
    call: latestRoundData()
    price: "$[1]"
    time: "$[3]"
    exponent: -8
    max_age: 90m
    pair: ROUND-USD
  bitstamp: {max_age: 90m}
  unscaled: {<<: *quote, pair: UNSCALED-USD, min: 10000}
  future: {<<: *quote, pair: FUTURE-USD, time: $.tokyo, timezone: UTC, max_age: 90m}
  expired: {<<: *quote, pair: EXPIRED-USD, time: $.rfc1123, refresh: 25m}
  old-round: {<<: *round, pair: OLDROUND-USD, max_age: 30m}
pairs:
  CENTS-USD: {sources: [cents]}
  PATH-USD: {sources: [path]}
  INVERSE-USD: {sources: [inverse]}
  DECIMALS-USD: {sources: [decimals]}
  EUR-GOLD: {sources: [book]}
  TOKYO-USD: {sources: [tokyo]}
  METERED-USD: {sources: [metered]}
  ROUND-USD: {sources: [chainlink]}
  QUIET-USD: {sources: [bitstamp]}

  # Each of these pairs violates one limit, and has no price.
  UNSCALED-USD: {sources: [unscaled]}
  FUTURE-USD: {sources: [future]}
  EXPIRED-USD: {sources: [expired]}
  OLDROUND-USD: {sources: [old-round]}
`

// haltsFile has pairs that are open, halted and failing.
const haltsFile = `sources:
  open: &nav {url: "${MOCK_URL}/nav", price: $.nav, pair: OPEN-USD, halt_if: $.status != open}
  closed: &closed {url: "${MOCK_URL}/closed", price: $.nav, pair: EUR-USD, halt_if: $.status != open}
  flag: {<<: *closed, pair: FLAG-USD, halt_if: $.halted, max_halt: 3d}
  code: {<<: *closed, pair: CODE-USD, halt_if: $.code == 2}
  fund: {<<: *nav, pair: FUND-EUR}
  typo: {<<: *nav, pair: TYPO-USD, halt_if: $.state != open}
pairs:
  OPEN-USD: {sources: [open]}
  EUR-USD: {sources: [closed]}
  FLAG-USD: {sources: [flag]}
  CODE-USD: {sources: [code]}
  FUND-USD: {sources: [fund:EUR]} # its leg is halted
  TYPO-USD: {sources: [typo]} # a missing field is a failure, not a halt
`

// poolsFile uses every key of a pool source. poolResponses describes the pool.
const poolsFile = `sources:
  acme: &pool
    rpc: ${MOCK_URL}/rpc
    chain_id: 8453
    headers: {Authorization: "Bearer ${FUND_TOKEN}"}
    pool: "0x0000000000000000000000000000000000000f00"
    pair: ACME-ETH
    tokens: {ACME: &acme "0x0000000000000000000000000000000000000100", ETH: &weth "0x0000000000000000000000000000000000000200"}
    min_depth: 10
    min: 0.1
    max: 4
  short: {<<: *pool, pair: SHORT-ETH, tokens: {SHORT: *acme, ETH: *weth}, window: 10m, refresh: 1m, max_age: 5m}
  reversed: {<<: *pool, pair: ETH-ACME, min_depth: 5}
  thin: {<<: *pool, pair: THIN-ETH, tokens: {THIN: *acme, ETH: *weth}, min_depth: 20}
  high: {<<: *pool, pair: SOURCEMAX-ETH, tokens: {SOURCEMAX: *acme, ETH: *weth}, max: 1.9}
pairs:
  ACME-USD: {sources: [acme:ETH], min: 1000, max: 10000}
  SHORT-ETH: {sources: [short]}
  ETH-ACME: {sources: [reversed]}
  ETH-USD: {sources: [coinbase-exchange]}

  # Each of these pairs violates one limit, and has no price.
  THIN-ETH: {sources: [thin]}
  SOURCEMAX-ETH: {sources: [high]}
`

// feeds records feedsFile. It first checks that the release's feeds files together use every documented key.
func (r *recorder) feeds() {
	const used = feedsFile + unitsFile + haltsFile + poolsFile + capsFile + presetFile
	for line := range strings.Lines(r.source("docs/reference/feeds.md")) {
		if cells := strings.Split(line, "|"); strings.HasPrefix(line, "| `") {
			for key := range strings.SplitSeq(strings.ReplaceAll(cells[1], "`", ""), ",") {
				if key = strings.TrimSpace(key); !regexp.MustCompile(`\b` + key + `: `).MatchString(used) {
					r.Fatalf("the release documents the key %q, but no recorded feeds file uses it", key)
				}
			}
		}
	}
	r.copyTree("feeds", r.priceFeeds(feedsFile))
}

// units records unitsFile.
func (r *recorder) units() { r.copyTree("units", r.priceFeeds(unitsFile)) }

// pools records poolsFile.
func (r *recorder) pools() { r.copyTree("pools", r.priceFeeds(poolsFile)) }

// halts records haltsFile, and the state of each pair's price check.
func (r *recorder) halts() {
	dir := r.priceFeeds(haltsFile)
	r.createJSON(dir, "states.json", priceStates(r.T, r.program, dir))
	r.copyTree("halts", dir)
}

// priceFeeds returns a directory with a feeds file, its settings, and the prices that the release gets with them.
func (r *recorder) priceFeeds(file string) string {
	var pairs []string
	for _, match := range regexp.MustCompile(`(?m)^  ([A-Z]+-[A-Z]+):`).FindAllStringSubmatch(file, -1) {
		pairs = append(pairs, match[1])
	}
	dir := r.TempDir()
	r.create(dir, "feeds.yaml", file)
	r.create(dir, "token.txt", "secret\n")
	// With two exchanges in GP_SOURCES, their requests go to GP_PRICEURL/EXCHANGE.
	r.create(dir, "node.env", "GP_FEEDS=feeds.yaml\nFUND_TOKEN_FILE=token.txt\nGP_DEVIATIONTHRESHOLD=0.5%\n"+
		"GP_SOURCES=coinbase-exchange,gemini\nGP_PAIRS="+strings.Join(pairs, ",")+"\n")
	prices, detail := feedPrices(r.T, r.program, dir, environment(r.T, dir, "node.env"))
	r.Log(detail)
	r.createJSON(dir, "prices.json", prices)
	return dir
}
