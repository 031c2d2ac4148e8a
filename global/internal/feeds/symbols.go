package feeds

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
)

var (
	// exchangeSymbol needs no escaping in an exchange's URL.
	exchangeSymbol = regexp.MustCompile(`^\w[\w.:-]{0,63}$`)
	// customSymbol needs no escaping in a JSON or JSONPath string, and can't add a value to JSON outside of a string.
	customSymbol = regexp.MustCompile(`^[^/"'\\,{}[\]\pC]{1,128}$`)
	// wordCharacter is missing from "." and "..", which would change the path of a URL.
	wordCharacter = regexp.MustCompile(`[\w\pL]`)
)

// parseSymbols sets the symbols that override those of a pair's sources.
func (p *parser) parseSymbols(v value, pair price.Pair, refs []Ref) {
	for _, m := range p.members(v, maxItems) {
		i := slices.IndexFunc(refs, func(r Ref) bool { return strings.EqualFold(r.Name, m.name) })
		if i < 0 {
			p.failf(m, "not one of this pair's sources: want the name of one, without a currency")
			continue
		}
		if s := p.file.Source(refs[i].Name); s != nil && (s.kind != apiSource || s.ignoresBase && s.ignoresQuote) {
			p.failf(m, "it has no effect, because this source has no placeholder such as {BASE}: add one, or remove this key")
		}
		check := checkCustomSymbol
		if p.isExchange(refs[i].Name) {
			check = checkExchangeSymbol
		}
		scalar(p, m, func(text string) (string, error) {
			for _, symbol := range strings.SplitN(text, "/", 2) {
				if err := check(symbol); err != nil {
					return "", err
				}
			}
			refs[i].Base, refs[i].Quote, _ = strings.Cut(text, "/")
			if market := refs[i].Market(pair); p.isReversed(refs[i], market) {
				return "", fmt.Errorf("%s is the reciprocal of %s: replace %s with a custom source that has 'invert: true', "+
					"or price %s-%s instead, which also works as a leg", text, market, refs[i].Name, market.Quote(), market.Base())
			}
			return text, nil
		})
	}
}

func checkExchangeSymbol(symbol string) error {
	if !exchangeSymbol.MatchString(symbol) {
		return errors.New("want the source's symbol for the base, such as MANTLE, or BASE/QUOTE")
	}
	return nil
}

func checkCustomSymbol(symbol string) error {
	if !customSymbol.MatchString(symbol) || !wordCharacter.MatchString(symbol) || symbol != strings.TrimSpace(symbol) {
		return errors.New("want the source's symbol for the base, such as ^GSPC, or BASE/QUOTE, " +
			"each of up to 128 characters without quotes, backslashes, commas, brackets or braces")
	}
	return nil
}

// isReversed reports whether an exchange's symbols have a currency on the wrong side, and none on the right side. One is
// enough, because the exchange may have a name of its own for the other.
func (p *parser) isReversed(ref Ref, market price.Pair) bool {
	if !p.isExchange(ref.Name) || ref.Quote == "" {
		return false
	}
	means := func(symbol, currency string) bool {
		return strings.EqualFold(symbol, currency) || strings.EqualFold(symbol, p.Spellings[ref.Name][currency])
	}
	hasWrongSide := means(ref.Base, market.Quote()) || means(ref.Quote, market.Base())
	hasRightSide := means(ref.Base, market.Base()) || means(ref.Quote, market.Quote())
	return hasWrongSide && !hasRightSide
}
