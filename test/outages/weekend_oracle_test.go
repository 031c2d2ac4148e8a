//go:build slow

package outages_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/big"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	gethnode "github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/params"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/relay"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
)

const (
	blockTime = 20 * time.Second // a price needs three blocks to become readable, which must fit the delivery time
	downtime  = 20 * time.Second // of a restart
	// restartTime is how long after it was stopped a service must be ready again.
	restartTime = time.Minute
)

// oracle is four nodes, a relay and go-ethereum, which run in this process and connect over loopback.
type oracle struct {
	nodes    []*service
	relay    *service
	contract *contracts.Deployed
}

// startOracle starts a network that signs ETH-USD and EUR-USD. feeds returns a node's feeds file.
func startOracle(t *testing.T, feeds func(node string) string) *oracle {
	keys := forge.Keys(t, 6)
	members, owner, payer := keys[:4], keys[4], keys[5]
	replay, err := source.NewReplay(source.Recorded(), []price.Pair{"ETH-USD"}, time.Minute, time.Now)
	must(t, err)
	exchanges := httptest.NewServer(replay)
	t.Cleanup(exchanges.Close)

	var signers, listen, urls []string
	var peers []peer.AddrInfo
	for i, key := range members {
		id, err := nodekey.PeerID(key)
		must(t, err)
		signers = append(signers, key.Address().String())
		listen = append(listen, fmt.Sprint("/ip4/127.0.0.1/tcp/", cluster.FreePort(t)))
		peers = append(peers, peer.AddrInfo{ID: id, Addrs: []multiaddr.Multiaddr{multiaddr.StringCast(listen[i])}})
	}
	t.Setenv("GP_NETWORK", cluster.Network)
	t.Setenv("GP_PAIRS", "ETH-USD,EUR-USD")
	t.Setenv("GP_PRICEURL", exchanges.URL)
	t.Setenv("GP_SIGNERS", strings.Join(signers, ","))

	n := new(oracle)
	for i, key := range members {
		s := newService(t, fmt.Sprint("node", i+1), "gossip-price")
		t.Setenv("GP_KEYFILE", writeTemp(t, fmt.Sprintf("%x", key.Secret())))
		t.Setenv("GP_FEEDS", writeTemp(t, feeds(s.name)))
		t.Setenv("GP_CONNECTIONADDR", listen[i])
		settings, err := config.Load()
		must(t, err)
		s.serve = func(ctx context.Context) error {
			return node.Serve(ctx, settings, node.Parts{Log: s.log, Now: time.Now, Peers: peers}, "test")
		}
		s.start(t)
		n.nodes, urls = append(n.nodes, s), append(urls, s.url)
	}

	rpc, address, contract := startChain(t, members, owner, payer)
	n.contract, n.relay = contract, newService(t, "relay", "gossip-price-relay")
	t.Setenv("GP_RELAYKEYFILE", writeTemp(t, fmt.Sprintf("%x", payer.Secret())))
	t.Setenv("GP_RELAYNODES", strings.Join(urls, ","))
	t.Setenv("GP_RELAYRPC", rpc)
	t.Setenv("GP_RELAYCONTRACT", address.Hex())
	t.Setenv("GP_RELAYMAXFEE", "50")
	t.Setenv("GP_RELAYMAXSPEND", "0.05")
	_, settings, err := config.LoadRelay()
	must(t, err)
	n.relay.serve = func(ctx context.Context) error { return relay.Serve(ctx, settings, n.relay.log, "test") }
	n.relay.start(t)
	return n
}

// startChain starts a chain and deploys the members' contract.
func startChain(
	t *testing.T, members []signing.Key, owner, payer signing.Key,
) (rpc string, address common.Address, contract *contracts.Deployed) {
	port, funded := cluster.FreePort(t), types.Account{Balance: big.NewInt(params.Ether)}
	balances := types.GenesisAlloc{common.Address(owner.Address()): funded, common.Address(payer.Address()): funded}
	chain := simulated.NewBackend(balances, func(server *gethnode.Config, chain *ethconfig.Config) {
		server.HTTPHost, server.HTTPPort, server.HTTPModules = "127.0.0.1", port, []string{"eth"}
		rules := *chain.Genesis.Config
		rules.BogotaTime = nil // a future fork with different gas costs
		chain.Genesis.Config = &rules
	})
	t.Cleanup(func() { _ = chain.Close() })

	var signers []common.Address
	for _, key := range members {
		signers = append(signers, common.Address(key.Address()))
	}
	secret := owner.Secret()
	from := bind.NewKeyedTransactor(crypto.ToECDSAUnsafe(secret[:]), params.AllDevChainProtocolChanges.ChainID)
	compiled, err := contracts.Read("GossipPrice")
	must(t, err)
	const quorum, maxAge = uint8(3), uint32((roundLength + time.Minute) / time.Second)
	arguments, err := compiled.ABI.Pack("", cluster.Network, signers, quorum, maxAge, from.From)
	must(t, err)
	address, _, err = bind.DeployContract(from, compiled.Bytecode, chain.Client(), arguments)
	must(t, err)
	chain.Commit()
	for _, pair := range []string{"ETH-USD", "EUR-USD"} {
		_, err = bind.NewBoundContract(address, compiled.ABI, nil, chain.Client(), nil).Transact(from, "addFeed", pair, uint8(8))
		must(t, err)
		chain.Commit()
	}
	contract, err = contracts.Open(t.Context(), chain.Client(), address)
	must(t, err)
	inBackground(t, func(ctx context.Context) {
		for global.Wait(ctx, blockTime) {
			chain.Commit()
		}
	})
	return fmt.Sprint("http://127.0.0.1:", port), address, contract
}

// service is a node or a relay.
type service struct {
	name, job, url string
	log            *slog.Logger
	serve          func(context.Context) error
	stop           func()
	restarting     atomic.Bool
}

// newService also sets the service's data directory and API address in the environment.
func newService(t *testing.T, name, job string) *service {
	addr := freeAddr(t)
	t.Setenv("GP_APIADDR", addr)
	t.Setenv("GP_DATADIR", t.TempDir())
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	return &service{name: name, job: job, url: "http://" + addr, log: log.With("service", name)}
}

func (s *service) start(t *testing.T) {
	s.stop = inBackground(t, func(ctx context.Context) {
		if err := s.serve(ctx); err != nil {
			t.Errorf("%s: %v", s.name, err)
		}
	})
}

func (s *service) restart(t *testing.T) {
	s.restarting.Store(true)
	defer s.restarting.Store(false)
	s.stop()
	global.Wait(t.Context(), downtime)
	s.start(t)
	global.Wait(t.Context(), restartTime-downtime)
}

func writeTemp(t *testing.T, content string) (path string) {
	path = filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}
