package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
)

// Factory is the standard CREATE2 factory, which takes a salt and the creation code. The resulting address commits to
// the code's arguments, so it can't be another pair's on another chain.
const Factory = "0x4e59b44847b379578588920cA78FbF26c0B4956C"

// View is the transaction that creates a PriceFeed, with its constructor arguments decoded.
type View struct {
	Creation
	To          string          `json:"to"`
	Address     signing.Address `json:"address"`
	GossipPrice signing.Address `json:"gossip_price"`
	Pair        price.Pair      `json:"pair"`
	Decimals    uint8           `json:"decimals"`
}

// NewView returns the transaction that creates a PriceFeed, or an error if it would fail. If the contract wasn't
// read, state has only an Address.
func (n Network) NewView(ctx context.Context, state State, feed Feed) (v View, err error) {
	if state.deployed != nil && state.Pairs[feed.Pair].Feed == (signing.Address{}) {
		return v, fmt.Errorf("%s has no feed; check its spelling, or have the owner add one with 'contract check --feeds-for'",
			feed.Pair)
	}
	v = View{To: Factory, GossipPrice: state.Address, Pair: feed.Pair}
	if v.Decimals, err = n.chooseDecimals(state, feed); err != nil {
		return v, fmt.Errorf("%w; pass --decimals 18, or what the feed's consumer expects", err)
	}
	v.Creation, err = NewCreation("PriceFeed", v.GossipPrice, v.Pair, v.Decimals)
	code, salt := v.Data, common.Hash{0xfe} // an invalid opcode, so that the data fails if it is sent as a plain creation
	v.Address = signing.Address(crypto.CreateAddress2(common.HexToAddress(Factory), salt, crypto.Keccak256(code)))
	if v.Data = slices.Concat(salt[:], code); err != nil || state.deployed == nil {
		return v, err
	}
	return v, contracts.PlainError(state.canCreate(ctx, v.Address, code), state.rpc)
}

// canCreate returns an error if the factory can't create a contract.
func (s *State) canCreate(ctx context.Context, at signing.Address, code []byte) error {
	ctx, cancel := context.WithTimeout(ctx, chainTimeout)
	defer cancel()
	factory, factoryErr := s.Chain.CodeAt(ctx, common.HexToAddress(Factory), nil)
	existing, err := s.Chain.CodeAt(ctx, common.Address(at), nil)
	switch err := cmp.Or(factoryErr, err); {
	case err != nil:
		return fmt.Errorf("get contract code: %w", err)
	case len(existing) > 0:
		return fmt.Errorf("this PriceFeed already exists at %s, so use that", at)
	case len(factory) == 0:
		return fmt.Errorf("this chain has no CREATE2 factory at %s; deploy it first, as "+
			"https://github.com/Arachnid/deterministic-deployment-proxy explains", Factory)
	}
	return s.deployed.Simulate(ctx, s.Owner, nil, code)
}
