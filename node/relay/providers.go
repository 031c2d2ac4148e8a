package relay

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"os"
	"time"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/internal/evmrpc"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// With several RPC providers, evmrpc.Providers chooses among them. This file tells it what only the relay knows, and
// reports its faults. With a single provider, r.chain.providers is nil.

const (
	// providerTimeout replaces callTimeout while a spare works. A push takes about six calls in a row, so a provider that
	// is only just faster delays a price by less than a minute.
	providerTimeout = 10 * time.Second
	// unminedPatience is how long each provider gets to deliver, once transactions have stopped being mined.
	unminedPatience = time.Minute

	providersRemedy = "Fix or replace that provider in GP_RELAYRPC. The relay returns to a provider once it works."
)

// openOnAnyProvider opens the contract through the first provider that lets it.
func (r *Relay) openOnAnyProvider(ctx context.Context) error {
	providers := r.chain.providers
	if err := providers.Connect(ctx, r.previousChain()); err != nil {
		return err
	}
	for { // each pass leaves one provider fewer without a fault
		used := providers.InUse()
		if err := r.openContract(ctx); err == nil || !providers.Fail(used, err) {
			return err
		}
	}
}

func (r *Relay) providerInUse() *evmrpc.Provider {
	if r.chain.providers == nil {
		return nil
	}
	return r.chain.providers.InUse()
}

// judgeProvider passes on what a poll has shown about the provider that it began with. It reports whether the next poll
// will use a spare, and so need not back off.
func (r *Relay) judgeProvider(used *evmrpc.Provider, pollErr error, took time.Duration) (movedOn bool) {
	providers, s := r.chain.providers, r.snapshot()
	switch {
	case providers == nil:
	case s.readErr != nil, pollErr != nil && took >= pollTimeout, isUnexpectedRejection(pollErr):
		return providers.Fail(used, pollErr)
	case s.unminedErr != nil && time.Since(r.blamedUnmined) > unminedPatience:
		r.blamedUnmined = time.Now()
		return providers.Fail(used, errors.New("the transactions that it accepted were not mined"))
	case s.blockAge() > evmrpc.StalledAfter:
		providers.Doubt()
	}
	return false
}

// isUnexpectedRejection reports whether a provider refused a push for a reason that another provider may not share.
func isUnexpectedRejection(err error) bool {
	_, byProvider := errors.AsType[evmrpc.ProviderError](err)
	_, byContract := errors.AsType[contracts.Refusal](err)
	return byProvider && !byContract && !errors.Is(err, sender.ErrFeeTooLow) && !sender.IsAboutAccount(err)
}

// previousChain returns the chain on which the relay last sent a transaction, going by its spending files, or nil.
func (r *Relay) previousChain() (chainID *big.Int) {
	files, _ := os.ReadDir(r.DataDir)
	var latest time.Time
	for _, file := range files {
		id := new(big.Int)
		if _, err := fmt.Sscanf(file.Name(), "relay-%d-", id); err != nil || file.Name() != r.spendingFile(id) {
			continue
		}
		if info, err := file.Info(); err == nil && info.ModTime().After(latest) {
			chainID, latest = id, info.ModTime()
		}
	}
	return chainID
}

func (r *Relay) providerFaults() (description string, found bool) {
	if r.chain.providers == nil {
		return "", false
	}
	return r.chain.providers.Faults()
}

// withProviderFaults adds the faulty providers to the chain check. A faulty spare counts too, so that it can be fixed
// before it is needed.
func (r *Relay) withProviderFaults(check health.Check) health.Check {
	faults, found := r.providerFaults()
	if !found {
		return check
	}
	check.Detail += "; " + faults
	if check.State == health.OK {
		check.State, check.Meaning = health.Warning, "The relay has fewer spare RPC providers to fall back on."
		check.Remedy = providersRemedy
	}
	return check
}

// reportProviders logs faulty providers, subject to throttling, and their recovery.
func (r *Relay) reportProviders() {
	warning := &r.reported.providers
	if faults, found := r.providerFaults(); found {
		if warning.raise(faults) {
			r.Log.Warn("an RPC provider is not working", "reason", faults, "remedy", providersRemedy)
		}
	} else if warning.active {
		r.Log.Info("all RPC providers are working")
		warning.resolve()
	}
}
