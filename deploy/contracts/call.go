package contracts

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Call is a call with which the contract's owner changes the signers.
type Call struct {
	// Function is configure, schedule or revoke.
	Function string
	// Term supplies the signers and quorum arguments.
	Term roster.Term
	// From is the last argument of schedule.
	From time.Time
	// MaxAge is the last argument of configure and revoke.
	MaxAge time.Duration

	// After is the earliest time to send the call. Zero means that there is no need to wait.
	After time.Time
	// Before is the time by which the call must be mined to avoid rejected prices. Zero means that the call
	// is already due or has no deadline.
	Before time.Time
	// When describes After and Before for people, such as "at once" or "before 2026-12-24T12:00:00Z".
	When string
	// Warning, if not empty, must be shown to the owner before the call is sent. It has no final period.
	Warning string
}

// String formats the call in Solidity syntax, such as "configure([0x..,0x..,0x..], 2, 660)".
func (c Call) String() string {
	signers := strings.ReplaceAll(fmt.Sprint(c.Term.Members), " ", ",")
	return fmt.Sprintf("%s(%s, %d, %d)", c.Function, signers, c.Term.Quorum, c.lastArgument())
}

// Calldata returns the ABI-encoded call. It fails if CheckTerm rejects the term.
func (c Call) Calldata() ([]byte, error) {
	if err := CheckTerm(c.Term); err != nil {
		return nil, fmt.Errorf("encode %s: %w", c.Function, err)
	}
	return Encode(c.Function, c.Term.Members, uint8(c.Term.Quorum), c.lastArgument())
}

func (c Call) lastArgument() any {
	if c.Function == "schedule" {
		return uint64(c.From.Unix())
	}
	return uint32(c.MaxAge / time.Second)
}

// CheckTerm returns an error if the contract would reject the term's members or quorum. The error includes
// the remedy.
func CheckTerm(term roster.Term) error {
	members := len(term.Members)
	least := max(1, (2*members+2)/3)
	switch {
	case slices.Contains(term.Members, signing.Address{}):
		return errors.New("the zero address cannot be a member; remove it from the roster")
	case least > roster.MaxQuorum:
		return fmt.Errorf("the roster has %d members, but the contract supports at most %d",
			members, roster.MaxQuorum*3/2)
	case members == 0 || term.Quorum > min(members, roster.MaxQuorum):
		return fmt.Errorf("a quorum of %d of %d is too high; lower it in the roster", term.Quorum, members)
	case term.Quorum < least:
		return fmt.Errorf("a quorum of %d of %d is below the contract's minimum of two thirds; "+
			"raise it to %d in the roster", term.Quorum, members, least)
	}
	return nil
}
