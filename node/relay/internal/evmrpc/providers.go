package evmrpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
)

// StalledAfter is the age of a latest block that suggests a stalled chain or a lagging provider.
const StalledAfter = 15 * time.Second

const (
	// restTime is how long a provider is avoided after it has failed, for each of the others, so that all get a turn.
	restTime = time.Minute
	// probeInterval is the usual time between probes, and minProbeInterval the shortest.
	probeInterval    = time.Minute
	minProbeInterval = 10 * time.Second
)

var errNoProvider = errors.New("no RPC provider is usable")

// Providers is a Connection that sends each call to the first provider of a list that works.
//
// A provider can be faulty in two ways. It has *failed* if it let a call down, and hasn't rested since. Or it did not
// pass the last *probe*, which asks every provider for its chain ID and latest block. A probe thus finds a provider
// that is down, lags behind the others or serves another chain, even while that provider isn't in use.
//
// For example, A returns 429 at 12:00:00. That call and the following ones go to B. At 12:01:10, A passes a probe and
// has rested for a minute, so the calls go to A again.
//
// Call Connect first. All methods are safe for concurrent use.
type Providers struct {
	all     []*Provider
	timeout time.Duration // for a call, and for a probe
	doubted chan struct{} // capacity 1; asks for an early probe

	mu        sync.Mutex // also guards each provider's state
	chainID   *big.Int   // nil until Connect has chosen it
	isGuessed bool       // chainID comes from a spare, because the first provider has yet to answer
}

// Provider is one of the Providers.
type Provider struct {
	url        string
	name       string // has no secret
	connection Connection

	chainID  *big.Int // the last that it reported, or nil
	probeErr error    // nil if it passed the last probe
	failure  error    // nil unless it has failed
	failedAt time.Time
}

// NewProviders returns the providers at urls, in order of preference. Each URL has one of the connections. A
// provider that takes longer than the timeout has failed.
func NewProviders(urls []string, connections []Connection, timeout time.Duration) *Providers {
	p := &Providers{timeout: timeout, doubted: make(chan struct{}, 1)}
	for i, url := range urls {
		name := fmt.Sprintf("provider %d (%s)", i+1, domainOf(url))
		p.all = append(p.all, &Provider{url: url, name: name, connection: connections[i]})
	}
	return p
}

// Connect probes the providers, and chooses the chain that they must serve from now on. That is the first provider's.
// If the first doesn't answer, it is the previous chain. Without one (nil), that of the next provider counts until the
// first answers. It fails if no provider serves that chain. Faults has the reasons.
func (p *Providers) Connect(ctx context.Context, previous *big.Int) error {
	answers := p.probe(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.chainID = cmp.Or(answers[0].chainID, previous)
	p.isGuessed = p.chainID == nil
	for _, a := range answers {
		p.chainID = cmp.Or(p.chainID, a.chainID)
	}
	p.record(answers)
	if p.best() == nil {
		return errNoProvider
	}
	return nil
}

// CallContext implements Connection. After an outage, it repeats the call on a provider without a fault, if there is
// one. It wraps a provider's error in a ProviderError.
func (p *Providers) CallContext(ctx context.Context, result any, method string, params ...any) error {
	for attempt := 1; ; attempt++ {
		chosen := p.InUse()
		if chosen == nil {
			return errNoProvider
		}
		call, cancel := context.WithTimeout(ctx, p.timeoutFor(chosen))
		err := chosen.connection.CallContext(call, result, method, params...)
		cancel()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || !isOutage(err) {
			return ProviderError{Cause: err}
		}
		if hasSpare := p.Fail(chosen, err); !hasSpare || attempt == len(p.all) {
			return ProviderError{Cause: err}
		}
	}
}

// timeoutFor returns the time limit for a call. It is doubled if there is no good provider to move on to.
func (p *Providers) timeoutFor(chosen *Provider) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.ContainsFunc(p.all, func(other *Provider) bool { return other != chosen && other.fault() == nil }) {
		return p.timeout
	}
	return 2 * p.timeout
}

// InUse returns the provider for the next call, or nil.
func (p *Providers) InUse() *Provider {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.best()
}

// Fail records that a provider has failed, and reports whether another has no fault. It ignores nil. Callers use it for
// the faults that a single call doesn't reveal.
func (p *Providers) Fail(failed *Provider, cause error) (hasSpare bool) {
	if failed == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	failed.failure, failed.failedAt = cause, time.Now()
	p.Doubt()
	best := p.best()
	return best != nil && best.fault() == nil
}

