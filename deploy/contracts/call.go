package contracts

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Call is a transaction of a contract's owner.
type Call struct {
	// Function is configure, schedule or revoke.
	Function string
	// Term has the arguments signers and quorum.
	Term roster.Term
	// From is the last argument of schedule.
	From time.Time
	// MaxAge is the last argument of configure and revoke.
	MaxAge time.Duration

	// After is the earliest time to send the call. Zero: no need to wait.
	After time.Time
	// Before is when the call must be in a block, so that no price is refused. Zero: at once, or no limit.
	Before time.Time
	// When has these times in words, such as "at once" or "before 2026-12-24T12:00:00Z".
	When string
	// Warning is a sentence that the owner must read before sending, without a full stop. It may be empty.
	Warning string
}

// String returns the call as Solidity writes it, such as "configure([0x..,0x..,0x..], 2, 660)".
func (c Call) String() string {
	signers := strings.ReplaceAll(fmt.Sprint(c.Term.Members), " ", ",")
	return fmt.Sprintf("%s(%s, %d, %d)", c.Function, signers, c.Term.Quorum, c.lastArgument())
}

// Calldata returns what the transaction has to carry. It fails for a term that CheckTerm refuses.
func (c Call) Calldata() ([]byte, error) {
	if err := CheckTerm(c.Term); err != nil {
		return nil, fmt.Errorf("encode %s: %w", c.Function, err)
	}
	compiled, err := readGossipPrice()
	if err != nil {
		return nil, err
	}
	signers := make([]common.Address, len(c.Term.Members))
	for i, member := range c.Term.Members {
		signers[i] = common.Address(member)
	}
	data, err := compiled.ABI.Pack(c.Function, signers, uint8(c.Term.Quorum), c.lastArgument())
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", c.Function, err)
	}
	return data, nil
}

func (c Call) lastArgument() any {
	if c.Function == "schedule" {
		return uint64(c.From.Unix())
	}
	return uint32(c.MaxAge / time.Second)
}

// CheckTerm returns why a contract refuses a term's members and quorum, and the way out, or nil.
func CheckTerm(term roster.Term) error {
	members := len(term.Members)
	least := max(1, (2*members+2)/3)
	switch {
	case slices.Contains(term.Members, signing.Address{}):
		return errors.New("the zero address is a member: take it out of the roster")
	case least > roster.MaxQuorum:
		return fmt.Errorf("%d members are too many for a contract: keep %d at most",
			members, roster.MaxQuorum*3/2)
	case members == 0 || term.Quorum > min(members, roster.MaxQuorum):
		return fmt.Errorf("a quorum of %d of %d is out of reach: lower it in the roster", term.Quorum, members)
	case term.Quorum < least:
		return fmt.Errorf("a quorum of %d of %d is below the two thirds that a contract needs: "+
			"raise it to %d in the roster", term.Quorum, members, least)
	}
	return nil
}
