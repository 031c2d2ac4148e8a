//go:build slow

package relayfaults_test

import (
	"context"
	"math/big"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/eth"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/miner"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/global"
)

const (
	chainID   = 1337
	blockTime = time.Second
	// The chain's fees are constant, so any fee increase is the relay's own decision.
	baseFee  = 7 // in wei; the floor under EIP-1559
	tip      = params.GWei
	blockGas = 1_000_000_000
)

// minerRule returns the transactions to mine in place of a pending one. Returning nil leaves it in the pool.
type minerRule func(*types.Transaction) []*types.Transaction

// minedTransaction is a transaction in a block.
type minedTransaction struct {
	*types.Transaction
	reverted bool
}

// chain is a go-ethereum node with its EVM, transaction pool and JSON-RPC server. The test builds the blocks
// itself, because the simulated backend can't choose their timestamps and transactions.
type chain struct {
	url     string
	client  *ethclient.Client
	backend *eth.Ethereum

	mu    sync.Mutex
	lag   time.Duration // how far block timestamps are behind the clock
	rules map[common.Address]minerRule
	mined map[common.Address][]minedTransaction
}

// startChain runs a chain until the test ends. Each account starts with 1,000 ETH.
func startChain(t *testing.T, lag time.Duration, accounts []common.Address) *chain {
	server, err := node.New(&node.Config{
		HTTPHost:    "127.0.0.1",
		HTTPModules: []string{"eth", "net"},
		P2P:         p2p.Config{NoDiscovery: true, NoDial: true},
	})
	must(t, err)
	t.Cleanup(func() { _ = server.Close() })
	backend, err := eth.New(server, chainSettings(accounts))
	must(t, err)
	must(t, server.Start())
	c := &chain{
		url:     server.HTTPEndpoint(),
		client:  ethclient.NewClient(server.Attach()),
		backend: backend,
		lag:     lag,
		rules:   map[common.Address]minerRule{},
		mined:   map[common.Address][]minedTransaction{},
	}
	t.Cleanup(c.client.Close)
	must(t, c.mineBlock(t.Context()))
	inBackground(t, func(ctx context.Context) {
		for global.Wait(ctx, time.Until(time.Now().Truncate(blockTime).Add(blockTime))) {
			if err := c.mineBlock(ctx); err != nil {
				t.Errorf("mine a block: %v", err)
				return
			}
		}
	})
	return c
}

func chainSettings(accounts []common.Address) *ethconfig.Config {
	balances := core.SystemContractAllocs()
	for _, account := range accounts {
		balances[account] = types.Account{Balance: ether(1000)}
	}
	forks := *params.AllDevChainProtocolChanges
	forks.BogotaTime = nil // a future fork with different gas costs
	settings := ethconfig.Defaults
	settings.Genesis = &core.Genesis{
		Config: &forks, GasLimit: blockGas, BaseFee: big.NewInt(baseFee), Alloc: balances,
	}
	settings.SyncMode = ethconfig.FullSync
	settings.TxPool.NoLocals = true
	settings.LogNoHistory = true
	settings.Miner.GasCeil = blockGas
	settings.Miner.GasPrice = big.NewInt(tip)
	settings.GPO.MaxPrice = big.NewInt(tip)
	return &settings
}

func ether(n int64) *big.Int { return new(big.Int).Mul(big.NewInt(n), big.NewInt(params.Ether)) }

func (c *chain) setLag(lag time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lag = lag
}

// setRule sets how a sender's transactions are mined. With a nil rule they are mined normally.
func (c *chain) setRule(sender common.Address, rule minerRule) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rules[sender] = rule
}

func (c *chain) minedBy(sender common.Address) []minedTransaction {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.mined[sender])
}

func (c *chain) head() *types.Header { return c.backend.BlockChain().CurrentBlock() }

// mineBlock adds a block, unless there already is one for the current second.
func (c *chain) mineBlock(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	parent := c.head()
	now := uint64(time.Now().Add(-c.lag).Unix())
	if now <= parent.Time {
		return nil
	}
	if err := c.backend.TxPool().Sync(); err != nil {
		return err
	}
	chosen := c.chooseTransactions()
	header := &miner.BuildPayloadArgs{
		Parent: parent.Hash(), Timestamp: now, Withdrawals: types.Withdrawals{}, BeaconRoot: new(common.Hash),
	}
	block, _, err := c.backend.Miner().BuildTestingPayload(header, chosen, len(chosen) == 0, nil)
	if err != nil {
		return err
	}
	if _, err := c.backend.BlockChain().InsertBlockWithoutSetHead(ctx, block, false); err != nil {
		return err
	}
	if _, err := c.backend.BlockChain().SetCanonical(block); err != nil {
		return err
	}
	return c.recordTransactions(block)
}

func (c *chain) chooseTransactions() (chosen []*types.Transaction) {
	pending, _ := c.backend.TxPool().Content()
	for sender, transactions := range pending {
		if rule := c.rules[sender]; rule != nil {
			transactions = rule(transactions[0])
		}
		chosen = append(chosen, transactions...)
	}
	return chosen
}

func (c *chain) recordTransactions(block *types.Block) error {
	receipts := c.backend.BlockChain().GetReceiptsByHash(block.Hash())
	for i, tx := range block.Transactions() {
		sender, err := types.LatestSignerForChainID(tx.ChainId()).Sender(tx)
		if err != nil {
			return err
		}
		reverted := receipts[i].Status == types.ReceiptStatusFailed
		c.mined[sender] = append(c.mined[sender], minedTransaction{tx, reverted})
	}
	return nil
}
