package client

import (
	"errors"
	"fmt"

	"github.com/gossip-price/gossip-price/node/internal/nodehttp"
)

// The kinds of error, for errors.Is. They correspond to the codes of the TypeScript and Python clients.
var (
	ErrUsage      = errors.New("usage")      // an argument or a field of Config is missing or invalid
	ErrRoster     = errors.New("roster")     // the roster can't be parsed
	ErrConnection = errors.New("connection") // the node is unreachable or too slow
	ErrHTTP       = errors.New("http")       // the node responded with an error status; see HTTPStatus
	ErrMalformed  = errors.New("malformed")  // the response or row is invalid, or was modified
	ErrSignature  = errors.New("signature")  // a signature is invalid
	ErrQuorum     = errors.New("quorum")     // too few members signed, or the roster is outdated
	ErrMismatch   = errors.New("mismatch")   // the row is for another network, pair or time
	ErrStale      = errors.New("stale")      // there is no price within Config.MaxAge
	ErrFuture     = errors.New("future")     // the price is dated ahead of this machine's clock
)

// ErrHalted matches in addition to [ErrStale] or [ErrHTTP] if the node reports that the pair is halted, for example
// because its market is closed. That is only the node's claim, because halts aren't signed. If dozens of
// pairs of a stream expire together, some are reported before the node has been asked, and so without ErrHalted.
var ErrHalted = errors.New("halted")

// HTTPStatus returns the status code of an error that matches [ErrHTTP], and 0 for any other error.
func HTTPStatus(err error) int {
	if e, ok := errors.AsType[*clientError](err); ok {
		return e.status
	}
	return 0
}

// clientError is the type of every error that this package creates.
type clientError struct {
	kind   error // one of ErrUsage to ErrFuture
	status int
	halted bool
	detail error // the message and its cause, which must not be a clientError, or two kinds would match
}

func (e *clientError) Error() string { return e.detail.Error() }

func (e *clientError) Unwrap() error { return e.detail }

func (e *clientError) Is(target error) bool {
	return target == e.kind || e.halted && target == ErrHalted
}

func errorf(kind error, format string, args ...any) *clientError {
	return &clientError{kind: kind, detail: fmt.Errorf(format, args...)}
}

// malformed describes a response or a row that no node would send.
func malformed(problem error) error {
	return errorf(ErrMalformed, "%.300w: use an unmodified row from a node's API, or try another node", problem)
}

// isOutage reports whether the request that failed with err could succeed later.
func isOutage(err error) bool {
	return errors.Is(err, ErrConnection) || nodehttp.IsTemporary(HTTPStatus(err))
}
