package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	ctx context.Context, pairs []price.Pair, averages map[price.Pair]price.Average, state State, wrongFrom, wrongUntil uint32,
) (Pause, error) {
	cutoff := func(pair price.Pair) time.Time { // after the call
		if named := time.Unix(int64(wrongUntil), 0); slices.Contains(pairs, pair) && named.After(state.Pairs[pair].Cutoff) {
			return named
		}
		return state.Pairs[pair].Cutoff
	}
	p := Pause{Senders: []signing.Address{state.Owner}, Warnings: []string{}}
	for _, pair := range pairs {
		visible := state.Describe(pair, time.Now())
		if !visible.Paused {
			return Pause{}, fmt.Errorf("%s is not paused", pair)
		}
		last := cutoff(averages[pair].Of)
		if end := last.Add(averages[pair].Window); last.Unix() > 0 && last.Before(time.Now()) && cutoff(pair).Before(end) {
			return Pause{}, fmt.Errorf("%s averages wrong prices of %s until %s; after that, resume it with --wrong-until %[3]s",
				pair, averages[pair].Of, global.RFC3339(end))
		}
		if visible.Round.Unix() <= int64(wrongUntil) {
			visible = Pair{Pair: pair, Feed: visible.Feed, Paused: true}
		}
		p.add(visible)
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
