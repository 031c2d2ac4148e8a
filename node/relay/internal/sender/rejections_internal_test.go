package sender

import (
	"context"
	"errors"
	"log/slog"
	"math/big"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
	"github.com/gossip-price/gossip-price/test/message"
)

// legacyPool is the RPC of a chain without EIP-1559. It has a mempool for one nonce, and mines nothing.
type legacyPool struct {
	Chain // nil, because bidding needs no other methods

	suggested, least, most float64 // gwei
	tooHigh                string  // the error for a price above most
	bump                   uint64  // percent that a replacement must add
	notBumped              string  // the error if it doesn't

	pooled *types.Transaction
	gas    uint64 // changes with each estimate, so that no two transactions are the same
}

func goQuorum(tooHigh string) *legacyPool {
	return &legacyPool{tooHigh: tooHigh, bump: 10, notBumped: "replacement transaction underpriced"}
}

func rootstock() *legacyPool {
	return &legacyPool{
		suggested: 0.066, least: 0.06, most: 80 * 0.06, tooHigh: "transaction's gas price exceeds cap",
		bump: 40, notBumped: "gas price not enough to bump transaction",
	}
}

func (p *legacyPool) SuggestGasPrice(context.Context) (*big.Int, error) {
	return gwei(p.suggested), nil
}

func (*legacyPool) FeeHistory(context.Context, uint64, *big.Int, []float64) (*ethereum.FeeHistory, error) {
	return nil, rpcError("method not found")
}

func (p *legacyPool) EstimateGas(context.Context, ethereum.CallMsg) (uint64, error) {
	p.gas++
	return params.TxGas + p.gas, nil
}

func (p *legacyPool) SendTransaction(_ context.Context, tx *types.Transaction) error {
	return p.add(tx)
}

func (p *legacyPool) add(tx *types.Transaction) error {
	price := tx.GasPrice()
	switch {
	case price.Cmp(gwei(p.most)) > 0:
		return rpcError(p.tooHigh)
	case price.Cmp(gwei(p.least)) < 0:
		return rpcError("transaction underpriced")
	case p.pooled != nil && times(price, 100).Cmp(times(p.pooled.GasPrice(), 100+p.bump)) <= 0:
		return rpcError(p.notBumped)
	}
	p.pooled = tx
	return nil
}

// poller drives a Sender with a limit of 50 gwei, on a chain that has a new block at each poll.
type poller struct {
	*Sender
	t       *testing.T
	balance *big.Int
}

const pollInterval = 3 * time.Second

func withPoller(t *testing.T, pool *legacyPool, test func(*poller)) {
	t.Helper()
	key, err := signing.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "spent")
	synctest.Test(t, func(t *testing.T) {
		wallet := &Wallet{
			Key: key, MaxFee: 50 * params.GWei, MaxSpend: big.NewInt(params.Ether),
			Ledger: spending.New(func() string { return path }),
		}
		s := wallet.NewSender(pool, "provider", slog.New(slog.DiscardHandler))
		test(&poller{Sender: s, t: t, balance: s.MaxSpend})
	})
}

// poll polls a number of times, and returns the last result.
func (p *poller) poll(count int) (err error) {
	for range count {
		global.Wait(p.t.Context(), pollInterval)
		slot := p.account.Slot + 1
		account := Account{ChainID: big.NewInt(1), Head: &types.Header{Number: new(big.Int).SetUint64(slot)}, Slot: slot, Balance: p.balance}
		if _, err = p.SetAccount(p.t.Context(), account, time.Now()); err == nil && !p.IsBusy(time.Now()) {
			err = p.Send(p.t.Context(), nil)
		}
	}
	return err
}

// The mempool keeps the transaction for a while, and then loses it.
func TestFreeTransactionIsSentAgainWithinTwoBlocks(t *testing.T) {
	t.Parallel()
	for _, wording := range []string{"Gas price not 0", "no"} {
		for _, balance := range []int64{0, params.Ether} {
			pool := goQuorum(wording)
			withPoller(t, pool, func(p *poller) {
				p.balance = big.NewInt(balance)
				for kept := range 6 {
					_ = p.poll(kept)
					pool.pooled = nil
					if err := p.poll(slotsToMine); pool.pooled == nil {
						p.t.Fatalf("%q, balance %d, kept for %d blocks: got %v, want a new transaction",
							wording, balance, kept, err)
					}
				}
			})
		}
	}
}

func TestFreeTransactionInTheMempoolIsNotReportedAsOutbid(t *testing.T) {
	t.Parallel()
	withPoller(t, goQuorum("Gas price not 0"), func(p *poller) {
		for range 20 {
			if err := p.poll(1); err != nil || strings.Contains(p.Progress(), "GP_RELAYMAXFEE") {
				p.t.Fatalf("got error %v and progress %q, want neither to blame the fee", err, p.Progress())
			}
		}
	})
}

