//go:build record

package released_test

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// capsFile has each kind of cap and average. capResponses describes its sources.
const capsFile = `sources:
  rocket-pool:
    rpc: ${MOCK_URL}/rpc
    chain_id: 8453
    contract: "0x0000000000000000000000000000000000000abc"
    call: getExchangeRate()
    decimals: 18
    pair: RETH-ETH
    min: 1
    cap: 1.2
    cap_growth: 9%
    cap_from: 2027-01-01
  staked: {url: "${MOCK_URL}/quote", price: $.value, decimals: 4, pair: STAKED-ETH, cap: 1.1}
  fund: {url: "${MOCK_URL}/nav", price: $.nav, pair: FUND-USD}
pairs:
  RETH-USD:
    sources: [rocket-pool:ETH]
  STAKED-USD: {sources: [staked:ETH]}
  DAI-USD: {cap: 1.04}
  FUND-USD: {sources: [fund], cap: 90, cap_growth: 0.1%, cap_from: 2026-01-01}
  BTC40S-USD: {average: BTC-USD, window: 40s}
  ETH40S-USD: {average: ETH-USD, window: 40s}
`

const capsSettings = `GP_FEEDS=feeds.yaml
GP_SOURCES=coinbase-exchange,bitstamp
GP_PAIRS=RETH-USD,STAKED-USD,DAI-USD,FUND-USD,BTC-USD,BTC40S-USD,ETH-USD,ETH40S-USD
GP_FETCHPRICEINTERVAL=10s
`

// caps records capsFile, its settings, and the rows that a network signs with them.
func (r *recorder) caps() {
	dir := r.TempDir()
	r.create(dir, "feeds.yaml", capsFile)
	r.create(dir, "node.env", capsSettings)
	c := newNetwork(r.T, r.program)
	useCaps(r.T, c, dir)
	database := "sqlite:" + filepath.Join(r.TempDir(), "prices.db")
	c.Settings = append(c.Settings, "GP_DATABASEURL="+database, "GP_SETTLEPERIOD=1s", "GP_FLUSHINTERVAL=1s")
	c.StartAll()
	cluster.Eventually(r, 3*time.Minute, "both averages are stored", func() bool {
		body, _ := c.Nodes[1].Get("/v1/prices?limit=100")
		return strings.Contains(body, `"pair":"BTC40S-USD"`) && strings.Contains(body, `"pair":"ETH40S-USD"`)
	})
	r.stop(c)
	r.create(dir, "prices.jsonl", string(r.run(nil, "prices", "--all", "--json", "--network", cluster.Network, "--database", database)))
	r.copyTree("caps", dir)
}
