// Package key loads a node's key from its settings, a file, a KMS or an HSM, and derives its libp2p identity. It may
// use the settings, package signing, gossip's identities and the remote signer, but no running node.
//
// For a remote key, it limits how long a signature may take, checks every signature, and keeps track of how the signer
// is doing.
package key

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/key/kms"
)

const (
	// Patient is the timeout for a signature that no round is waiting for. The first request also has to
	// fetch credentials and connect.
	Patient = 15 * time.Second
	// maxCalls limits the calls in progress, including those that outlive their timeout.
	maxCalls = 8
)

// remoteSigner implements signing.Remote.
type remoteSigner struct {
	backend kms.Backend
	public  crypto.PubKey
	address signing.Address
	timeout time.Duration
	calls   chan struct{} // one element per call in progress
	latency *prometheus.HistogramVec

	mu       sync.Mutex // guards the fields below
	state    State
	failedAt time.Time
}

// State describes how a signer is doing. It is zero for a local key.
type State struct {
	Location string
	Err      error         // from the last signature
	Failed   uint16        // one bit for each recent signature, the last one lowest
	Latency  time.Duration // moving average of the successful signatures, except the first
	Waited   time.Duration // total time that callers have spent waiting
}

// IsRemote reports whether text is meant as a location such as awskms://ALIAS, even an invalid one.
func IsRemote(text string) bool { return strings.Contains(text, "://") }

// Open connects to the key at a location such as awskms://ALIAS, and tests it with one signature. Later
// signatures fail after timeout.
func Open(ctx context.Context, location string, timeout time.Duration) (key signing.Key, err error) {
	scheme, target, err := input.RemoteKey(location)
	if err != nil {
		return key, fmt.Errorf("open remote key: %w", err)
	}
	ctx, cancel := withTimeout(ctx, Patient)
	defer cancel()
	backend, err := kms.Open(ctx, scheme, target)
	if err == nil {
		key, err = New(ctx, location, backend, timeout)
	}
	if err != nil {
		return key, fmt.Errorf("open %s: %w", location, err)
	}
	return key, nil
}

// NodeTimeout returns how long a node waits for a signature. It leaves time to retry in a short round.
func NodeTimeout(round time.Duration) time.Duration {
	return min(2*time.Second, round/3).Round(time.Millisecond)
}

// Examine is like Open with a Patient timeout, but fails if the key is too slow for a node with the given rounds.
func Examine(ctx context.Context, location string, round time.Duration) (signing.Key, error) {
	key, err := Open(ctx, location, Patient)
	if err != nil {
		return key, err
	}
	return key, checkSpeed(key, round)
}

// checkSpeed times one signature of an open key. The signature that opened the key would be a poor measure, because it
// also had to fetch credentials and connect.
func checkSpeed(key signing.Key, round time.Duration) error {
	_, err := key.Sign(TestDigest())
	if state, limit := StateOf(key), NodeTimeout(round); state.Latency > limit {
		return fmt.Errorf("%s (%s) takes %s per signature, but a node waits only %s; use a faster signer",
			state.Location, key.Address(), state.Latency.Round(time.Millisecond), limit)
	}
	return err
}

// New is like Open, but uses the given backend.
func New(ctx context.Context, location string, backend kms.Backend, timeout time.Duration) (signing.Key, error) {
	s := &remoteSigner{
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "gossip_price_signer_seconds",
			Help:    "Time that the KMS or HSM took for a signature, by result.",
			Buckets: []float64{.01, .025, .05, .1, .25, .5, 1, 2},
		}, []string{"result"}),
		backend: backend,
		timeout: timeout,
		calls:   make(chan struct{}, maxCalls),
		state:   State{Location: location},
	}
	encoded, err := s.call(ctx, backend.PublicKey)
	if err != nil {
		return signing.Key{}, err
	}
	if s.public, err = parsePublicKey(encoded); err != nil {
		return signing.Key{}, err
	}
	key, err := signing.RemoteKey(s)
	if err != nil {
		return signing.Key{}, err
	}
	s.address = key.Address()
	if _, err := s.sign(ctx, TestDigest()); err != nil {
		return signing.Key{}, err
	}
	return key, nil
}

// TestDigest returns a digest that is safe to sign, because it is neither a message nor a transaction.
func TestDigest() signing.Digest {
	return signing.Digest(signing.StringWord("gossip-price signer test"))
}

// StateOf returns the state of a key's signer.
func StateOf(key signing.Key) State {
	s, ok := key.Remote().(*remoteSigner)
	if !ok {
		return State{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// Register registers the metrics of a key's signer, if it has one.
func Register(key signing.Key, r prometheus.Registerer) {
	if s, ok := key.Remote().(*remoteSigner); ok {
		s.latency.WithLabelValues("failed") // so that rate() doesn't miss the first failure
		r.MustRegister(s.latency)
	}
}

// PublicKey implements signing.Remote.
func (s *remoteSigner) PublicKey() []byte {
	compressed, _ := s.public.Raw() // never fails
	return compressed
}

// Sign implements signing.Remote. For half of the timeout after a failure, it repeats the error immediately,
// so that callers get on with their other work.
func (s *remoteSigner) Sign(d signing.Digest) (signing.Signature, error) {
	s.mu.Lock()
	err, failedAt := s.state.Err, s.failedAt
	s.mu.Unlock()
	if err != nil && time.Since(failedAt) < s.timeout/2 {
		return signing.Signature{}, err
	}
	ctx, cancel := withTimeout(context.Background(), s.timeout)
	defer cancel()
	began := time.Now()
	signature, err := s.sign(ctx, d)
	s.record(time.Since(began), err)
	return signature, err
}

func (s *remoteSigner) sign(ctx context.Context, d signing.Digest) (signing.Signature, error) {
	encoded, err := s.call(ctx, func(ctx context.Context) ([]byte, error) { return s.backend.Sign(ctx, d) })
	if err != nil {
		return signing.Signature{}, err
	}
	return parseSignature(encoded, d, s.address)
}

// call returns when ctx ends, even if the backend doesn't, as happens while it waits for credentials.
func (s *remoteSigner) call(ctx context.Context, request func(context.Context) ([]byte, error)) ([]byte, error) {
	select {
	case s.calls <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	var response []byte
	done := make(chan error, 1)
	go func() {
		defer func() { <-s.calls }()
		var err error
		response, err = request(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		if ctx.Err() == nil {
			return response, err
		}
	case <-ctx.Done():
	}
	return nil, context.Cause(ctx)
}

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the signer did not respond within %s", timeout))
}

func (s *remoteSigner) record(took time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Err = err
	s.state.Waited += took
	s.state.Failed <<= 1
	result := "ok"
	if err != nil {
		s.state.Failed |= 1
		s.failedAt, result = time.Now(), "failed"
	} else {
		s.state.Latency = (3*cmp.Or(s.state.Latency, took) + took) / 4
	}
	s.latency.WithLabelValues(result).Observe(took.Seconds())
}
