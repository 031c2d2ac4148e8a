package feeds

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

var (
	// exchangeSymbol needs no escaping in an exchange's URL.
	exchangeSymbol = regexp.MustCompile(`^\w[\w.:-]{0,63}$`)
	// customSymbol needs no escaping in a JSON or JSONPath string, and can't add a value to JSON outside of a string.
	customSymbol = regexp.MustCompile(`^[^/"'\\,{}[\]\pC]{1,128}$`)
	// wordCharacter is missing from "." and "..", which would change the path of a URL.
	wordCharacter = regexp.MustCompile(`[\w\pL]`)
)

// parseSymbols sets the symbols that override those of the sources in refs.
func (p *parser) parseSymbols(v value, refs []Ref) {
	for _, m := range p.members(v, maxItems) {
		i := slices.IndexFunc(refs, func(r Ref) bool { return strings.EqualFold(r.Name, m.name) })
		if i < 0 {
			p.failf(m, "not one of this pair's sources: want the name of one, without a currency")
			continue
		}
		check := checkCustomSymbol
		if p.isExchange(refs[i].Name) {
			check = checkExchangeSymbol
		}
		scalar(&p.document, m, func(text string) (string, error) {
			for _, symbol := range strings.SplitN(text, "/", 2) {
				if err := check(symbol); err != nil {
					return "", err
				}
			}
			refs[i].Base, refs[i].Quote, _ = strings.Cut(text, "/")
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
