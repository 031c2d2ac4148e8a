package contracts

import (
	"bytes"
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
type Refusal string //nolint:errname // it reads as a value: errors.Is(err, Refusal("TooOld"))

// Error implements error.
func (r Refusal) Error() string { return "the contract refuses it: " + string(r) }

// PlainError returns an error of a chain's node in one short line, for people. It leaves out pages of HTML,
// and the longer words of rpcURL, of which one may be an API key. The result wraps err, and also a Refusal if
// the contract reverted, however the node words that. It is nil if err is.
func PlainError(err error, rpcURL string) error {
	if err == nil {
		return nil
	}
	plain := &plainError{text: err.Error(), causes: []error{err}}
	if better, found := reword(err); found {
		plain.text = strings.Replace(plain.text, better.cause.Error(), better.words.Error(), 1)
		plain.causes = append(plain.causes, better.words)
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

// rewording is a cause of an error that is hard to read, and what to say instead.
type rewording struct{ cause, words error }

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
	if answer, ok := errors.AsType[rpc.Error](err); ok {
		better = rewording{answer, errors.New(wordsOf(answer))}
	}
	if status, ok := errors.AsType[rpc.HTTPError](err); ok {
		better = rewording{status, fmt.Errorf("the RPC answers %w", status)}
	}
	compiled, _ := Read("GossipPrice") // without it a revert only lacks its name
	if refusal, refused := findRefusal(better.cause, &compiled.ABI); refused {
		better.words = refusal
	}
	return better, true
}

// rewordTransport is for errors that are no answer of a chain's node.
func rewordTransport(err error) (rewording, bool) {
	if status, ok := errors.AsType[rpc.HTTPError](err); ok && isHTML(status.Body) {
		return rewording{status, fmt.Errorf("the RPC answers %s, with HTML instead of JSON", status.Status)}, true
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		if strings.Contains(syntax.Error(), "'<'") {
			return rewording{syntax, errors.New("the RPC answers with HTML instead of JSON: is its URL right?")}, true
		}
		return rewording{syntax, errors.New("the RPC does not answer with JSON: is its URL right?")}, true
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		if request.Timeout() {
			return rewording{request, errors.New("the RPC does not answer in time")}, true
		}
		return rewording{request, fmt.Errorf("the RPC does not answer: %w", request.Err)}, true
	}
	return rewording{io.EOF, errors.New("the RPC's answer is empty")}, errors.Is(err, io.EOF)
}

func isHTML(body []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(body), []byte("<")) }

// findRefusal reports whether an error is a revert. Geth and Besu give the revert's bytes as the error's
// data. Nethermind has put them there behind "Reverted ", and into the message. Others nest them in objects.
func findRefusal(err error, contract *abi.ABI) (Refusal, bool) {
	// A URL or a page may have the word "revert" too.
	if _, isTransport := rewordTransport(err); err == nil || isTransport {
		return "", false
	}
	words := wordsOf(err)
	lower := strings.ToLower(words)
	for name, known := range contract.Errors {
		if strings.Contains(lower, hexutil.Encode(known.ID[:4])) {
			return Refusal(name), true
		}
	}
	answer, isAnswer := errors.AsType[rpc.Error](err)
	return Refusal(words), strings.Contains(lower, "revert") || isAnswer && answer.ErrorCode() == codeReverted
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
