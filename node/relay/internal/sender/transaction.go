package sender

import (
	"context"
	"fmt"
	"math/big"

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
