package contracts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// ErrNoContract is wrapped by the error for an address without code.
var ErrNoContract = errors.New("no contract")

// Term says whose signatures a contract counts for the rounds that begin at From or later.
type Term struct {
	From time.Time // zero for the first term
	roster.Term
}

// Settings are what the owner of a contract has set.
type Settings struct {
	Terms  []Term        // the earliest first; a contract of the first release has one
	MaxAge time.Duration // how long ago a price may have been observed when it comes
}

// At returns whose signatures count for the round that begins at a time. Without terms nobody's do.
func (s Settings) At(round time.Time) roster.Term {
	var found roster.Term
	for _, term := range s.Terms {
		if !term.From.After(round) {
			found = term.Term
		}
	}
	return found
}

// Deployed asks a contract GossipPrice on a chain. It is safe for concurrent use. The errors of its methods
// may repeat the chain's URL: pass them through PlainError before people see them.
type Deployed struct {
	// Network is the name of the network whose prices the contract takes.
	Network string
	// FirstRelease is true for the contract of the first release, which lacks schedule, revoke and terms.
	FirstRelease bool

	chain   bind.ContractCaller
	address common.Address
	abi     abi.ABI
}

// Open asks the contract at an address for what never changes. The error wraps ErrNoContract if the address
// has no code. Nothing needs to be closed.
func Open(ctx context.Context, chain bind.ContractCaller, address common.Address) (*Deployed, error) {
	compiled, err := Read("GossipPrice")
	if err != nil {
		return nil, err
	}
	code, err := chain.CodeAt(ctx, address, nil)
	if err != nil {
		return nil, fmt.Errorf("ask for the contract's code: %w", err)
	}
	if len(code) == 0 {
		return nil, fmt.Errorf("%w at %s", ErrNoContract, address)
	}
	d := &Deployed{chain: chain, address: address, abi: compiled.ABI}
	// The code has the selector of each function. A trial call could fail for a passing reason.
	d.FirstRelease = !bytes.Contains(code, d.abi.Methods["terms"].ID)
	if err := d.call(ctx, nil, &d.Network, "network"); err != nil {
		return nil, err
	}
	return d, nil
}

// Owner returns who may change the settings, at the last block.
func (d *Deployed) Owner(ctx context.Context) (common.Address, error) {
	var owner common.Address
	err := d.call(ctx, nil, &owner, "owner")
	return owner, err
}

// Settings returns the settings at a block; nil stands for the last one.
func (d *Deployed) Settings(ctx context.Context, block *big.Int) (Settings, error) {
	var present struct {
		Signers []signing.Address
		Quorum  uint8
		MaxAge  uint32
	}
	if err := d.call(ctx, block, &present, "settings"); err != nil {
		return Settings{}, err
	}
	settings := Settings{MaxAge: time.Duration(present.MaxAge) * time.Second}
	if d.FirstRelease {
		settings.Terms = []Term{newTerm(0, present.Signers, present.Quorum)}
		return settings, nil
	}
	var terms []struct {
		From    uint64
		Quorum  uint8
		Signers []signing.Address
	}
	if err := d.call(ctx, block, &terms, "terms"); err != nil {
		return Settings{}, err
	}
	for _, term := range terms {
		settings.Terms = append(settings.Terms, newTerm(term.From, term.Signers, term.Quorum))
	}
	return settings, nil
}

// newTerm takes the values of a contract, which keeps its signers ascending.
func newTerm(from uint64, signers []signing.Address, quorum uint8) Term {
	term := Term{Term: roster.Term{Members: signers, Quorum: int(quorum)}}
	if from > 0 {
		term.From = time.Unix(int64(from), 0).UTC()
	}
	return term
}

// call calls a function that changes nothing. result points to a value, or to a struct for several.
func (d *Deployed) call(ctx context.Context, block *big.Int, result any, function string, args ...any) error {
	input, err := d.abi.Pack(function, args...)
	if err != nil {
		return fmt.Errorf("encode a call of %s: %w", function, err)
	}
	output, err := d.chain.CallContract(ctx, ethereum.CallMsg{To: &d.address, Data: input}, block)
	if refusal, refused := findRefusal(err, &d.abi); refused {
		err = refusal
	}
	if err != nil {
		return fmt.Errorf("ask the contract for %s: %w", function, err)
	}
	if len(output) == 0 {
		return fmt.Errorf("ask for %s: %w answers at %s", function, ErrNoContract, d.address)
	}
	if err := d.abi.UnpackIntoInterface(result, function, output); err != nil {
		return fmt.Errorf("ask for %s: the answer of %s is not that of a GossipPrice", function, d.address)
	}
	return nil
}