func TestLostFreeTransactionIsBlamedOnTheRPCBeforeTheBalance(t *testing.T) {
	t.Parallel()
	withPoller(t, goQuorum("Gas price not 0"), func(p *poller) {
		p.balance = new(big.Int)
		const want = "not mined yet…GP_RELAYRPC…fund the relay account"
		if err := p.poll(10); err != nil || !message.Mentions(p.Progress(), want) {
			p.t.Errorf("got error %v and progress %q, want it to mention %q", err, p.Progress(), want)
		}
	})
}

// The mempool has a transaction from before a restart, so the relay has no accepted bid to go by.
func TestBidReturnsToTheMarketAfterRejectionAtTheLimit(t *testing.T) {
	t.Parallel()
	pool := goQuorum("Gas price not 0")
	pool.pooled = types.NewTx(&types.LegacyTx{})
	withPoller(t, pool, func(p *poller) {
		_ = p.poll(25)
		pool.pooled = nil
		if err := p.poll(10); pool.pooled == nil {
			p.t.Errorf("got %v, want a new transaction within ten polls", err)
		}
	})
}

func TestBidsStayAcceptableBelowAPriceCap(t *testing.T) {
	t.Parallel()
	pool := rootstock()
	withPoller(t, pool, func(p *poller) {
		_ = p.poll(1)
		first := pool.pooled
		if err := p.poll(slotsToMine + 1); pool.pooled == first {
			p.t.Errorf("got %v, want a replacement", err)
		}
		for _, kept := range []int{5, 20, 60, 61, 62} {
			_ = p.poll(kept)
			pool.pooled = nil
			if err := p.poll(5); pool.pooled == nil {
				p.t.Fatalf("kept for %d blocks: got %v, want a new transaction within five polls", kept, err)
			}
		}
	})
}

// The chain silently drops low bids, and one of the provider's servers fails.
func TestSporadicErrorDoesNotRestartTheSearch(t *testing.T) {
	t.Parallel()
	pool := &legacyPool{most: 50}
	withPoller(t, pool, func(p *poller) {
		_ = p.poll(20)
		reached := pool.pooled.GasPrice()
		p.chain = &failingOnce{Chain: pool}
		for range 2 * slotsToMine {
			pool.pooled = nil
			_ = p.poll(1)
		}
		if got := p.lastBid.feeCap; got.Cmp(reached) < 0 {
			p.t.Errorf("bid after the error = %s gwei, want at least %s", inGwei(got), inGwei(reached))
		}
	})
}

type failingOnce struct {
	Chain
	failed bool
}

func (f *failingOnce) SendTransaction(ctx context.Context, tx *types.Transaction) error {
	if f.failed {
		return f.Chain.SendTransaction(ctx, tx)
	}
	f.failed = true
	return rpcError("internal error")
}

func TestEveryRejectionExplainsAMinimumAboveTheLimit(t *testing.T) {
	t.Parallel()
	for suggested, want := range map[float64]string{
		1:   "GP_RELAYMAXFEE is 50…15% more",
		9e6: "9000000 gwei…GP_RELAYMAXFEE is 50",
	} {
		withPoller(t, &legacyPool{suggested: suggested, least: 9e6, most: 9e6}, func(p *poller) {
			_ = p.poll(10)
			for range 12 {
				err := p.poll(1)
				if !errors.Is(err, ErrFeeTooLow) {
					p.t.Fatalf("got %v, want ErrFeeTooLow", err)
				}
				if !message.Mentions(err.Error(), want) {
					p.t.Fatalf("got %q, want it to mention %q", err, want)
				}
				if suggested > 50 && strings.Contains(err.Error(), "15%") {
					p.t.Errorf("got %q, want no advice to add 15%%", err)
				}
			}
		})
	}
}

// rotation is a load balancer whose servers take turns. Only the first of them works.
type rotation struct {
	Chain
	servers, sends int
	err            error
}

func (r *rotation) SendTransaction(ctx context.Context, tx *types.Transaction) error {
	defer func() { r.sends++ }()
	if r.sends%r.servers > 0 {
		return r.err
	}
	return r.Chain.SendTransaction(ctx, tx)
}

// The chain silently drops low bids, so only a raise can get the transaction mined.
func TestRaisesGetPastFaultyServers(t *testing.T) {
	t.Parallel()
	for _, fault := range []error{
		rpcError("internal error"), rpcError("transaction underpriced"), rpc.HTTPError{StatusCode: http.StatusBadGateway},
	} {
		for servers := 2; servers <= 5; servers++ {
			pool := &legacyPool{suggested: 0.1, most: 50}
			withPoller(t, pool, func(p *poller) {
				p.chain = &rotation{Chain: pool, servers: servers, err: fault}
				for range 1000 {
					pool.pooled = nil
					if _ = p.poll(1); pool.pooled != nil && pool.pooled.GasPrice().Cmp(gwei(1)) >= 0 {
						return
					}
				}
				p.t.Errorf("%v from all but one of %d servers: no bid of 1 gwei arrived", fault, servers)
			})
		}
	}
}
