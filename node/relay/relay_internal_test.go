package relay

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/params"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// testChain is a simulated chain with the contract of a network.
type testChain struct {
	t        *testing.T
	backend  *simulated.Backend
	network  *storetest.Network
	contract signing.Address
	owner    *bind.TransactOpts // of the contract
	keys     []signing.Key      // with coins; nobody but relays uses them
	reader   *Relay             // asks the contract, and pushes nothing
}

func newChain(t *testing.T) *testChain {
	t.Helper()
	c := &testChain{t: t, network: storetest.NewNetwork(t, "test", 4, 3)}
	alloc, payers := types.GenesisAlloc{}, make([]*bind.TransactOpts, 4)
	for i := range payers {
		key, err := signing.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		secret := key.Secret()
		payers[i] = bind.NewKeyedTransactor(crypto.ToECDSAUnsafe(secret[:]), params.AllDevChainProtocolChanges.ChainID)
		alloc[payers[i].From] = types.Account{Balance: big.NewInt(params.Ether)}
		c.keys = append(c.keys, key)
	}
	c.keys, c.owner = c.keys[:3], payers[3]
	c.backend = simulated.NewBackend(alloc, func(_ *node.Config, c *ethconfig.Config) {
		genesis, rules := *c.Genesis, *c.Genesis.Config
		rules.BogotaTime = nil // a later fork, with other gas prices
		genesis.Config, c.Genesis = &rules, &genesis
	})
	t.Cleanup(func() { _ = c.backend.Close() })
	c.wait(36*time.Hour - time.Duration(time.Now().Unix()%(24*60*60))*time.Second) // until noon: no day ends during a test
	compiled, err := contracts.Read("GossipPrice")
	if err != nil {
		t.Fatal(err)
	}
	input, err := compiled.ABI.Pack("", c.network.Network, addresses(c.network.Roster), uint8(c.network.Quorum), uint32(90), c.owner.From)
	if err != nil {
		t.Fatal(err)
	}
	address, _, err := bind.DeployContract(c.owner, compiled.Bytecode, c.backend.Client(), input)
	if err != nil {
		t.Fatal(err)
	}
	c.contract = signing.Address(address)
	c.backend.Commit()
	c.reader = c.relay(c.options(0))
	return c
}

func addresses(signers []signing.Address) (list []common.Address) {
	for _, a := range signers {
		list = append(list, common.Address(a))
	}
	return list
}

// wait lets time pass on the chain.
func (c *testChain) wait(d time.Duration) {
	c.t.Helper()
	c.backend.Rollback() // the pool forgets mined transactions only a moment after their block
	if err := c.backend.AdjustTime(d); err != nil {
		c.t.Fatal(err)
	}
}

// options returns the settings of a relay with one of the keys, which is alone.
func (c *testChain) options(key int) Options {
	return Options{
		Relay: config.Relay{
			Contract: c.contract, Pairs: []price.Pair{"ETH-USD"}, Threshold: 5_000, Heartbeat: time.Hour,
			MaxFee: 50 * params.GWei, MaxSpend: big.NewInt(params.Ether), DataDir: c.t.TempDir(),
		},
		Key: c.keys[key], Chain: c.backend.Client(), Log: slog.New(slog.DiscardHandler),
	}
}

