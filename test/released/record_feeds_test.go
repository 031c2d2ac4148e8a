//go:build record

package released_test

import (
	"encoding/json"
	"regexp"
	"strings"
)

// feedsFile uses every key in docs/reference/feeds.md. Its sources are served by serveFeeds.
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

// feeds records a feeds file, its settings, and the prices that the release gets with them.
func (r *recorder) feeds() {
	for line := range strings.Lines(r.source("docs/reference/feeds.md")) {
		if cells := strings.Split(line, "|"); strings.HasPrefix(line, "| `") {
			for key := range strings.SplitSeq(strings.ReplaceAll(cells[1], "`", ""), ",") {
				if key = strings.TrimSpace(key); !regexp.MustCompile(`\b` + key + `: `).MatchString(feedsFile) {
					r.Fatalf("the release documents the key %q, but feedsFile doesn't use it", key)
				}
			}
		}
	}
	var pairs []string
	for _, match := range regexp.MustCompile(`(?m)^  (\w+-\w+):`).FindAllStringSubmatch(feedsFile, -1) {
		pairs = append(pairs, match[1])
	}
	dir := r.TempDir()
	r.create(dir, "feeds.yaml", feedsFile)
	r.create(dir, "token.txt", "secret\n")
	// With two exchanges in GP_SOURCES, their requests go to GP_PRICEURL/EXCHANGE.
	r.create(dir, "node.env", "GP_FEEDS=feeds.yaml\nFUND_TOKEN_FILE=token.txt\nGP_DEVIATIONTHRESHOLD=0.5%\n"+
		"GP_SOURCES=coinbase-exchange,gemini\nGP_PAIRS="+strings.Join(pairs, ",")+"\n")
	prices, detail := feedPrices(r.T, r.program, dir)
	r.Log(detail)
	text, err := json.MarshalIndent(prices, "", " ")
	r.must(err)
	r.create(dir, "prices.json", string(text)+"\n")
	r.copyTree("feeds", dir)
}
