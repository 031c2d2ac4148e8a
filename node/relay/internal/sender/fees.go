package sender

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/deploy/contracts"
)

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