// relay returns one that has begun.
func (c *testChain) relay(o Options) *Relay {
	c.t.Helper()
	o.Metrics = prometheus.NewRegistry()
	r := New(o)
	if err := r.begin(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	return r
}

// row returns a certified price of so many seconds after the last block.
func (c *testChain) row(usd string, later consensus.Round) consensus.Row {
	c.t.Helper()
	head, err := c.backend.Client().HeaderByNumber(c.t.Context(), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	p, err := price.Parse(usd)
	if err != nil {
		c.t.Fatal(err)
	}
	certificate := c.network.CertifyPrice(c.t, consensus.Round(head.Time)+later, "ETH-USD", p)
	return certificate.Row(c.network.Network, "ETH-USD")
}

// give gives relays a price.
func (c *testChain) give(row consensus.Row, relays ...*Relay) {
	c.t.Helper()
	for _, r := range relays {
		if err := r.take(row); err != nil {
			c.t.Fatal(err)
		}
	}
}

// offer gives relays a price of this moment.
func (c *testChain) offer(usd string, relays ...*Relay) {
	c.t.Helper()
	c.give(c.row(usd, 0), relays...)
}

// has returns the price that the contract has.
func (c *testChain) has() string {
	c.t.Helper()
	var latest struct{ Price, Round, ObservedAt *big.Int }
	err := c.reader.view(c.t.Context(), &latest, "latest", "ETH-USD")
	if errors.Is(err, refusal("NoPrice")) {
		return "none"
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return new(big.Rat).SetFrac(latest.Price, big.NewInt(params.Ether)).FloatString(2)
}

// blocks lets relays look at some blocks, and returns the last error.
func (c *testChain) blocks(n int, relays ...*Relay) (err error) {
	c.t.Helper()
	for range n {
		c.backend.Commit()
		for _, r := range relays {
			if failed := r.look(c.t.Context()); failed != nil {
				err = failed
			}
		}
	}
	return err
}

// expect lets relays look at some blocks and says what the contract has to have then, and how many transactions all relays
// have paid since the chain began: one more would be for nothing.
func (c *testChain) expect(what, usd string, paid int, relays ...*Relay) {
	c.t.Helper()
	if err := c.blocks(8, relays...); err != nil {
		c.t.Errorf("%s: %v", what, err)
	}
	sum := 0
	for _, key := range c.keys {
		nonce, err := c.backend.Client().NonceAt(c.t.Context(), common.Address(key.Address()), nil)
		if err != nil {
			c.t.Fatal(err)
		}
		sum += int(nonce)
	}
	if got := c.has(); got != usd || sum != paid {
		c.t.Errorf("%s: the contract has %s for %d transactions, want %s for %d", what, got, sum, usd, paid)
	}
}

func TestThresholdAndHeartbeat(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	r := c.relay(c.options(0))
	c.offer("3000", r)
	c.expect("the first price", "3000.00", 1, r)
	c.offer("3014.99", r)
	c.expect("less than the threshold", "3000.00", 1, r)
	c.offer("3015", r)
	c.expect("the threshold", "3015.00", 2, r)
	c.offer("2999.92", r)
	c.expect("the threshold downwards", "2999.92", 3, r)
	c.wait(time.Hour - time.Minute)
	c.offer("3000", r)
	c.expect("before the heartbeat", "2999.92", 3, r)
	c.wait(time.Minute)
	c.offer("3000", r)
	c.expect("the heartbeat", "3000.00", 4, r)
	c.give(c.row("4000", 3), r)
	c.expect("a price younger than the last block", "4000.00", 5, r)
	c.give(c.row("5000", 90), r)
	if err := c.blocks(1, r); err == nil || !strings.Contains(err.Error(), "OfTheFuture") {
		t.Errorf("a chain that makes no blocks: %v", err)
	}
}

// Three relays, of which one dies, push each price once.
func TestTurns(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	relays, first := make([]*Relay, 3), map[int]int{}
	for i := range relays {
		o := c.options(i)
		for _, key := range c.keys {
			o.Others = append(o.Others, key.Address())
		}
		relays[i] = c.relay(o)
	}
	for i := range 8 {
		row := c.row(fmt.Sprint(3000+100*i), 0)
		c.give(row, relays...)
		for k, r := range relays {
			if r.turn(row.Round()) == 0 {
				first[k]++
			}
		}
		c.expect("price "+row.Price.String(), row.Price.String()+".00", i+1, relays[:2]...)
	}
	if len(first) < 2 {
		t.Errorf("the turns are always the same: %v", first)
	}
}

// faulty is a chain's node with faults.
type faulty struct {
	Chain
	stale  *big.Int             // the block that it answers from if asked for none
	lose   int                  // how many transactions do not reach the chain
	answer error                // to those
	sent   []*types.Transaction // all
	before func()               // runs before it estimates gas
}

func (f *faulty) at(number *big.Int) *big.Int {
	if number == nil {
		return f.stale
	}
	return number
}

func (f *faulty) CallContract(ctx context.Context, call ethereum.CallMsg, number *big.Int) ([]byte, error) {
	return f.Chain.CallContract(ctx, call, f.at(number))
}

func (f *faulty) NonceAt(ctx context.Context, a common.Address, number *big.Int) (uint64, error) {
	return f.Chain.NonceAt(ctx, a, f.at(number))
}

func (f *faulty) BalanceAt(ctx context.Context, a common.Address, number *big.Int) (*big.Int, error) {
	return f.Chain.BalanceAt(ctx, a, f.at(number))
}

func (f *faulty) EstimateGas(ctx context.Context, call ethereum.CallMsg) (uint64, error) {
	if f.before != nil {
		f.before()
	}
	return f.Chain.EstimateGas(ctx, call)
}

func (f *faulty) SendTransaction(ctx context.Context, tx *types.Transaction) error {
	f.sent = append(f.sent, tx)
	f.lose--
	if f.lose >= 0 {
		return f.answer
	}
	return f.Chain.SendTransaction(ctx, tx)
}

// faultyRelay returns a relay that asks a node with faults.
func (c *testChain) faultyRelay() (*Relay, *faulty) {
	c.t.Helper()
	o, f := c.options(0), &faulty{Chain: c.backend.Client()}
	o.Chain = f
	return c.relay(o), f
}

// underpriced is what a chain's node says of a transaction that offers too little more than one that it has.
type underpriced struct{}

func (underpriced) Error() string  { return "replacement transaction underpriced" }
func (underpriced) ErrorCode() int { return -32000 }

// A transaction that is not mined is replaced by one that pays 12.5 % more. One that never reached the chain is not.
func TestStuck(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		answer error
		more   int64 // per mille
	}{
		"lost": {nil, 125}, "there is one of an earlier process": {underpriced{}, 125}, "not sent": {errors.New("429 Too Many Requests"), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newChain(t)
			r, f := c.faultyRelay()
			f.lose, f.answer = 2, test.answer
			c.give(c.row("3000", 0), r)
			_ = c.blocks(8, r)
			c.expect("after two", "3000.00", 1, r)
			if len(f.sent) != 3 {
				t.Fatalf("%d transactions, want 3", len(f.sent))
			}
			more := func(before, now *big.Int) int64 {
				more := new(big.Int).Sub(now, before)
				return more.Mul(more, big.NewInt(1000)).Div(more, before).Int64()
			}
			for i, tx := range f.sent[1:] {
				before := f.sent[i]
				tip, fee := more(before.GasTipCap(), tx.GasTipCap()), more(before.GasFeeCap(), tx.GasFeeCap())
				if tip != test.more || fee > tip || fee < tip && tip > 0 || tx.Nonce() != before.Nonce() {
					t.Errorf("transaction %d offers %d and %d per mille more, want %d", i+2, tip, fee, test.more)
				}
			}
		})
	}
}

// Of the machines behind the URL of a chain some lag. Nothing is paid or counted twice.
func TestLaggingChain(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	r, f := c.faultyRelay()
	c.offer("3000", r)
	c.expect("at first", "3000.00", 1, r)
	f.stale = big.NewInt(1)
	c.expect("while other answers are old", "3000.00", 1, r)
	spent, balance, nonce := r.spent.String(), big.NewInt(params.Ether), r.nonce
	for range 3 {
		r.nonce, r.balance = nonce-1, balance
		if err := r.count(); err != nil {
			t.Fatal(err)
		}
		c.expect("after an old balance", "3000.00", 1, r)
	}
	if r.spent.String() != spent {
		t.Errorf("%s count as spent, it was %s", r.spent, spent)
	}
}

// A relay that finds the price of another one in the last block is in no trouble.
func TestLate(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	late, f := c.faultyRelay()
	other := c.relay(c.options(1))
	c.offer("3000", late, other)
	f.before = func() {
		if err := c.blocks(2, other); err != nil {
			t.Error(err)
		}
	}
	c.expect("after both", "3000.00", 1, late)
}

// After a reorganisation a relay pushes again what is gone, and does not wait for blocks of before.
func TestReorganisation(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		turn   uint64
		lose   int
		blocks int // before the reorganisation
	}{"pushed": {0, 0, 3}, "sent": {0, 1, 1}, "waiting": {2, 0, 1}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newChain(t)
			row, fork := c.row("3000", 0), c.backend.Commit()
			_ = c.blocks(20)
			r, f := c.faultyRelay()
			for r.turn(row.Round()) < test.turn {
				key, err := signing.GenerateKey()
				if err != nil {
					t.Fatal(err)
				}
				r.Others = append(r.Others, key.Address())
			}
			f.lose = test.lose
			c.give(row, r)
			if err := c.blocks(test.blocks, r); err != nil || (c.has() == "none") == (name == "pushed") {
				t.Fatalf("%v, the contract has %s", err, c.has())
			}
			if err := c.backend.Fork(fork); err != nil || c.has() != "none" {
				t.Fatalf("%v, the chain without the transaction has %s", err, c.has())
			}
			c.backend.Rollback()
			c.expect("after", "3000.00", 1, r)
		})
	}
}

