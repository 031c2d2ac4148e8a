//go:build slow

package month_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/big"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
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

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/mirror"
	"github.com/gossip-price/gossip-price/node/relay"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
)

const (
	pair      = "ETH-USD"
	blockTime = 3 * time.Second
	// prices has one row per round. Each differs from the last by enough for the relay to push it.
	prices = "time,close\n2009-11-10T00:00:00Z,3000\n2009-11-10T00:10:00Z,3020\n2009-11-10T00:20:00Z,3040\n"
)

// oracle is the nodes, a relay, a mirror and go-ethereum, which run in this process and connect over loopback.
type oracle struct {
	nodes         []string // API URLs
	relay, mirror string
	journals      []string // paths
	contract      *contracts.Deployed
	lastPushed    time.Time // the newest round seen in the contract
}

func startOracle(b *testing.B, nodes int) *oracle {
	keys := forge.Keys(b, nodes+2)
	members, owner, payer := keys[:nodes], keys[nodes], keys[nodes+1]
	replay, err := source.NewReplay(strings.NewReader(prices), []price.Pair{pair}, roundLength, time.Now)
	must(b, err)
	exchanges := httptest.NewServer(replay)
	b.Cleanup(exchanges.Close)

	var signers []string
	var peers []peer.AddrInfo
	for _, key := range members {
		id, err := nodekey.PeerID(key)
		must(b, err)
		listen := multiaddr.StringCast(fmt.Sprint("/ip4/127.0.0.1/tcp/", freePort(b)))
		peers = append(peers, peer.AddrInfo{ID: id, Addrs: []multiaddr.Multiaddr{listen}})
		signers = append(signers, key.Address().String())
	}
	quorum, trusted := roster.SafeQuorum(nodes), strings.Join(signers, ",")
	b.Setenv("GP_NETWORK", cluster.Network)
	b.Setenv("GP_PRICEURL", exchanges.URL)
	b.Setenv("GP_SIGNERS", trusted)
	b.Setenv("GP_MINIMUMSIGNERCOUNT", fmt.Sprint(quorum))
	b.Setenv("GP_LOGLEVEL", "error")
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))

	o := new(oracle)
	for i, key := range members {
		o.nodes = append(o.nodes, prepareService(b, "GP_KEYFILE", key))
		b.Setenv("GP_CONNECTIONADDR", peers[i].Addrs[0].String())
		settings, err := config.Load()
		must(b, err)
		o.journals = append(o.journals, settings.JournalPath())
		inBackground(b, func(ctx context.Context) error {
			parts := node.Parts{Log: log.With("node", i+1), Now: time.Now, Peers: peers}
			return node.Serve(ctx, settings, parts, "test")
		})
	}

	o.contract = startChain(b, members, quorum, owner, payer)
	o.relay = prepareService(b, "GP_RELAYKEYFILE", payer)
	b.Setenv("GP_RELAYNODES", strings.Join(o.nodes, ","))
	b.Setenv("GP_RELAYMAXFEE", "50")
	b.Setenv("GP_RELAYMAXSPEND", "0.05")
	_, settings, err := config.LoadRelay()
	must(b, err)
	inBackground(b, func(ctx context.Context) error { return relay.Serve(ctx, settings, log, "test") })

	addr := freeAddr(b)
	o.mirror = "http://" + addr
	cfg, err := config.Load()
	must(b, err)
	cfg.APIAddr = addr
	copying := mirror.Options{
		Sources:   []string{withShortPages(b, o.nodes[0])},
		Database:  "sqlite:" + filepath.Join(b.TempDir(), "copy.db"),
		Network:   cluster.Network,
		Roster:    new(node.Policy(cfg)).Members(),
		ClockSkew: cfg.ClockSkew,
	}
	inBackground(b, func(ctx context.Context) error { return mirror.Follow(ctx, copying, &cfg, log, "test") })
	return o
}

// withShortPages returns the URL of a proxy that limits a node's pages to a few rows. Otherwise, verifying the
// signatures in the mirror's rescans would take most of the benchmark's time.
func withShortPages(b *testing.B, nodeURL string) string {
	target, err := url.Parse(nodeURL)
	must(b, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.URL.RawQuery = strings.Replace(r.In.URL.RawQuery, "limit=500", "limit=3", 1)
	}})
	b.Cleanup(proxy.Close)
	return proxy.URL
}

// prepareService sets a service's data directory, key and API address in the environment, and returns its URL.
func prepareService(b *testing.B, keySetting string, key signing.Key) string {
	dir, addr := b.TempDir(), freeAddr(b)
	keyFile := filepath.Join(dir, "key")
	must(b, os.WriteFile(keyFile, fmt.Appendf(nil, "%x", key.Secret()), 0o600))
	b.Setenv(keySetting, keyFile)
	b.Setenv("GP_DATADIR", dir)
	b.Setenv("GP_APIADDR", addr)
	return "http://" + addr
}

// startChain starts a chain, deploys the members' contract, and sets both addresses in the relay's environment.
func startChain(b *testing.B, members []signing.Key, quorum int, owner, payer signing.Key) *contracts.Deployed {
	port, funded := freePort(b), types.Account{Balance: big.NewInt(9 * params.Ether)}
	balances := types.GenesisAlloc{common.Address(owner.Address()): funded, common.Address(payer.Address()): funded}
	chain := simulated.NewBackend(balances, func(server *gethnode.Config, chain *ethconfig.Config) {
		server.HTTPHost, server.HTTPPort, server.HTTPModules = "127.0.0.1", port, []string{"eth"}
		rules := *chain.Genesis.Config
		rules.BogotaTime = nil // a future fork with different gas costs
		chain.Genesis.Config = &rules
	})
	b.Cleanup(func() { _ = chain.Close() })

	var signers []common.Address
	for _, key := range members {
		signers = append(signers, common.Address(key.Address()))
	}
	secret := owner.Secret()
	from := bind.NewKeyedTransactor(crypto.ToECDSAUnsafe(secret[:]), params.AllDevChainProtocolChanges.ChainID)
	compiled, err := contracts.Read("GossipPrice")
	must(b, err)
	const maxAge = uint32((roundLength + time.Minute) / time.Second)
	arguments, err := compiled.ABI.Pack("", cluster.Network, signers, uint8(quorum), maxAge, from.From)
	must(b, err)
	address, _, err := bind.DeployContract(from, compiled.Bytecode, chain.Client(), arguments)
	must(b, err)
	chain.Commit()
	for _, pair := range []string{pair} {
		_, err = bind.NewBoundContract(address, compiled.ABI, nil, chain.Client(), nil).Transact(from, "addFeed", pair, uint8(8))
		must(b, err)
		chain.Commit()
	}
	contract, err := contracts.Open(b.Context(), chain.Client(), address)
	must(b, err)
	inBackground(b, func(ctx context.Context) error {
		for global.Wait(ctx, blockTime) {
			chain.Commit()
		}
		return nil
	})
	b.Setenv("GP_RELAYRPC", fmt.Sprint("http://127.0.0.1:", port))
	b.Setenv("GP_RELAYCONTRACT", address.Hex())
	return contract
}

func freePort(b *testing.B) int { return cluster.FreePortIn(b, 23000, 23999) }

func freeAddr(b *testing.B) string { return fmt.Sprint("127.0.0.1:", freePort(b)) }

// inBackground calls run in a goroutine. The end of the benchmark cancels it and waits.
func inBackground(b *testing.B, run func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(b.Context()); err != nil {
			b.Error(err)
		}
	})
	b.Cleanup(running.Wait)
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
