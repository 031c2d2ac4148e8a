package contracts

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"
)

const (
	// maxErrorText is the maximum length of a PlainError message, in characters.
	maxErrorText = 500
	// minSecret is the length at which a URL component is treated as a possible API key.
	minSecret = 8
	// codeReverted is the JSON-RPC error code for a revert in the Ethereum execution API.
	codeReverted = 3
)

// Refusal is the error for a call that reverted. Its value is the name of the contract's custom error, such
// as TooOld, or the RPC server's message if the error is not recognized.
type Refusal string //nolint:errname // it reads as a value: errors.Is(err, Refusal("TooOld"))

// Error implements error.
func (r Refusal) Error() string { return "rejected by the contract: " + string(r) }

// PlainError turns an RPC error into one short line that is safe to display. It omits HTML error pages and
// redacts the longer components of rpcURL, which may include an API key. The result wraps err. If the call
// reverted, it also wraps a Refusal, regardless of how the RPC server reports reverts. PlainError returns nil
// if err is nil.
func PlainError(err error, rpcURL string) error {
	if err == nil {
		return nil
	}
	plain := &plainError{text: err.Error(), causes: []error{err}}
	if better, found := reword(err); found {
		plain.text = strings.Replace(plain.text, better.cause.Error(), better.replacement.Error(), 1)
		plain.causes = append(plain.causes, better.replacement)
	}
	oneLine := strings.Join(strings.Fields(hideSecrets(plain.text, rpcURL)), " ")
	plain.text = fmt.Sprintf("%.*s", maxErrorText, oneLine)
	return plain
}

type plainError struct {
	text   string
	causes []error
}

func (e *plainError) Error() string   { return e.text }
func (e *plainError) Unwrap() []error { return e.causes }

// rewording pairs a cryptic error with its readable replacement.
type rewording struct{ cause, replacement error }

func reword(err error) (rewording, bool) {
	_, isPlain := errors.AsType[*plainError](err)
	_, isRefusal := errors.AsType[Refusal](err)
	if isPlain || isRefusal {
		return rewording{}, false
	}
	if better, found := rewordTransport(err); found {
		return better, true
	}
	better := rewording{err, err}
	if rpcErr, ok := errors.AsType[rpc.Error](err); ok {
		better = rewording{rpcErr, errors.New(errorText(rpcErr))}
	}
	if status, ok := errors.AsType[rpc.HTTPError](err); ok {
		better = rewording{status, fmt.Errorf("the RPC returned %w", status)}
	}
	if refusal, reverted := findRevert(better.cause); reverted {
		better.replacement = refusal
	}
	return better, true
}

// rewordTransport handles errors that occur below the JSON-RPC layer.
func rewordTransport(err error) (rewording, bool) {
	if status, ok := errors.AsType[rpc.HTTPError](err); ok && isHTML(status.Body) {
		return rewording{status, fmt.Errorf("the RPC returned %s with HTML instead of JSON", status.Status)}, true
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		if strings.Contains(syntax.Error(), "'<'") {
			return rewording{syntax, errors.New("the RPC returned HTML instead of JSON; check the RPC URL")}, true
		}
		return rewording{syntax, errors.New("the RPC returned invalid JSON; check the RPC URL")}, true
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		if request.Timeout() {
			return rewording{request, errors.New("the RPC request timed out")}, true
		}
		return rewording{request, fmt.Errorf("the RPC request failed: %w", request.Err)}, true
	}
	return rewording{io.EOF, errors.New("the RPC returned an empty response")}, errors.Is(err, io.EOF)
}

func isHTML(body []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(body), []byte("<")) }

// findRevert reports whether err is a revert, and identifies it. Geth and Besu return the revert data in the
// error's data field. Nethermind prefixes it with "Reverted " or puts it in the message. Other clients nest
// it in an object.
func findRevert(err error) (Refusal, bool) {
	// Skip transport errors: a URL or an HTML page could contain the word "revert" too.
	if _, isTransport := rewordTransport(err); err == nil || isTransport {
		return "", false
	}
	text := errorText(err)
	lower := strings.ToLower(text)
	for name, known := range gossipPriceABI().Errors {
		if strings.Contains(lower, hexutil.Encode(known.ID[:4])) {
			return Refusal(name), true
		}
	}
	rpcErr, isRPCErr := errors.AsType[rpc.Error](err)
	return Refusal(text), strings.Contains(lower, "revert") || isRPCErr && rpcErr.ErrorCode() == codeReverted
}

// errorText returns an error's message followed by its JSON-RPC data, where Nethermind puts the details.
func errorText(err error) string {
	if detailed, ok := errors.AsType[rpc.DataError](err); ok && detailed.ErrorData() != nil {
		return fmt.Sprintf("%v (%v)", err, detailed.ErrorData())
	}
	return err.Error()
}

// hideSecrets redacts each long component of rpcURL from text, because servers echo parts of the URL in their
// errors.
func hideSecrets(text, rpcURL string) string {
	if decoded, err := url.PathUnescape(rpcURL); err == nil {
		rpcURL += "/" + decoded
	}
	// A comma may be part of a secret, or end one URL of a list.
	for _, separators := range []string{"/?&=:@", "/?&=:@, \t\r\n"} {
		isSeparator := func(c rune) bool { return strings.ContainsRune(separators, c) }
		for word := range strings.FieldsFuncSeq(rpcURL, isSeparator) {
			if len(word) >= minSecret {
				text = strings.ReplaceAll(text, word, "(hidden)")
			}
		}
	}
	return text
}