// Anybody can add a signature of his own to a price. The contract refuses it then, and so it must not keep the price away.
func TestStrangersSignature(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	r, row := c.relay(c.options(0)), c.row("3000", 0)
	signature, err := c.keys[2].Sign(consensus.PricesDigest(signing.NewDomain(row.Network), row.Root()))
	if err != nil {
		t.Fatal(err)
	}
	row.SignData = append(slices.Clone(row.SignData), consensus.Attestation{Signer: c.keys[2].Address(), Signature: signature})
	slices.SortFunc(row.SignData, func(a, b consensus.Attestation) int { return a.Signer.Compare(b.Signer) })
	c.give(row, r)
	c.expect("with a stranger's signature", "3000.00", 1, r)
}

// The owner of the contract may change the roster while relays run.
func TestRosterChange(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	o, log := c.options(0), new(bytes.Buffer)
	o.Log = slog.New(slog.NewTextHandler(log, nil))
	r := c.relay(o)
	configure := func(quorum int, signers ...signing.Address) error {
		slices.SortFunc(signers, signing.Address.Compare)
		if _, err := r.contract.Transact(c.owner, "configure", addresses(signers), uint8(quorum), uint32(90)); err != nil {
			t.Fatal(err)
		}
		return c.blocks(1, r)
	}
	members := c.network.Roster
	if err := errors.Join(configure(4, members...), r.take(c.row("3000", 0))); !errors.Is(err, global.ErrQuorum) {
		t.Errorf("with a greater quorum: %v", err)
	}
	if err := configure(4, append(members[:4:4], r.Key.Address())...); !strings.Contains(fmt.Sprint(err), "relay.key signs prices") {
		t.Errorf("with the relay's own key: %v", err)
	}
	known := signing.Address(common.HexToAddress("0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266"))
	if err := configure(4, append(members[:4:4], known)...); err != nil || !strings.Contains(log.String(), "anybody can forge prices") {
		t.Errorf("with a development key: %v, %s", err, log)
	}
	if err := configure(3, members...); err != nil {
		t.Error(err)
	}
	c.offer("3000", r)
	c.expect("with the old roster", "3000.00", 1, r)
}

