package relay

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/api"
)

const (
	// callTimeout bounds one call of the RPC, so that a lost answer does not cost a whole poll.
	callTimeout = 20 * time.Second
	// maxIdleConnections to the RPC are enough for all calls that a poll makes at once.
	maxIdleConnections = 128
	// maxAnswer bounds an answer of the RPC, in bytes. The longest is a block with its transactions' hashes.
	maxAnswer = 8 << 20
)

// Serve runs a relay with its key, its chain and its HTTP server until ctx ends. Errors are those of the key
// file and of listening.
func Serve(ctx context.Context, settings config.Relay, log *slog.Logger, version string) error {
	log.Info("settings in force", settings.LogAttr())
	key, made, err := signing.LoadOrCreateKey(settings.KeyPath())
	if err != nil {
		return err
	}
	if made {
		log.Info("a new key: send coins of the chain to its address, or nothing is pushed",
			"address", key.Address())
	}
	connection, err := rpc.DialOptions(ctx, settings.RPC, rpc.WithHTTPClient(newHTTPClient()))
	if err != nil {
		return fmt.Errorf("connect to GP_RELAYRPC: %w", contracts.PlainError(err, settings.RPC))
	}
	chain := ethclient.NewClient(connection)
	defer chain.Close()
	server, err := api.Listen(ctx, api.Options{
		Addr:        settings.APIAddr,
		Version:     version,
		Log:         log,
		MetricsAddr: settings.MetricsAddr,
	})
	if err != nil {
		return fmt.Errorf("%w; if a node runs here, give the relay its own GP_APIADDR and GP_METRICSADDR", err)
	}
	r := New(Options{Relay: settings, Key: key, Chain: chain, Log: log, Metrics: server.Metrics()})
	server.Attach(r)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return server.Run(ctx) })
	g.Go(func() error {
		r.Run(ctx)
		return nil
	})
	return g.Wait()
}

func newHTTPClient() *http.Client {
	transport := http.DefaultTransport
	if standard, ok := transport.(*http.Transport); ok {
		own := standard.Clone()
		own.MaxIdleConns = maxIdleConnections
		own.MaxIdleConnsPerHost = maxIdleConnections
		transport = own
	}
	return &http.Client{Timeout: callTimeout, Transport: boundedTransport{transport}}
}

// boundedTransport ends each answer at maxAnswer.
type boundedTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t boundedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxAnswer)
	return response, nil
}
