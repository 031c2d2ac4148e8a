package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
)

// Call is an encoded call for the contract's owner to send, as printed by --json.
type Call struct {
	Function string            `json:"function"`
	Pair     price.Pair        `json:"pair,omitempty"`
	Signers  []signing.Address `json:"signers,omitempty"`
	Quorum   int               `json:"quorum,omitempty"`
	From     time.Time         `json:"from,omitzero"`
	MaxAge   int64             `json:"max_age_seconds,omitzero"`
	Text     string            `json:"call"`
	Data     hexutil.Bytes     `json:"data"`
	When     string            `json:"when"`
	After    time.Time         `json:"after,omitzero"`
	Before   time.Time         `json:"before,omitzero"`
	Warning  string            `json:"warning,omitempty"`
}

// encodeCalls encodes calls for printing. On success the result is never nil, so it marshals as [].
func encodeCalls(calls ...contracts.Call) ([]Call, error) {
	printed := []Call{}
	for _, call := range calls {
		data, err := call.Calldata()
		if err != nil {
			return nil, err
		}
		printed = append(printed, Call{
			Function: call.Function,
			Signers:  call.Term.Members,
			Quorum:   call.Term.Quorum,
			From:     call.From.UTC(),
			MaxAge:   int64(call.MaxAge / time.Second),
			Text:     call.String(),
			Data:     data,
			When:     call.When,
			After:    call.After.UTC(),
			Before:   call.Before.UTC(),
			Warning:  call.Warning,
		})
	}
	return printed, nil
}

// pairCall encodes a call that is due at once.
func pairCall(function string, pairs []price.Pair, arguments ...any) (call Call, err error) {
	text, _ := json.Marshal(arguments) // never fails for strings and numbers
	call = Call{Function: function, Text: fmt.Sprintf("%s(%s)", function, text[1:len(text)-1]), When: "at once"}
	if call.Text = strings.ReplaceAll(call.Text, ",", ", "); len(pairs) == 1 {
		call.Pair = pairs[0]
	}
	call.Data, err = contracts.Encode(function, arguments...)
	return call, err
}

// SendableData returns the calldata that a script can safely send right away. It stops at the first call that
// must wait or that needs human review, because later calls depend on that one.
func SendableData(calls []Call) (due []hexutil.Bytes) {
	for _, call := range calls {
		if !call.After.IsZero() || call.Warning != "" {
			break
		}
		due = append(due, call.Data)
	}
	return due
}

// Schedule returns a call for each upcoming roster change, for a contract that has the current members and no others.
func (n Network) Schedule(now time.Time) ([]Call, error) {
	periods := n.Roster.PeriodsFrom(now)
	if len(periods) == 1 {
		return nil, errors.New("the roster has no upcoming changes; 'contract check' compares the current members")
	}
	if rejected := rejectedChanges(periods[1:]); len(rejected) > 0 {
		return nil, rejected[0]
	}
	assumed := contracts.Settings{
		Terms:  []contracts.Term{{Term: periods[0].Term}},
		MaxAge: cmp.Or(n.MaxAge, LongestMaxAge),
	}
	return encodeCalls(assumed.Plan(n.Goal, now).Calls...)
}
