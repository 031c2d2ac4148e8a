package relay

import (
	"context"
	"math/big"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/consensus/misc/eip1559"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/miner"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/global"
)

const (
	gwei     = params.GWei
	blockGas = 16_000_000
)

// feeMarket is a world with competition for blocks. The EVM, the mempool, the base fee and the RPC are go-ethereum's.
// One transaction per block stands in for all other users.
type feeMarket struct {
	*world
	eth     *eth.Ethereum
	chain   *backend
	baseFee atomic.Int64 // the other users steer the base fee toward this
	minTip  atomic.Int64 // what they pay; a lower tip is not mined
	quiet   atomic.Bool  // there are no other users, and no empty blocks
	idle    atomic.Bool  // blocks are nearly empty
	idleTip atomic.Int64 // what the one other user of an idle chain pays
}

// newFeeMarket must be called outside the synctest bubble, and open inside it.
func newFeeMarket(t *testing.T, baseFee int64) *feeMarket {
	t.Helper()
	server, err := node.New(&node.Config{P2P: p2p.Config{NoDiscovery: true, NoDial: true}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	alloc := core.SystemContractAllocs()
	for _, key := range keysOf(t, "efghi") {
		alloc[common.Address(key.Address())] = types.Account{Balance: new(big.Int).Lsh(big.NewInt(params.Ether), 20)}
	}
	rules, settings := *params.AllDevChainProtocolChanges, ethconfig.Defaults
	rules.BogotaTime = nil // a future fork with different gas costs
	settings.Genesis = &core.Genesis{Config: &rules, GasLimit: blockGas, BaseFee: big.NewInt(baseFee), Alloc: alloc}
	settings.SyncMode, settings.TxPool.NoLocals, settings.LogNoHistory = ethconfig.FullSync, true, true
	settings.Miner.GasCeil = blockGas
	noRealTimeLimits(nil, &settings)
	m := new(feeMarket)
	m.baseFee.Store(baseFee)
	if m.eth, err = eth.New(server, &settings); err == nil {
		err = server.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	m.chain = serveCalls(t, server.Attach())
	return m
}

// open starts mining, and deploys the contract.
func (m *feeMarket) open(t *testing.T, blockTime time.Duration) {
	t.Helper()
	m.world = newWorld(t, m.chain)
	go func() {
		global.Wait(t.Context(), time.Second/4) // so that mining never races with a test step
		for global.Wait(t.Context(), blockTime) {
			now := time.Now()
			m.chain.outside(func() { m.check(m.mineAt(now)) })
		}
	}()
	m.deploy(currentContract)
	m.wait(2 * time.Second)
}

func (m *feeMarket) mineAt(now time.Time) error {
	chain, pool := m.eth.BlockChain(), m.eth.TxPool()
	m.check(pool.Sync())
	base := eip1559.CalcBaseFee(chain.Config(), chain.CurrentBlock())
	var chosen []*types.Transaction
	var gas int64
	pending, _ := pool.Content()
	for _, key := range keysOf(m.t, "fghi") {
		for _, tx := range pending[common.Address(key.Address())] {
			if tip, err := tx.EffectiveGasTip(base); err == nil && tip.Int64() >= m.minTip.Load() {
				chosen, gas = append(chosen, tx), gas+int64(tx.Gas())
			}
		}
	}
	if !m.quiet.Load() {
		chosen = append(chosen, m.otherUsers(base.Int64(), gas))
	}
	if len(chosen) == 0 || m.stalled.Load() {
		return nil
	}
	block, _, err := m.eth.Miner().BuildTestingPayload(&miner.BuildPayloadArgs{
		Parent: chain.CurrentBlock().Hash(), Timestamp: uint64(now.Unix()),
		Withdrawals: types.Withdrawals{}, BeaconRoot: new(common.Hash),
	}, chosen, false, nil)
	if err != nil {
		return err
	}
	_, err = chain.InsertBlockWithoutSetHead(context.Background(), block, false)
	m.check(err)
	_, err = chain.SetCanonical(block)
	m.check(err)
	return pool.Sync()
}

// otherUsers returns a transaction that burns enough gas to move the base fee toward its target (EIP-1559).
func (m *feeMarket) otherUsers(base, gasTaken int64) *types.Transaction {
	change := float64(m.baseFee.Load())/float64(base) - 1
	gas := max(int64(blockGas/2*min(1+8*change, 2))-gasTaken, 1_000_000)
	tip := m.minTip.Load()
	if m.idle.Load() {
		gas, tip = blockGas/100, m.idleTip.Load()
	}
	key := keysOf(m.t, "e")[0]
	secret := key.Secret()
	signer := types.LatestSigner(m.eth.BlockChain().Config())
	return types.MustSignNewTx(crypto.ToECDSAUnsafe(secret[:]), signer, &types.DynamicFeeTx{
		Nonce: m.eth.TxPool().Nonce(common.Address(key.Address())), Data: []byte{byte(vm.INVALID)}, Gas: uint64(gas),
		GasTipCap: big.NewInt(tip), GasFeeCap: big.NewInt(base + tip),
	})
}

// suggestLastTip responds like anvil, which suggests the tip of the latest block.
func (m *feeMarket) suggestLastTip(*call) rpcResponse { return result((*hexutil.Big)(m.lastTip())) }

func (m *feeMarket) lastTip() *big.Int {
	history, err := m.client.FeeHistory(context.Background(), 1, nil, []float64{50})
	m.check(err)
	return history.Reward[0][0]
}

// paidBy returns what a relay has paid in wei, and checks that it has kept to its limits.
func (m *feeMarket) paidBy(r *running) *big.Int {
	m.t.Helper()
	balance, err := m.client.BalanceAt(m.t.Context(), common.Address(r.Key.Address()), nil)
	m.check(err)
	paid := balance.Sub(new(big.Int).Lsh(big.NewInt(params.Ether), 20), balance)
	if paid.Cmp(r.MaxSpend) > 0 {
		m.t.Errorf("paid %s wei, want at most %s", paid, r.MaxSpend)
	}
	for _, tx := range r.rpc.sent() {
		if tx.GasFeeCap().Uint64() > r.MaxFee {
			m.t.Errorf("fee cap = %s, want at most %d", tx.GasFeeCap(), r.MaxFee)
		}
	}
	return paid
}
