package sender

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
)

// The gas of a transaction is so many percent above the estimate: the block may find another state. The room
// doubles each time a transaction runs out of gas. Gas that is not used is not paid.
const (
	firstGasRoom = 25
	maxGasRoom   = 200
)

// ceilingError says which of the relay's own ceilings a transaction would exceed.
type ceilingError string

func (e ceilingError) Error() string { return string(e) }

// makeTransaction returns a signed transaction with rows that ascend by pair, if it keeps to all ceilings.
func (s *Sender) makeTransaction(
	ctx context.Context, rows []consensus.Row, fees offer,
) (*types.Transaction, error) {
	report, err := contracts.NewReport(rows)
	if err != nil {
		return nil, err
	}
	data, err := report.Calldata()
	if err != nil {
		return nil, err
	}
	gas, err := s.chooseGas(ctx, data, len(rows))
	if err != nil {
		return nil, err
	}
	tx, err := s.sign(data, gas, fees)
	if err != nil {
		return nil, fmt.Errorf("sign transaction: %w", err)
	}
	return tx, s.checkCost(tx.Cost())
}

// chooseGas also lets the contract say whether it takes the prices, so nothing is paid for late ones.
func (s *Sender) chooseGas(ctx context.Context, data []byte, prices int) (uint64, error) {
	// The call has no fee: with one, the chain's node refuses a key without coins in words of its own.
	estimate, err := s.Chain.EstimateGas(ctx, ethereum.CallMsg{From: s.payer(), To: &s.Contract, Data: data})
	if err != nil {
		return 0, fmt.Errorf("estimate gas: %w", contracts.PlainError(err, s.RPC))
	}
	gas := estimate + estimate*s.gasRoom/100
	blockLimit := s.account.Head.GasLimit
	if blockLimit == 0 {
		return gas, nil
	}
	// Blocks are half full on average, so a larger transaction may wait long.
	if prices > 1 && gas > min(blockLimit/2, params.MaxTxGas) {
		return 0, ceilingError(fmt.Sprintf("%d prices need %d gas, a block has %d", prices, gas, blockLimit))
	}
	return max(estimate, min(gas, blockLimit)), nil
}

func (s *Sender) sign(data []byte, gas uint64, fees offer) (*types.Transaction, error) {
	var content types.TxData = &types.DynamicFeeTx{
		ChainID: s.ChainID, Nonce: s.account.Nonce, To: &s.Contract, Data: data,
		Gas: gas, GasTipCap: fees.tip, GasFeeCap: fees.feeCap,
	}
	if s.account.Head.BaseFee == nil {
		content = &types.LegacyTx{
			Nonce: s.account.Nonce, To: &s.Contract, Data: data, Gas: gas, GasPrice: fees.feeCap,
		}
	}
	secret := s.Key.Secret()
	return types.SignNewTx(crypto.ToECDSAUnsafe(secret[:]), types.LatestSignerForChainID(s.ChainID), content)
}

func (s *Sender) checkCost(cost *big.Int) error {
	if cost.Cmp(s.account.Balance) > 0 {
		return ceilingError(fmt.Sprintf("the relay's key has %s coins, and this may cost %s: send some to %s",
			spending.Format(s.account.Balance), spending.Format(cost), s.Key))
	}
	if new(big.Int).Add(s.account.Spent, cost).Cmp(s.MaxSpend) > 0 {
		return ceilingError(fmt.Sprintf("%s coins are spent today, and this may cost %s: GP_RELAYMAXSPEND is %g",
			spending.Format(s.account.Spent), spending.Format(cost), spending.Coins(s.MaxSpend)))
	}
	return nil
}

// offer is what a transaction pays for a unit of gas, in wei. Without a base fee both are the gas price.
type offer struct {
	tip    *big.Int
	feeCap *big.Int
}

// chooseOffer returns the chain's price, with room for the base fee to double. It outbids a transaction that
// the pool holds.
func (s *Sender) chooseOffer(ctx context.Context) (offer, error) {
	base := s.account.Head.BaseFee
	if base == nil {
		base = new(big.Int)
	}
	tip, err := s.askTip(ctx, base)
	if err != nil {
		return offer{}, fmt.Errorf("ask for the price of gas: %w", contracts.PlainError(err, s.RPC))
	}
	if s.isLost(ctx) {
		s.toOutbid = nil
	}
	least := new(big.Int).Add(base, tip)
	action := "gas may cost"
	if s.toOutbid != nil {
		tip = larger(tip, raise(s.toOutbid.tip))
		least = larger(new(big.Int).Add(base, tip), raise(s.toOutbid.feeCap))
		action = "to replace a transaction that is not mined, gas may cost"
	}
	maxFee := new(big.Int).SetUint64(s.MaxFee)
	if least.Cmp(maxFee) > 0 {
		s.toOutbid = nil // begin again with the chain's price: the pool may have lost what it took
		return offer{}, fmt.Errorf("%s %s gwei, GP_RELAYMAXFEE is %s", action, inGwei(least), inGwei(maxFee))
	}
	withRoom := new(big.Int).Add(new(big.Int).Lsh(base, 1), tip)
	return offer{tip: tip, feeCap: smaller(larger(least, withRoom), maxFee)}, nil
}

// askTip falls back to eth_gasPrice, because some chains lack eth_maxPriorityFeePerGas.
func (s *Sender) askTip(ctx context.Context, base *big.Int) (*big.Int, error) {
	if s.account.Head.BaseFee != nil {
		if tip, err := s.Chain.SuggestGasTipCap(ctx); err == nil {
			return tip, nil
		}
	}
	gasPrice, err := s.Chain.SuggestGasPrice(ctx)
	if err != nil {
		return nil, err
	}
	return larger(new(big.Int).Sub(gasPrice, base), new(big.Int)), nil
}

// isLost reports whether the chain's node took a transaction and does not know it. If that is wrong, the node
// says so when it gets the next one.
func (s *Sender) isLost(ctx context.Context) bool {
	if s.waiting == nil || s.waiting.known {
		return false
	}
	_, _, err := s.Chain.TransactionByHash(ctx, s.waiting.hash)
	return errors.Is(err, ethereum.NotFound)
}

// raise adds 12.5 %. Pools want at least 10 % more for a replacement.
func raise(fee *big.Int) *big.Int {
	raised := new(big.Int).Rsh(fee, 3)
	raised.Add(raised, fee)
	return raised.Add(raised, big.NewInt(1))
}

func larger(a, b *big.Int) *big.Int {
	if a.Cmp(b) > 0 {
		return a
	}
	return b
}

func smaller(a, b *big.Int) *big.Int {
	if a.Cmp(b) < 0 {
		return a
	}
	return b
}

func inGwei(wei *big.Int) string {
	text := new(big.Rat).SetFrac(wei, big.NewInt(params.GWei)).FloatString(9)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}
