package evmrpc

import (
	"errors"
	"net/http"
	"regexp"

	"github.com/ethereum/go-ethereum/rpc"
)

// Kind classifies an RPC server's error. It depends mostly on the message, because servers don't agree on error codes
// or HTTP statuses.
type Kind int

// The kinds of error. Only Reverted and Halted come from the contract. After any other kind, the same call may succeed
// on another server.
const (
	Unknown      Kind = iota // including nil, and a failure to reach the server
	Reverted                 // the contract reverted
	Halted                   // the EVM stopped at an invalid instruction, which is how old contracts revert
	TooLarge                 // the call needs more gas or bytes than the server allows
	MissingBlock             // the server doesn't have the block yet
	RateLimited              // the server is throttling requests
	TimedOut                 // the server or its upstream timed out
)

// mustRecur reports whether the same call to the same server would fail again.
func (k Kind) mustRecur() bool { return k == Reverted || k == Halted || k == TooLarge }

// isTransient reports whether an error is known to be temporary.
func (k Kind) isTransient() bool { return k == MissingBlock || k == RateLimited }

const (
	// codeReverted is the code for a revert in the Ethereum execution API. Some providers use it for other errors too.
	codeReverted = 3
	// codeLimitExceeded is the code for a rate limit in EIP-1474.
	codeLimitExceeded = -32005
)

var (
	revertText = anyCase(`revert`)
	// revertData matches an encoded Solidity error: a selector, followed by whole words.
	revertData = anyCase(`\b0x[[:xdigit:]]{8}([[:xdigit:]]{64})*\b`)
	// haltText matches the messages of Geth, Erigon, Nethermind, Besu, Reth and anvil. It leaves out running out of
	// gas, because the server chooses a call's gas.
	haltText = anyCase(`(invalid|bad) ?(jump|(fe)?opcode|instruction)|opcode ?not ?found|` +
		`stack ?(underflow|limit reached)`)
	// tooLargeText is narrow, because a false match stops the retries of a call that might still succeed.
	// It requires the server to say what is too large, because a full queue or pool is only a passing overload.
	tooLargeText = anyCase(`out ?of ?gas|gas (limit|cap|required)|oversized|` +
		`\b(request|response|result|batch|body|payload|message|data|calldata|entity|content length)( is| was)? (size|too large|too big)`)
	missingBlockText = anyCase(`(header|block)( \S+)? not found|(block|\d) could not be found|unknown block|` +
		`beyond head|block ?(is )?out ?of ?range|have the requested block|unfinalized data`)
	rateLimitText = anyCase(`rate.?limit|too many requests|request limit|too frequent`)
	timeoutText   = anyCase(`timed? ?out|deadline exceeded`)
)

func anyCase(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?i)` + pattern) }

// KindOf classifies the server's response in err. If the response matches both a contract failure and a server failure,
// it counts as a server failure, unless it reports a revert with revert data.
func KindOf(err error) Kind {
	failed, _ := errors.AsType[rpc.HTTPError](err)
	response := ErrorOf(err)
	if response == nil {
		if isHTML(failed.Body) { // an HTML page could match any pattern by accident
			failed.Body = nil
		}
		return kindOfServerError(failed.StatusCode, 0, failed.Error())
	}
	text := response.Error()
	saysReverted, hasData := revertText.MatchString(text), revertData.MatchString(text)
	switch own := kindOfServerError(response.Status, response.Code, text); {
	case saysReverted && hasData:
		return Reverted
	case own != Unknown:
		return own
	case saysReverted, response.Code == codeReverted && hasData:
		return Reverted
	case haltText.MatchString(text):
		return Halted
	}
	return Unknown
}

func kindOfServerError(status, code int, text string) Kind {
	switch {
	case status == http.StatusTooManyRequests, code == http.StatusTooManyRequests:
		return RateLimited
	case status == http.StatusRequestEntityTooLarge, tooLargeText.MatchString(text):
		return TooLarge
	case code == codeLimitExceeded, rateLimitText.MatchString(text):
		return RateLimited
	case missingBlockText.MatchString(text):
		return MissingBlock
	case status == http.StatusRequestTimeout, timeoutText.MatchString(text):
		return TimedOut
	}
	return Unknown
}
