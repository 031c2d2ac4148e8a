package contracts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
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
	compiled, err := readGossipPrice()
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

const (
	// A contract of the first release takes a call for each pair. So many calls run at once that all are
	// done in the time of ten, within these bounds: providers limit the calls of a second.
	callsInRow     = 10
	minCallsAtOnce = 4
	maxCallsAtOnce = 100

	// minSplit is the fewest pairs that are asked for in halves. Each gas cap has room for fewer.
	minSplit = 16
)

// Stored is the newest price that a contract has of a pair. Without a price both fields are zero.
type Stored struct {
	Price *big.Int // times 10^18; nil without a price
	Round time.Time
}

// Newest returns what the contract has stored at a block, in the order of pairs; nil stands for the last
// block. That includes prices of this very block, which readers see from the next one on.
//
// It takes one call, unless the chain's node finds that too large or the contract is of the first release.
func (d *Deployed) Newest(ctx context.Context, block *big.Int, pairs []price.Pair) ([]Stored, error) {
	ask := d.askTogether
	if d.FirstRelease {
		ask = d.askOneByOne
	}
	stored := make([]Stored, len(pairs))
	if err := ask(ctx, block, pairs, stored); err != nil {
		return nil, err
	}
	return stored, nil
}

func (d *Deployed) askTogether(ctx context.Context, block *big.Int, pairs []price.Pair, into []Stored) error {
	var entries []struct {
		Price      *big.Int
		Round      uint64
		ObservedAt uint64
	}
	err := d.call(ctx, block, &entries, "newest", pairs)
	if err != nil && len(pairs) >= minSplit && isTooLarge(err) {
		half := len(pairs) / 2
		var halves errgroup.Group
		halves.Go(func() error { return d.askTogether(ctx, block, pairs[:half], into[:half]) })
		halves.Go(func() error { return d.askTogether(ctx, block, pairs[half:], into[half:]) })
		return halves.Wait()
	}
	if err != nil {
		return err
	}
	if len(entries) != len(pairs) {
		return fmt.Errorf("ask the contract for newest: %d answers for %d pairs", len(entries), len(pairs))
	}
	for i, entry := range entries {
		into[i] = newStored(entry.Price, entry.Round)
	}
	return nil
}

var tooLarge = regexp.MustCompile(`(?i)out ?of ?gas|gas (limit|cap|required)|too (large|big)|size`)

// isTooLarge reports whether a call met a limit of gas or of bytes.
func isTooLarge(err error) bool {
	return tooLarge.MatchString(wordsOf(err))
}

func (d *Deployed) askOneByOne(ctx context.Context, block *big.Int, pairs []price.Pair, into []Stored) error {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(min(max(len(pairs)/callsInRow, minCallsAtOnce), maxCallsAtOnce))
	for i, pair := range pairs {
		calls.Go(func() (err error) {
			into[i], err = d.askLatest(ctx, block, pair)
			return err
		})
	}
	return calls.Wait()
}

func (d *Deployed) askLatest(ctx context.Context, block *big.Int, pair price.Pair) (Stored, error) {
	if err := ctx.Err(); err != nil {
		return Stored{}, fmt.Errorf("ask the contract for latest: %w", err)
	}
	var latest struct{ Price, Round, ObservedAt *big.Int }
	err := d.call(ctx, block, &latest, "latest", string(pair))
	// Some nodes drop the name of the error, but latest reverts only before the first price.
	if _, refused := errors.AsType[Refusal](err); refused {
		return Stored{}, nil
	}
	if err != nil {
		return Stored{}, err
	}
	return newStored(latest.Price, latest.Round.Uint64()), nil
}

func newStored(value *big.Int, round uint64) Stored {
	if round == 0 {
		return Stored{}
	}
	return Stored{Price: value, Round: time.Unix(int64(round), 0).UTC()}
}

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
	compiled, _ := readGossipPrice() // without it a revert only lacks its name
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