// Doubt asks Watch for an early probe.
func (p *Providers) Doubt() { global.Notify(p.doubted) }

// Watch keeps probing the providers until ctx is canceled.
func (p *Providers) Watch(ctx context.Context) {
	for global.Wait(ctx, minProbeInterval) {
		select {
		case <-ctx.Done():
		case <-p.doubted:
		case <-time.After(probeInterval - minProbeInterval):
		}
		answers := p.probe(ctx)
		if ctx.Err() != nil {
			return
		}
		p.mu.Lock()
		p.record(answers)
		p.mu.Unlock()
	}
}

// Faults names the provider in use and describes the faulty ones, without secrets.
func (p *Providers) Faults() (description string, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var parts []string
	for _, each := range p.all {
		if fault := each.fault(); fault != nil {
			parts = append(parts, fmt.Sprintf("%s: %v", each.name, contracts.PlainError(fault, each.url)))
		}
	}
	if best := p.best(); best != nil && len(parts) > 0 {
		parts = slices.Insert(parts, 0, "using "+best.name)
	}
	return strings.Join(parts, "; "), len(parts) > 0
}

func (p *Provider) fault() error { return cmp.Or(p.probeErr, p.failure) }

// best returns the first provider without a fault. If all are faulty, those that passed the probe take turns, or
// else all do. It returns nil if none is known to serve the chain. The caller must hold mu.
func (p *Providers) best() *Provider {
	var onChain, passed []*Provider
	for _, each := range p.all {
		if !p.isOurChain(each.chainID) {
			continue
		}
		onChain = append(onChain, each)
		if each.probeErr == nil {
			passed = append(passed, each)
		}
	}
	// Providers that haven't failed tie at the zero time, and MinFunc returns the first of them.
	failedEarlier := func(a, b *Provider) int { return a.failedAt.Compare(b.failedAt) }
	switch {
	case len(passed) > 0:
		return slices.MinFunc(passed, failedEarlier)
	case len(onChain) > 0:
		return slices.MinFunc(onChain, failedEarlier)
	default:
		return nil
	}
}

func (p *Providers) isOurChain(id *big.Int) bool {
	return id != nil && p.chainID != nil && id.Cmp(p.chainID) == 0
}

// answer is a provider's response to a probe. After an error, head is nil, and chainID may be.
type answer struct {
	chainID *big.Int
	head    *types.Header
	err     error
}

// probe returns each provider's answer.
func (p *Providers) probe(ctx context.Context) []answer {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	answers := make([]answer, len(p.all))
	var calls sync.WaitGroup
	for i, each := range p.all {
		calls.Go(func() {
			client, a := New(each.connection), &answers[i]
			if a.chainID, a.err = client.ChainID(ctx); a.err == nil {
				a.head, a.err = client.HeaderByNumber(ctx, nil)
			}
		})
	}
	calls.Wait()
	return answers
}

// record stores the results of a probe, and forgets the failures of rested providers. The caller must hold mu.
func (p *Providers) record(answers []answer) {
	if p.isGuessed && answers[0].chainID != nil {
		p.chainID, p.isGuessed = answers[0].chainID, false
	}
	for i, each := range p.all {
		each.chainID = cmp.Or(answers[i].chainID, each.chainID)
		each.probeErr = p.judge(answers[i], answers)
		if time.Since(each.failedAt) >= restTime*time.Duration(len(p.all)-1) {
			each.failure, each.failedAt = nil, time.Time{}
		}
	}
}

// judge returns why an answer doesn't pass the probe, or nil.
func (p *Providers) judge(a answer, all []answer) error {
	if a.chainID != nil && !p.isOurChain(a.chainID) {
		return fmt.Errorf("it serves chain %s instead of %s", a.chainID, p.chainID)
	}
	if a.err != nil {
		return a.err
	}
	for _, other := range all {
		if other.err == nil && p.isOurChain(other.chainID) && lagsBehind(a.head, other.head) {
			return fmt.Errorf("it is at block %s, but the chain has reached %s", a.head.Number, other.head.Number)
		}
	}
	return nil
}

// lagsBehind reports whether head looks stalled, while other shows that the chain isn't. One more block proves nothing,
// because a chain that makes blocks on demand may have made it during the probe.
func lagsBehind(head, other *types.Header) bool {
	made, otherMade := time.Unix(int64(head.Time), 0), time.Unix(int64(other.Time), 0)
	missesBlocks := other.Number.Uint64() > head.Number.Uint64()+1
	return time.Since(made) > StalledAfter && otherMade.Sub(made) > StalledAfter && missesBlocks
}