// The URL of a chain mostly has an API key in its path, which Go and servers repeat in their errors.
func TestSecretURL(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "no project "+strings.TrimPrefix(r.URL.Path, "/v3/"), http.StatusUnauthorized)
	}))
	defer server.Close()
	for rpc, want := range map[string]string{
		server.URL + "/v3/" + secret: "(hidden)", "http://127.0.0.1:1/v3/" + secret: "(hidden)",
		"http://127.0.0.1:1/?key=" + secret: "(hidden)", "http://" + secret + ":" + secret + "@127.0.0.1:1": "refused",
	} {
		client, err := ethclient.Dial(rpc)
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		r := New(Options{
			Relay: config.Relay{RPC: rpc}, Chain: client, Log: slog.New(slog.NewTextHandler(&log, nil)), Metrics: prometheus.NewRegistry(),
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/5)
		r.Run(ctx)
		cancel()
		client.Close()
		if said := fmt.Sprint(log.String(), r.Checks()); strings.Contains(said, secret) || !strings.Contains(said, want) {
			t.Errorf("%s: %s", rpc, said)
		}
	}
}

// More prices than a transaction has room for go in several.
func TestManyPairs(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	o := c.options(0)
	o.Pairs = storetest.Pairs(250)
	r := c.relay(o)
	now := c.row("3000", 0)
	certificate := c.network.Certify(t, now.Round(), 3000, o.Pairs...)
	for _, pair := range o.Pairs {
		c.give(certificate.Row(c.network.Network, pair), r)
	}
	if err := c.blocks(6, r); err != nil || len(r.since) > 0 {
		t.Errorf("%v, %d prices are left", err, len(r.since))
	}
}

