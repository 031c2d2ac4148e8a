//go:build slow && unix

package onchain_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const basketContract = `
contract Basket {
    function prices(IGossipPrice oracle, string[] calldata pairs, IGossipPrice.Report calldata report)
        external view returns (IGossipPrice.Entry[] memory)
    {
        return oracle.readMany(pairs, report);
    }
}
`

// reportScript deploys both consumers, and calls them with every subset of the pairs. The guide's example follows it.
const reportScript = `
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { ContractFactory, JsonRpcProvider, id } from 'ethers'
import { Client } from './client.mjs'

const { CONTRACT, ETH_RPC_URL, GP_APIADDR } = process.env
const read = (file) => readFileSync(file, 'utf8')
const provider = new JsonRpcProvider(ETH_RPC_URL, undefined, { pollingInterval: 200 })
async function deploy(name, ...args) {
  const factory = new ContractFactory(read(name + '.abi'), read(name + '.bin'), await provider.getSigner())
  return (await factory.deploy(...args)).waitForDeployment()
}
await provider.send('evm_increaseTime', [30]) // so that no price is newer than the block
const shop = await deploy('Pull_sol_PullShop', CONTRACT)
const basket = await deploy('Pull_sol_Basket')
const client = new Client({ url: 'http://' + GP_APIADDR, network: 'acme', roster: read('acme/roster.txt') })

const notASigner = id('NotASigner(address)').slice(0, 10)
const all = process.argv.slice(2)
for (let subset = 1; subset < 2 ** all.length; subset++) {
  const pairs = all.filter((_, i) => subset & (1 << i))
  const report = await client.report(pairs, { maxAgeMs: 60000 })
  const want = pairs.map((pair) => [report.prices.find((p) => p.pair === pair).price, report.round, report.observedAt])
  assert.deepEqual((await basket.prices(CONTRACT, pairs, report)).toArray(true), want)
  report.prices[0].price++
  await assert.rejects(basket.prices(CONTRACT, pairs, report), ({ data }) => data.startsWith(notASigner))
}
`

// Six pairs make an unbalanced Merkle tree, and their names test the sort order.
func TestConsumerAcceptsTypeScriptReports(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.check(os.Symlink(s.npmInstall("../../deploy/typescript"), filepath.Join(s.dir, "node_modules")))
	s.check(os.CopyFS(filepath.Join(s.dir, "src"), os.DirFS("../../deploy/typescript/src")))
	guide := blocksOf(s.read("../../docs/guides/solidity.md"))
	consumer := slices.IndexFunc(guide, func(block string) bool { return strings.Contains(block, "contract PullShop") })
	for name, text := range map[string]string{
		"IGossipPrice.sol": s.read("../../deploy/contracts/IGossipPrice.sol"),
		"Pull.sol":         guide[consumer] + basketContract,
		"app.mjs":          reportScript + guide[consumer+1],
	} {
		s.check(os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
	}
	s.run(`solcjs --abi --bin --base-path . Pull.sol
		node_modules/.bin/esbuild src/index.ts --bundle --packages=external --format=esm --outfile=client.mjs`)

	deployment := &page{t: t, blocks: blocksOf(s.read("../../docs/guides/contracts.md"))}
	o := &operator{shell: s, page: deployment, nodes: map[string]func(){}}
	others := []string{"SOL-USD", "ETH2-USD", "1INCH-USD", "BTC-USD", "ETHW-USD"}
	o.startNetwork(others...)
	o.deploy(defaultRules)
	o.await("gossip-price calldata latest --pairs ETH-USD," + strings.Join(others, ","))
	if usd := o.run("node app.mjs ETH-USD " + strings.Join(others, " ")); !regexp.MustCompile(`(?m)^3\d{21}n$`).MatchString(usd) {
		t.Errorf("toUsd(1 ether) printed %s, want $3,000 to $3,999 with 18 decimals", usd)
	}
}
