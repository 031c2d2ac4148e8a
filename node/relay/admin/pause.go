package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Pause is the result of contract pause and contract resume, as printed by --json.
type Pause struct {
	Call
	Senders  []signing.Address `json:"senders"`        // who may send the call; empty if the contract wasn't read
	Price    price.Price       `json:"price,omitzero"` // Price and Round are those of Pairs[0]
	Round    time.Time         `json:"round_time,omitzero"`
	Pairs    []Pair            `json:"pairs"` // for resume, with the prices that consumers will get
	Warnings []string          `json:"warnings"`
}

// add appends a pair's state.
func (p *Pause) add(pair Pair) {
	p.Pairs = append(p.Pairs, pair)
	p.Price, p.Round = p.Pairs[0].Price, p.Pairs[0].Round
}

// Pause returns the call that pauses the pairs, or an error if it would revert. A pause is urgent, so it returns the
// call even if readErr says that the contract couldn't be read.
func (n Network) Pause(ctx context.Context, pairs []price.Pair, state State, readErr error) (Pause, error) {
	call, err := pairCall("pause", pairs, pairs[0])
	if len(pairs) > 1 {
		call, err = pairCall("pauseMany", pairs, pairs)
	}
	p := Pause{Call: call, Senders: []signing.Address{}, Warnings: []string{}}
	for _, pair := range pairs {
		if p.add(state.Describe(pair, time.Now())); state.Pairs[pair].Paused {
			p.Warnings = append(p.Warnings, fmt.Sprintf("%s is already paused", pair))
		}
	}
	if readErr != nil {
		p.Warnings = append(p.Warnings,
			fmt.Sprintf("the contract was not checked (%v), so confirm the result with 'contract check'", readErr))
	}
	if err != nil || state.deployed == nil {
		return p, err
	}
	if state.Guardian != (signing.Address{}) {
		p.Senders = append(p.Senders, state.Guardian)
	}
	p.Senders = append(p.Senders, state.Owner)
	return p, cmp.Or(n.CheckName(state), state.simulate(ctx, call))
}

// Resume returns the call that ends the pairs' pause, or an error if it would revert. The wrong rounds start from
// wrongFrom through wrongUntil, in Unix seconds. Both are 0 if no round was wrong.
func (n Network) Resume(
	ctx context.Context, pairs []price.Pair, inputs price.Inputs, state State, wrongFrom, wrongUntil uint32,
) (Pause, error) {
	p, until := Pause{Senders: []signing.Address{state.Owner}, Warnings: []string{}}, time.Unix(int64(wrongUntil), 0)
	after := maps.Clone(state.Pairs) // the call's result
	for _, pair := range pairs {
		stored := state.Pairs[pair]
		if !stored.Paused {
			return p, fmt.Errorf("%s is not paused", pair)
		}
		after[pair] = contracts.Stored{Cutoff: slices.MaxFunc([]time.Time{stored.Cutoff, until}, time.Time.Compare)}
		if stored.Round.After(until) {
			p.add(state.Describe(pair, time.Now()))
			continue
		}
		p.add(Pair{Pair: pair, Feed: stored.Feed, Paused: true})
		next := "pass a node's --url to see it"
		if latest := n.Latest[pair]; !latest.IsZero() {
			next = fmt.Sprintf("check that the nodes' %s is right", latest)
		}
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s gets the next pushed price, so %s", pair, next))
	}
	for _, pair := range pairs {
		if err := n.checkBases(pair, inputs[pair], state, after); err != nil {
			return p, err
		}
	}
	if from := time.Unix(int64(wrongFrom), 0); wrongUntil > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the call withdraws the rounds from %s through %s for ever",
			global.RFC3339(from), global.RFC3339(until)))
	}
	pauses, readErr := state.deployed.Pauses(ctx)
	call, err := pairCall("resume", pairs, pairs, wrongFrom, wrongUntil, pauses)
	if err := cmp.Or(n.CheckName(state), contracts.PlainError(readErr, state.rpc), err); err != nil {
		return Pause{}, err
	}
	p.Call = call
	if err = state.simulate(ctx, call); errors.Is(err, contracts.Refusal("BadSettings")) {
		err = errors.New("--wrong-until is after the chain's latest block; pass the start of the last wrong round")
	}
	return p, err
}

// checkBases returns an error if a derived pair would show a price that came from a wrong one.
func (n Network) checkBases(pair price.Pair, input price.Input, before State, after map[price.Pair]contracts.Stored) error {
	for base, window := range input.Bases() {
		end := after[base].Cutoff.Add(window)
		isTainted := after[base].Cutoff.Unix() > 0 && end.Sub(after[pair].Cutoff) >= max(n.Round, time.Second)
		if after[base].Paused {
			return fmt.Errorf("%s is derived from %s, so resume that pair first", pair, base)
		} else if isTainted && before.Pairs[base].Feed != (signing.Address{}) {
			return fmt.Errorf("%s is derived from wrong prices of %s until %s; resume it separately after that, with --wrong-until %[3]s",
				pair, base, global.RFC3339(end))
		}
	}
	return nil
}