// What is as high as a ceiling is paid, and no wei more.
func TestCeilings(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	f := &faulty{Chain: c.backend.Client(), lose: 100}
	row := c.row("3000", 0)
	c.backend.Commit()
	push := func(fee uint64, spend *big.Int) (*types.Transaction, error) {
		o := c.options(0)
		o.Chain, o.MaxFee, o.MaxSpend = f, fee, spend
		r := c.relay(o)
		c.give(row, r)
		err := r.look(t.Context())
		return f.sent[len(f.sent)-1], err
	}
	much := big.NewInt(params.Ether)
	tx, err := push(50*params.GWei, much)
	if err != nil {
		t.Fatal(err)
	}
	head, err := f.HeaderByNumber(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	fee, one := head.BaseFee.Uint64()+tx.GasTipCap().Uint64(), big.NewInt(1)
	if tx, err := push(fee, much); err != nil || tx.GasFeeCap().Uint64() != fee {
		t.Errorf("for just the fee: %v, pays %s of %d", err, tx.GasFeeCap(), fee)
	}
	if _, err := push(fee-1, much); err == nil || !strings.Contains(err.Error(), "GP_RELAYMAXFEE") {
		t.Errorf("for less than the fee: %v", err)
	}
	if _, err := push(50*params.GWei, tx.Cost()); err != nil {
		t.Errorf("for just the cost: %v", err)
	}
	if _, err := push(50*params.GWei, one.Sub(tx.Cost(), one)); err == nil || !strings.Contains(err.Error(), "GP_RELAYMAXSPEND") {
		t.Errorf("for less than the cost: %v", err)
	}
}

// While nothing is mined, the fee grows up to its ceiling. Then it begins again with what the chain wants.
func TestGrowingFee(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	r, f := c.faultyRelay()
	f.lose, r.MaxFee = 100, 2*params.GWei
	c.offer("3000", r)
	if err := c.blocks(20, r); err == nil || !strings.Contains(err.Error(), "GP_RELAYMAXFEE") {
		t.Errorf("at the ceiling of fees: %v", err)
	}
	for _, tx := range f.sent {
		if tx.GasFeeCap().Uint64() > r.MaxFee {
			t.Errorf("paid %s, the ceiling is %d", tx.GasFeeCap(), r.MaxFee)
		}
	}
	f.lose = 0
	_ = c.blocks(8, r)
	c.expect("when the chain loses nothing any more", "3000.00", 1, r)
}

// The ceiling of a day holds for a relay that starts again, and ends with the day.
func TestSpending(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	o := c.options(0)
	r := c.relay(o)
	c.offer("3000", r)
	c.expect("the first price", "3000.00", 1, r)
	first := r.spent
	if first.Sign() <= 0 {
		t.Fatalf("a push cost %s", first)
	}
	for o.MaxSpend = first; r.MaxSpend != first; {
		r = c.relay(o)
		c.offer("4000", r)
		if err := c.blocks(3, r); err == nil || !strings.Contains(err.Error(), "GP_RELAYMAXSPEND") || c.has() != "3000.00" {
			t.Errorf("over the ceiling: %v, the contract has %s", err, c.has())
		}
	}
	c.wait(24 * time.Hour)
	r.MaxSpend = big.NewInt(params.Ether / 100)
	c.offer("4000", r)
	c.expect("the next day", "4000.00", 2, r)
	if r.spent.Cmp(first) >= 0 {
		t.Errorf("%s counts as spent on the next day", r.spent)
	}
}

// A key without coins is the usual reason of a new relay to push nothing.
func TestNoCoins(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	o := c.options(0)
	key, err := signing.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	o.Key = key
	r := c.relay(o)
	c.offer("3000", r)
	if err := c.blocks(2, r); !strings.Contains(fmt.Sprint(err), "send some to "+key.String()) {
		t.Error(err)
	}
}

// down is a chain's node that does not answer.
type down struct {
	Chain
	asked int
}

func (d *down) ChainID(context.Context) (*big.Int, error) {
	d.asked++
	return nil, errors.New("429 Too Many Requests")
}

// A chain's node that limits requests is not asked more and more.
func TestOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := new(down)
		r := New(Options{Chain: d, Log: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry()})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		r.Run(ctx)
		if text := fmt.Sprint(r.Ready()); d.asked < 60 || d.asked > 70 || !strings.Contains(text, "429") {
			t.Errorf("asked %d times in an hour: %s", d.asked, text)
		}
	})
}

