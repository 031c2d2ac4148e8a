package contract

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient"
	ethrpc "github.com/ethereum/go-ethereum/rpc"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	// chainTimeout bounds all questions of a command to a chain together.
	chainTimeout = 30 * time.Second
	// maxChainAnswer bounds an answer, in bytes. The longest is the contract's code.
	maxChainAnswer = 1 << 20
)

// boundedTransport ends each answer at maxChainAnswer.
type boundedTransport struct{}

// RoundTrip implements http.RoundTripper.
func (boundedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxChainAnswer)
	return response, nil
}

func rpcFlag(f *pflag.FlagSet) {
	cli.TextFlag(f, new(string), "rpc", "JSON-RPC `URL` of the chain; default: GP_RELAYRPC or GP_RELAYRPC_FILE")
}

// chooseRPC returns the URL of the flag or of the settings. It may be empty. No error shows a part of it.
func chooseRPC(f *pflag.FlagSet) (string, error) {
	if !f.Changed("rpc") {
		return config.RelayRPC()
	}
	rpc, err := input.HTTPURL(f.Lookup("rpc").Value.String())
	if err != nil {
		return "", fmt.Errorf("%w: --rpc: %w", global.ErrUsage, err)
	}
	return rpc, nil
}

// contractState is what a GossipPrice has at the last block.
type contractState struct {
	contracts.Settings
	network      string
	firstRelease bool
	owner        signing.Address
}

// askContract returns the state of a contract. Its errors have no secret of the URL.
func askContract(ctx context.Context, rpc string, address signing.Address) (contractState, error) {
	ctx, cancel := context.WithTimeout(ctx, chainTimeout)
	defer cancel()
	client := &http.Client{Transport: boundedTransport{}}
	connection, err := ethrpc.DialOptions(ctx, rpc, ethrpc.WithHTTPClient(client))
	if err != nil {
		return contractState{}, contracts.PlainError(err, rpc)
	}
	defer connection.Close()
	state, err := readContract(ctx, ethclient.NewClient(connection), address)
	if _, tooLong := errors.AsType[*http.MaxBytesError](err); tooLong {
		return contractState{}, errors.New("the RPC's answer is longer than 1 MiB: is its URL right?")
	}
	if errors.Is(err, contracts.ErrNoContract) {
		return contractState{}, fmt.Errorf("%w: check the address, and that the RPC is of its chain", err)
	}
	return state, contracts.PlainError(err, rpc)
}

func readContract(ctx context.Context, chain *ethclient.Client, at signing.Address) (contractState, error) {
	deployed, err := contracts.Open(ctx, chain, common.Address(at))
	if _, refused := errors.AsType[contracts.Refusal](err); refused {
		return contractState{}, fmt.Errorf("%s is no GossipPrice: a PriceFeed names one in gossipPrice()", at)
	}
	if err != nil {
		return contractState{}, err
	}
	settings, err := deployed.Settings(ctx, nil)
	if err != nil {
		return contractState{}, err
	}
	if len(settings.Terms) == 0 {
		return contractState{}, fmt.Errorf("%s is no GossipPrice: it has no term", at)
	}
	owner, err := deployed.Owner(ctx)
	return contractState{
		Settings:     settings,
		network:      deployed.Network,
		firstRelease: deployed.FirstRelease,
		owner:        signing.Address(owner),
	}, err
}
