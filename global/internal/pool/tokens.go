package pool

import (
	"cmp"
	"math"
	"math/big"
	"regexp"
	"strings"
	"sync"

	"github.com/ethereum/go-ethereum/common"
)

// tokens is what a node reads from the chain only once.
type tokens struct {
	base, quote token
	isBaseFirst bool // the base is the pool's token0
	// capacity is the number of observations that the pool had room for, or 0 if it has no slot0 function. Anyone can
	// raise it, so it is good only for advice.
	capacity int64
}

type token struct {
	decimals int64
	symbol   string // empty if the token has none, or an unusual one
}

// view is a function without arguments.
type view struct {
	contract  common.Address
	signature string
}

// readTokens reads the pool's tokens, and checks that they are those of the feeds file.
func (p *Pool) readTokens(call Caller) (tokens, error) {
	err := p.fetchConstants(call,
		view{p.Address, "token0()"}, view{p.Address, "token1()"}, view{p.Address, "slot0()"},
		view{p.Base, "decimals()"}, view{p.Base, "symbol()"},
		view{p.Quote, "decimals()"}, view{p.Quote, "symbol()"})
	if err != nil {
		return tokens{}, err
	}
	t, err := p.decodeTokens()
	if err != nil {
		p.constants.Clear() // the pool may not be deployed yet
	}
	return t, err
}

// fetchConstants calls the views that haven't returned yet. It keeps each result even if another call fails, so that it
// gets through an RPC's rate limit in a few attempts.
func (p *Pool) fetchConstants(call Caller, views ...view) error {
	errs := make([]error, len(views))
	var calls sync.WaitGroup
	for i, v := range views {
		if _, isKnown := p.constants.Load(v); isKnown {
			continue
		}
		calls.Go(func() {
			var words []*big.Int
			if words, errs[i] = call.words(v.contract, v.signature); errs[i] == nil {
				p.constants.Store(v, words)
			}
		})
	}
	calls.Wait()
	return cmp.Or(errs...)
}

// constant returns the words that fetchConstants got from a view.
func (p *Pool) constant(contract common.Address, signature string) []*big.Int {
	value, _ := p.constants.Load(view{contract, signature})
	words, _ := value.([]*big.Int)
	return words
}

func (p *Pool) decodeTokens() (t tokens, _ error) {
	first, second := p.constant(p.Address, "token0()"), p.constant(p.Address, "token1()")
	if len(first) == 0 || len(second) == 0 {
		return t, notAPool()
	}
	token0, token1 := common.BigToAddress(first[0]), common.BigToAddress(second[0])
	t.isBaseFirst = token0 == p.Base && token1 == p.Quote
	if isQuoteFirst := token0 == p.Quote && token1 == p.Base; !t.isBaseFirst && !isQuoteFirst {
		return t, otherTokens(token0, token1)
	}
	var baseErr, quoteErr error
	t.base, baseErr = p.decodeToken(p.Base, p.Pair.Base())
	t.quote, quoteErr = p.decodeToken(p.Quote, p.Pair.Quote())
	if err := cmp.Or(baseErr, quoteErr); err != nil {
		return t, err
	}
	// A symbol is only a hint, so the addresses count as swapped only if they fit better the other way round.
	if t.countFits(p.Pair.Quote(), p.Pair.Base()) > t.countFits(p.Pair.Base(), p.Pair.Quote()) {
		return t, p.swappedTokens(t)
	}
	const capacityPosition = 4 // of observationCardinalityNext
	if slot := p.constant(p.Address, "slot0()"); len(slot) > capacityPosition {
		t.capacity = slot[capacityPosition].Int64()
	}
	return t, nil
}

// decodeToken returns the token at an address, which has the given name in the feeds file.
func (p *Pool) decodeToken(address common.Address, name string) (token, error) {
	decimals := p.constant(address, "decimals()")
	if len(decimals) == 0 || decimals[0].Cmp(big.NewInt(math.MaxUint8)) > 0 {
		return token{}, notAToken(name, "decimals()")
	}
	return token{decimals: decimals[0].Int64(), symbol: decodeSymbol(p.constant(address, "symbol()"))}, nil
}

// plainSymbol matches the symbols that are safe to print.
var plainSymbol = regexp.MustCompile(`^[\w.+-]{1,11}$`)

// decodeSymbol decodes a short string, or the bytes32 that some old tokens return. In both, the last word is the text.
func decodeSymbol(words []*big.Int) string {
	if len(words) == 0 {
		return ""
	}
	return plainSymbol.FindString(strings.TrimRight(string(words[len(words)-1].Bytes()), "\x00"))
}

// fits reports whether a name from the feeds file is part of the token's symbol, as ETH is of WETH.
func (t token) fits(name string) bool { return strings.Contains(strings.ToUpper(t.symbol), name) }

// countFits returns how many of the two tokens fit the given names.
func (t tokens) countFits(base, quote string) (n int) {
	if t.base.fits(base) {
		n++
	}
	if t.quote.fits(quote) {
		n++
	}
	return n
}