// node serves one price as a node does, on its stream or as its latest one.
func (c *testChain) node(row consensus.Row, streamed bool) string {
	c.t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("/v1/prices/latest", func(w http.ResponseWriter, r *http.Request) {
		if streamed {
			w.Header().Set("Content-Type", "application/problem+json")
			_, _ = io.WriteString(w, `{"status":404}`)
			return
		}
		row := row
		row.Pair = price.Pair(r.FormValue("pair")) // nobody has signed that of another one
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"proof": row})
	})
	mux.HandleFunc("/v1/stream", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		data, _ := json.Marshal(row)
		fmt.Fprintf(w, "retry: 2000\n\nid: 1-1\nevent: certificate\ndata: %s\n\n", data)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	server := httptest.NewServer(mux)
	c.t.Cleanup(server.Close)
	return server.URL
}

func wantGauge(t *testing.T, r *Relay, name string, want float64) {
	t.Helper()
	registry, _ := r.Metrics.(prometheus.Gatherer)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "gossip_price_relay_"+name && f.GetMetric()[0].GetGauge().GetValue() == want {
			return
		}
	}
	t.Errorf("no gauge %s of %v in %v", name, want, families)
}

// A relay takes prices from the nodes that are there, until it is stopped.
func TestRun(t *testing.T) {
	t.Parallel()
	for name, streamed := range map[string]bool{"stream": true, "latest": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newChain(t)
			o := c.options(0)
			o.Nodes, o.Metrics = []string{"http://127.0.0.1:1", c.node(c.row("3000", 0), streamed)}, prometheus.NewRegistry()
			r := New(o)
			wantGauge(t, r, "ready", 0)
			wantGauge(t, r, "heartbeat_seconds", 3600)
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { r.Run(ctx) })
			for range 100 {
				c.backend.Commit()
				if c.has() == "3000.00" && len(r.Ready()) == 0 {
					break
				}
				global.Wait(ctx, 100*time.Millisecond)
			}
			if c.has() != "3000.00" || len(r.Ready()) > 0 {
				t.Errorf("the contract has %s; %v", c.has(), r.Checks())
			}
			wantGauge(t, r, "ready", 1)
			cancel()
			running.Wait()
		})
	}
}

// A relay takes nothing that the contract would refuse, and says why.
func TestRefused(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	now := c.row("3000", 0)
	certify := func(n *storetest.Network, name string, quorum int) consensus.Row {
		other := *n
		other.Network, other.Quorum = name, quorum
		return other.Certify(t, now.Round(), 3000).Row(name, "ETH-USD")
	}
	for want, row := range map[string]consensus.Row{
		"the contract is for":  certify(c.network, "other", 3),
		"2 of the signers are": certify(c.network, "test", 2),
		"0 signatures":         certify(storetest.NewNetwork(t, "test", 4, 3), "test", 3),
	} {
		if err := c.reader.take(row); !strings.Contains(fmt.Sprint(err), want) || len(c.reader.rows) > 0 {
			t.Errorf("%v, want %q", err, want)
		}
	}
	o, log := c.options(0), new(bytes.Buffer)
	o.Contract, o.Metrics, o.Log = c.keys[2].Address(), prometheus.NewRegistry(), slog.New(slog.NewTextHandler(log, nil))
	if err := New(o).begin(t.Context()); !strings.Contains(fmt.Sprint(err), "has no contract at") {
		t.Errorf("without a contract: %v", err)
	}

	// One such price, perhaps an old one of a former member, keeps no other one away.
	o.Contract, o.Pairs = c.contract, []price.Pair{"BTC-USD", "ETH-USD"}
	r := c.relay(o)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
	defer cancel()
	r.follow(ctx, api.NewClient(c.node(now, false)))
	if _, found := r.rows["ETH-USD"]; !found || len(r.rows) != 1 || !strings.Contains(log.String(), "does not hold") {
		t.Errorf("%v, %s", r.rows, log)
	}
}
