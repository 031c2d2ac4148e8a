package contracts_test

import (
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	network = "contract test"
	maxAge  = 2 * time.Minute
	// maxAgeArgument is maxAge in seconds, as the contract expects it.
	maxAgeArgument = uint32(maxAge / time.Second)

	// prices is the content of an observation.
	prices = "BTC-USD 91250\nETH-USD 3280\nSOL-USD 142\n"
)

// withoutFeeds deploys GossipPrice with a roster.
func (c *chain) withoutFeeds(keys []signing.Key, quorum int) *contract {
	c.t.Helper()
	created, err := c.deploy("GossipPrice", network, addressesOf(keys), uint8(quorum), maxAgeArgument, c.sender)
	if err != nil {
		c.t.Fatal(err)
	}
	return created
}

// gossipPrice deploys GossipPrice with a roster, and with a feed in whole dollars for each pair in prices.
func (c *chain) gossipPrice(keys []signing.Key, quorum int) *contract {
	c.t.Helper()
	created := c.withoutFeeds(keys, quorum)
	for _, pair := range []string{"BTC-USD", "ETH-USD", "SOL-USD"} {
		created.addFeed(pair, 0)
	}
	return created
}

// deployReleased runs a function that deploys a contract, with the bytecode of a release.
func (c *chain) deployReleased(release string, deploy func() *contract) *contract {
	usual := c.dir
	c.dir = "../../test/released/testdata/" + release + "/contracts"
	defer func() { c.dir = usual }()
	return deploy()
}

// priceFeed deploys a PriceFeed that reads from this contract.
func (c *contract) priceFeed(pair string, decimals uint8) *contract {
	c.t.Helper()
	created, err := c.deploy("PriceFeed", c.address, pair, decimals)
	if err != nil {
		c.t.Fatal(err)
	}
	return created
}

// addFeed has the owner add a feed to this contract.
func (c *contract) addFeed(pair string, decimals uint8) *contract {
	c.t.Helper()
	c.expect(done, "addFeed", pair, decimals)
	return c.feed(pair)
}

// feed returns a pair's feed, with the functions that consumers call.
func (c *contract) feed(pair string) *contract {
	c.t.Helper()
	last := c.last
	values, err := c.call("feedOf", pair)
	if err != nil {
		c.t.Fatal(err)
	}
	address, _ := values[0].(common.Address)
	c.last = last
	return &contract{Contract: c.compiled("PriceFeed"), chain: c.chain, address: address}
}

func addressesOf(keys []signing.Key) []common.Address {
	list := make([]common.Address, len(keys))
	for i, k := range keys {
		list[i] = common.Address(k.Address())
	}
	return list
}

// certify returns a certificate for a round in which all signers observed the same prices.
func certify(
	t testing.TB, network string, round, observedAt time.Time, prices string, signers ...signing.Key,
) *consensus.Certificate {
	t.Helper()
	f := forge.New(t, network)
	attempt := consensus.Attempt{Round: consensus.Round(round.Unix())}
	observations := make([]*wire.Observation, len(signers))
	for i, key := range signers {
		observations[i] = f.Observation(key, attempt, observedAt, prices)
	}
	var pairs []string
	for line := range strings.Lines(prices) {
		pair, _, _ := strings.Cut(line, " ")
		pairs = append(pairs, pair)
	}
	encoded := f.Encode(f.Report(pairs, observations, signers...))
	c, err := consensus.ReadCertificate(signing.NewDomain(network), encoded)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// report builds the contract's Report argument for some pairs of a certificate.
func report(t testing.TB, c *consensus.Certificate, pairs ...price.Pair) *contracts.Report {
	t.Helper()
	rows := make([]consensus.Row, len(pairs))
	for i, pair := range pairs {
		rows[i] = c.Row(network, pair)
	}
	r, err := contracts.NewReport(rows)
	if err != nil {
		t.Fatal(err)
	}
	return &r
}

// eth returns a report of an ETH-USD price that was observed at the start of its round.
func eth(t testing.TB, usd any, round time.Time, signers ...signing.Key) *contracts.Report {
	t.Helper()
	return report(t, certify(t, network, round, round, fmt.Sprintf("ETH-USD %v\n", usd), signers...), "ETH-USD")
}

// entry formats a price that was observed at the start of its round, as the contract returns it.
func entry(usd int64, round time.Time) string {
	units := new(big.Int).Mul(big.NewInt(usd), big.NewInt(params.Ether))
	return fmt.Sprint(units, round.Unix(), round.UnixMilli())
}

// latest returns the expected result of latest and read for such a price.
func latest(usd int64, round time.Time) string { return "[" + entry(usd, round) + "]" }

func TestByCertificateGroupsAndSortsRows(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "test", 1, 1)
	early := storetest.Rows(network.Certify(t, 100, 1, "BTC-USD", "ETH-USD"), "test")
	late := storetest.Rows(network.Certify(t, 200, 1, "BTC-USD", "SOL-USD"), "test")
	groups := contracts.ByCertificate([]consensus.Row{late[1], early[1], late[0], early[0]})
	sameID := func(a, b consensus.Row) bool { return a.ID == b.ID }
	sameRows := func(a, b []consensus.Row) bool { return slices.EqualFunc(a, b, sameID) }
	if !slices.EqualFunc(groups, [][]consensus.Row{early, late}, sameRows) {
		t.Errorf("groups = %v, want %v and then %v", groups, early, late)
	}
}
