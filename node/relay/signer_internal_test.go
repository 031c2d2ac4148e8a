package relay

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"errors"
	"math/big"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// fakeKMS signs with random nonces, as a real one does.
type fakeKMS struct {
	secret   *ecdsa.PrivateKey
	key      signing.Key
	down     atomic.Bool
	requests atomic.Int32 // for signatures, since the key was opened
}

func (w *world) newKMS(payer signing.Key) *fakeKMS {
	secret := payer.Secret()
	k := &fakeKMS{secret: crypto.ToECDSAUnsafe(secret[:])}
	var err error
	k.key, err = nodekey.New(w.t.Context(), "awskms://gas", k, nodekey.Patient)
	w.check(err)
	k.requests.Store(0)
	return k
}

func (k *fakeKMS) PublicKey(context.Context) ([]byte, error) {
	return crypto.CompressPubkey(&k.secret.PublicKey), nil
}

func (k *fakeKMS) Sign(_ context.Context, digest [32]byte) ([]byte, error) {
	if k.requests.Add(1); k.down.Load() {
		return nil, errors.New("quota size exceeded") // an RPC uses "size" to ask for a smaller batch
	}
	return ecdsa.SignASN1(rand.Reader, k.secret, digest[:])
}

func (k *fakeKMS) use(o *Options) { o.Key, o.RemoteKey = k.key, "awskms://gas" }

func (k *fakeKMS) expectRequests(t *testing.T, when string, want int32) {
	t.Helper()
	if got := k.requests.Swap(0); got != want {
		t.Errorf("%s: got %d requests for signatures, want %d", when, got, want)
	}
}

func (r *running) expectSigner(want health.State, words ...string) {
	r.world.t.Helper()
	checks := r.Checks()
	i := slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "signer" })
	if i < 0 || checks[i].State != want {
		r.world.t.Fatalf("got %v, want a signer check that is %s", checks, want)
	}
	expectContains(r.world.t, checks[i].Detail, words...)
}

// The transaction reaches the mempool, but the responses are lost, so the relay submits it again.
func TestRemoteKeyResubmitsTheSameTransaction(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		kms := w.newKMS(w.payers[0])
		r := w.startWithRPC(twice(func(c *call) rpcResponse {
			c.pass()
			return rpcResponse{status: http.StatusBadGateway}
		}), kms.use)
		row := w.row("3000")
		w.wait(2 * time.Second)
		w.stalled.Store(true)
		r.give(row)
		w.wait(2 * settle)
		sent := r.rpc.sent()
		if len(sent) != 3 || sent[1].Hash() != sent[0].Hash() || sent[2].Hash() != sent[0].Hash() {
			w.t.Errorf("got %d transactions, want the same one 3 times:\n%s", len(sent), r.log)
		}
		w.lag.Store(int64(2 * settle)) // a gap between blocks would empty the mempool
		w.stalled.Store(false)
		w.wait(settle)
		w.expect("after the chain resumed", "3000.00", 1)
		kms.expectRequests(w.t, "for one transaction", 1)
		if got := r.log.count("fees paid"); got != 1 {
			w.t.Errorf("got %d receipts, want 1:\n%s", got, r.log)
		}
	})
}

func TestRemoteKeySignsNothingOverTheLimit(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		kms := w.newKMS(w.payers[0])
		r := w.start(kms.use, func(o *Options) { o.MaxSpend = big.NewInt(1) })
		w.deliver("3000", r)
		r.expectNotReady("over the limit", "GP_RELAYMAXSPEND")
		kms.expectRequests(w.t, "over the limit", 0)
	})
}

func TestSignerOutageMakesTheOnlyRelayUnready(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		kms := w.newKMS(w.payers[0])
		r := w.startReady(kms.use)
		r.expectSigner(health.OK, "awskms://gas")
		kms.down.Store(true)
		w.deliver("3100", r)
		r.expectSigner(health.Failing, "awskms://gas: quota size exceeded")
		w.wait(settle * 3)
		r.expectNotReady("during the outage", "sign transaction: quota size exceeded") // RelayNotReady fires
		kms.down.Store(false)
		w.deliver("3200", r)
		w.expect("after the outage", "3200.00", 2)
		r.expectReady("after the outage")
		r.expectSigner(health.OK)
	})
}

func TestSignerIsTestedOnlyWhileItFails(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		kms := w.newKMS(w.payers[0])
		r := w.startReady(kms.use)
		kms.down.Store(true)
		row := w.row("3100")
		r.give(row)
		w.wait(5 * time.Second)
		w.start(w.secondPayer).give(row)
		r.stayReady(2 * settle)
		w.expect("with another relay", "3100.00", 2)

		kms.requests.Store(0)
		w.skip(3 * time.Minute)
		kms.expectRequests(w.t, "in 3 minutes of an outage", 3)
		r.expectSigner(health.Failing)
		kms.down.Store(false)
		w.skip(5 * time.Minute)
		kms.expectRequests(w.t, "in 5 minutes after the outage", 1)
		r.expectSigner(health.OK)
	})
}

func TestSignerErrorDoesNotShrinkTheBatch(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		kms := w.newKMS(w.payers[0])
		kms.down.Store(true)
		pairs := []price.Pair{"BTC-USD", "ETH-USD"}
		r := w.start(kms.use, func(o *Options) { o.Pairs = pairs })
		r.give(w.rows(3000, pairs)...)
		w.wait(4 * time.Second)
		if got := len(r.rpc.received("eth_estimateGas")); got != 1 {
			w.t.Errorf("the relay tried %d batches, want 1", got)
		}
		r.expectSigner(health.Failing)
	})
}
