package admin

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Pause is the result of contract pause and contract resume, as printed by --json.
type Pause struct {
	Call
	Senders  []signing.Address `json:"senders"`        // who may send the call; empty if the contract wasn't read
	Price    price.Price       `json:"price,omitzero"` // the newest that the contract stores, even while paused
	Round    time.Time         `json:"round_time,omitzero"`
	Warnings []string          `json:"warnings"`
}

// UncheckedPause returns the call of the function "pause" or "resume" for a contract that couldn't be read, because a
// pause is urgent.
func UncheckedPause(function string, pair price.Pair, readErr error) (Pause, error) {
	call, err := pairCall(function, pair)
	warning := fmt.Sprintf("the contract was not checked (%v), so confirm the result with 'contract check'", readErr)
	return Pause{Call: call, Senders: []signing.Address{}, Warnings: []string{warning}}, err
}

// Pause returns the call of the function "pause" or "resume", or an error if that would revert.
func (n Network) Pause(function string, pair price.Pair, state State) (Pause, error) {
	call, err := pairCall(function, pair)
	p := Pause{Call: call, Warnings: []string{}}
	if err := cmp.Or(err, n.CheckName(state)); err != nil {
		return p, err
	}
	stored := state.Pairs[pair]
	switch {
	case !state.CanPause:
		return p, errors.New("the contract is from an earlier release, and can't pause a pair; " +
			"to clear a wrong price, see 'contract revoke --help'")
	case function == "resume" && !stored.Paused:
		return p, fmt.Errorf("%s is not paused", pair)
	case function == "pause" && stored.Paused:
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s is already paused", pair))
	}
	if function == "pause" && state.Guardian != (signing.Address{}) {
		p.Senders = append(p.Senders, state.Guardian)
	}
	p.Senders = append(p.Senders, state.Owner)
	if stored.Price != nil {
		p.Round = stored.Round
		p.Price, err = price.Parse(new(big.Rat).SetFrac(stored.Price, big.NewInt(params.Ether)).FloatString(MaxDecimals))
	}
	return p, err
}
