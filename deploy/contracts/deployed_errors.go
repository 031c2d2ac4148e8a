package contracts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"
)

const (
	// maxErrorText bounds the text of a plain error, in characters.
	maxErrorText = 500
	// minSecret is the length from which a word of a URL may be an API key.
	minSecret = 8
	// codeReverted is the JSON-RPC error code that the execution API gives a revert.
	codeReverted = 3
)

// Refusal is the error for a call that the contract reverts. It is the name of the contract's error, such as
// TooOld, or else the words of the chain's node.
type Refusal string

// Error implements error.
func (r Refusal) Error() string { return "the contract refuses it: " + string(r) }

// PlainError returns an error of a chain's node in one short line, for people. It leaves out pages of HTML,
// and the longer words of rpcURL, of which one may be an API key. The result wraps err, and also a Refusal if
// the contract reverted, however the node words that. It is nil if err is.
func PlainError(err error, rpcURL string) error {
	if err == nil {
		return nil
	}
	plain := &plainError{causes: []error{err}}
	text := err.Error()
	if cause, words := explain(err); cause != nil {
		text = strings.Replace(text, cause.Error(), words.Error(), 1)
		plain.causes = append(plain.causes, words)
	}
	text = strings.Join(strings.Fields(hideSecrets(text, rpcURL)), " ")
	plain.text = fmt.Sprintf("%.*s", maxErrorText, text)
	return plain
}

type plainError struct {
	text   string
	causes []error
}

func (e *plainError) Error() string   { return e.text }
func (e *plainError) Unwrap() []error { return e.causes }

// explain returns the cause of err that is hard to read, and what to say instead; or nil twice.
func explain(err error) (cause, words error) {
	if _, done := errors.AsType[*plainError](err); done {
		return nil, nil
	}
	if status, ok := errors.AsType[rpc.HTTPError](err); ok {
		if strings.HasPrefix(strings.TrimSpace(string(status.Body)), "<") {
			return status, fmt.Errorf("the RPC answers %s, with HTML instead of JSON", status.Status)
		}
		return status, fmt.Errorf("the RPC answers %w", status)
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		if strings.Contains(syntax.Error(), "'<'") {
			return syntax, errors.New("the RPC answers with HTML instead of JSON: is its URL right?")
		}
		return syntax, errors.New("the RPC does not answer with JSON: is its URL right?")
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		return request, explainSilence(request.Err)
	}
	if errors.Is(err, io.EOF) {
		return io.EOF, errors.New("the RPC's answer is empty")
	}
	if answer, ok := errors.AsType[rpc.Error](err); ok {
		return answer, explainAnswer(answer)
	}
	return nil, nil
}

func explainSilence(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("the RPC does not answer in time")
	}
	return fmt.Errorf("the RPC does not answer: %w", err)
}

func explainAnswer(answer error) error {
	compiled, err := Read("GossipPrice")
	if err != nil {
		return err
	}
	if refusal, refused := findRefusal(answer, &compiled.ABI); refused {
		return refusal
	}
	return errors.New(wordsOf(answer))
}

// findRefusal reports whether an error is a revert. Geth and Besu give the revert's bytes as the error's
// data. Nethermind has put them there behind "Reverted ", and into the message. Others nest them in objects.
func findRefusal(err error, contract *abi.ABI) (Refusal, bool) {
	answer, ok := errors.AsType[rpc.Error](err)
	if !ok {
		return "", false
	}
	words := wordsOf(answer)
	lower := strings.ToLower(words)
	for name, known := range contract.Errors {
		if strings.Contains(lower, hexutil.Encode(known.ID[:4])) {
			return Refusal(name), true
		}
	}
	return Refusal(words), answer.ErrorCode() == codeReverted || strings.Contains(lower, "revert")
}

// wordsOf returns the text of an error with its data, where Nethermind has the details.
func wordsOf(err error) string {
	if detailed, ok := errors.AsType[rpc.DataError](err); ok && detailed.ErrorData() != nil {
		return fmt.Sprintf("%v (%v)", err, detailed.ErrorData())
	}
	return err.Error()
}

// hideSecrets hides each long word of a URL: servers repeat parts of it in their errors.
func hideSecrets(text, rpcURL string) string {
	if decoded, err := url.PathUnescape(rpcURL); err == nil {
		rpcURL += "/" + decoded
	}
	isSeparator := func(c rune) bool { return strings.ContainsRune("/?&=:@", c) }
	for word := range strings.FieldsFuncSeq(rpcURL, isSeparator) {
		if len(word) >= minSecret {
			text = strings.ReplaceAll(text, word, "(hidden)")
		}
	}
	return text
}
