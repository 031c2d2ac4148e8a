package examine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
)

// clock compares the clock with the Date of the price source's answer, whatever its status. That is coarse, but finds a
// clock that is wrong by more than a node's may be.
func (e *examination) clock(ctx context.Context) []health.Check {
	const coarse = 2 * time.Second // Date has whole seconds, and an answer takes its time
	address := node.Market(e.cfg, e.now, nil).Address()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return one("clock", nil, "not compared: GP_PRICEURL is not a URL")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request) // which follows no redirect
	if err != nil {
		return one("clock", nil, "not compared: the price source does not answer")
	}
	_ = response.Body.Close()
	date, err := http.ParseTime(response.Header.Get("Date"))
	if err != nil {
		return one("clock", nil, "not compared: the price source's answer has no date")
	}
	off := e.now().Sub(date).Round(time.Second)
	side := map[bool]string{true: "ahead of", false: "behind"}[off > 0]
	if off.Abs() > e.cfg.ClockSkew+coarse {
		return one("clock", fmt.Errorf("this clock is %s %s that of the price source, at most %s is allowed",
			off.Abs(), side, e.cfg.ClockSkew), "")
	}
	return one("clock", nil, "within some seconds of the price source's clock")
}

// sourceTimeout bounds the question to the sources, which a node repeats until the attempt ends.
const sourceTimeout = 6 * time.Second

// source fetches all pairs once.
func (e *examination) source(ctx context.Context) []health.Check {
	market := node.Market(e.cfg, e.now, nil)
	defer market.Close()
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	var quotes []price.Quote
	var found []string
	err := market.Fetch(ctx, e.cfg.Pairs, func(q price.Quote) {
		quotes = append(quotes, q)
		answers := history.SourcesOf(q, e.cfg.MaxDeviation).Join(", ")
		found = append(found, fmt.Sprintf("%s is %s (%s)", q.Pair, q.Price, answers))
	})
	policy := node.Policy(e.cfg)
	snapshot := health.Snapshot{Source: health.SourceOf(&policy, e.now(), e.cfg.Pairs, quotes, err)}
	check := health.Judge("price", snapshot)
	if check.State == health.OK {
		check.Detail = health.Named(found, "; ")
	}
	return []health.Check{check, health.Judge("live_prices", snapshot)}
}

// store reaches the price store, and reads what its user may do. An embedded store is not opened: that would make it.
func (e *examination) store(ctx context.Context) []health.Check {
	url := e.cfg.StoreURL()
	if file, embedded := config.EmbeddedStore(url); embedded {
		if err := store.CheckPriceFile(ctx, file); err != nil {
			return fileCheck("store", err, "")
		}
		_, err := writable(filepath.Dir(file))
		return one("store", err, "the prices are in a file of this node, %s", file)
	}
	prices, err := store.Open(ctx, url)
	if err != nil {
		return one("store", err, "")
	}
	defer func() { _ = prices.Close() }()
	_, err = prices.Check(ctx)
	checks := one("store", err, "%s answers, and has the tables of this version", config.RedactURL(url))
	excess, missing, err := prices.Rights(ctx)
	if err != nil { // the check of the store says why
		return checks
	}
	return append(checks, health.Judge("database_role", health.Snapshot{
		Machine: health.Machine{Excess: excess, Missing: missing},
	}))
}

// network listens as the node would, and connects to the bootstrap nodes.
func (e *examination) network(ctx context.Context) []health.Check {
	if e.running != nil { // two hosts with one key would disconnect each other
		return one("ports", nil, "the node that runs here has them")
	}
	identity := e.identity
	if e.keyErr != nil { // any key will do to listen
		var err error
		if identity, _, err = crypto.GenerateSecp256k1Key(rand.Reader); err != nil {
			return one("ports", err, "")
		}
	}
	h, err := gossip.NewHost(gossip.HostConfig{
		Key: identity, Listen: e.cfg.ConnectionAddr, External: e.cfg.ExternalAddr, NetworkKey: e.cfg.NetworkKey,
	})
	if err != nil {
		return one("ports", fmt.Errorf("GP_CONNECTIONADDR: %w", err), "")
	}
	defer func() { _ = h.Close() }()
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", e.cfg.APIAddr)
	if err != nil {
		return one("ports", fmt.Errorf("GP_APIADDR: %w", err), "")
	}
	_ = l.Close()
	checks := one("ports", nil, "free: %s for peers, and %s for HTTP", e.cfg.ConnectionAddr, e.cfg.APIAddr)
	if e.cfg.Bootstrap || e.keyErr != nil || len(e.cfg.BootstrapAddr) == 0 {
		return checks
	}
	return append(checks, e.peers(ctx, h)...)
}

// peers connects to the bootstrap nodes, and asks at which address they see this node.
func (e *examination) peers(ctx context.Context, h host.Host) []health.Check {
	total := len(e.cfg.BootstrapAddr)
	seen, errs := make([]multiaddr.Multiaddr, total), make([]error, total)
	var all sync.WaitGroup
	for i, info := range e.cfg.BootstrapAddr {
		all.Go(func() { seen[i], errs[i] = gossip.Probe(ctx, h, info, e.cfg.Network) })
	}
	all.Wait()
	var failed []string
	versions := 0 // how many of them only speak another version of the protocol
	for i, err := range errs {
		if err == nil {
			continue
		}
		text := strings.Join(strings.Fields(err.Error()), " ") // libp2p names each address on a line of its own
		if foreign := new(gossip.ForeignError); errors.As(err, &foreign) {
			address, _ := node.PeerAddress(foreign.Peer) // the host has checked its key
			text = foreign.About(address.Short())
			if !foreign.OtherNetwork() {
				versions++
			}
		}
		failed = append(failed, fmt.Sprintf("%s: %s", e.cfg.BootstrapAddr[i].ID, text))
	}
	state, detail := health.OK, fmt.Sprintf("%d of %d bootstrap nodes let this node in", total-len(failed), total)
	if len(failed) > 0 {
		state, detail = health.Warning, detail+": "+strings.Join(failed, "; ")
	}
	if len(failed) == total {
		state = health.Failing
	}
	check := health.New("bootstrap", state, detail)
	if versions > 0 && versions == len(failed) { // no setting is wrong
		check.Remedy = health.New("versions_agree", state, detail).Remedy
	}
	return append([]health.Check{check}, e.announced(h, seen)...)
}

// announced compares the announced addresses with those at which bootstrap nodes see this node.
func (e *examination) announced(h host.Host, seen []multiaddr.Multiaddr) []health.Check {
	for _, s := range seen {
		if s == nil {
			continue
		}
		ip, _ := multiaddr.SplitFirst(s)
		if !slices.ContainsFunc(h.Addrs(), func(a multiaddr.Multiaddr) bool {
			return strings.HasPrefix(a.String(), ip.String()+"/") || strings.HasPrefix(a.String(), "/dns")
		}) {
			return warn("announced", "this node announces %s, but a bootstrap node sees it at %s", h.Addrs(), ip)
		}
	}
	return one("announced", nil, "this node announces %s", h.Addrs())
}
