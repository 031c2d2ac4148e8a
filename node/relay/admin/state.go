package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/relay/internal/evmrpc"
)

// chainTimeout is the total time allowed for the requests of ReadState.
const chainTimeout = 30 * time.Second

// State is the state of a GossipPrice at the latest block.
type State struct {
	contracts.Settings
	Address signing.Address
	Network string
	Owner   signing.Address
	Pending signing.Address // may call acceptOwnership; zero if no transfer is under way
}

// ReadState reads a contract's state with the same requests as a relay. rpc is a URL, or a list as in GP_RELAYRPC.
// Its secrets are redacted from errors.
func ReadState(ctx context.Context, rpc string, address signing.Address) (State, error) {
	ctx, cancel := context.WithTimeout(ctx, chainTimeout)
	defer cancel()
	state, err := readState(ctx, rpc, address)
	if size, tooLong := errors.AsType[*http.MaxBytesError](err); tooLong {
		return State{}, fmt.Errorf("RPC response exceeds %d MiB; check the RPC URL", size.Limit>>20)
	}
	if errors.Is(err, contracts.ErrNoContract) {
		return State{}, fmt.Errorf("%w; check the address and that the RPC serves the right chain", err)
	}
	return state, contracts.PlainError(err, rpc)
}

func readState(ctx context.Context, rpc string, at signing.Address) (State, error) {
	deadline, _ := ctx.Deadline()
	connection, err := evmrpc.DialList(ctx, rpc, 0, time.Until(deadline)/3) // a hanging provider must leave time for a spare
	if err != nil {
		return State{}, err
	}
	if providers, ok := connection.(*evmrpc.Providers); ok {
		if err := providers.Connect(ctx, nil); err != nil {
			return State{}, fmt.Errorf("%w: %s", err, providers.Faults())
		}
	}
	deployed, err := contracts.Open(ctx, evmrpc.New(connection), common.Address(at))
	if _, reverted := errors.AsType[contracts.Refusal](err); reverted {
		return State{}, fmt.Errorf("%s is not a GossipPrice contract; "+
			"if it is a PriceFeed, use the address returned by its gossipPrice()", at)
	}
	if err != nil {
		return State{}, err
	}
	state := State{Address: at, Network: deployed.Network}
	if state.Settings, err = deployed.Settings(ctx, nil); err != nil {
		return State{}, err
	}
	if len(state.Terms) == 0 {
		return State{}, fmt.Errorf("%s is not a GossipPrice contract: terms() returned an empty list", at)
	}
	state.Owner, state.Pending, err = deployed.Owners(ctx)
	return state, err
}
