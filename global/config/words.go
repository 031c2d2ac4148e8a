package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// wordOf returns a parser of one of some words, in any letter case.
func wordOf[T ~string](words ...T) func(string) (T, error) {
	return func(text string) (T, error) {
		var names []string
		for _, word := range words {
			if strings.EqualFold(text, string(word)) {
				return word, nil
			}
			names = append(names, string(word))
		}
		last := len(names) - 1
		return "", fmt.Errorf("want %s or %s", strings.Join(names[:last], ", "), names[last])
	}
}

// parseNetwork refuses capitals: the name is signed, and contracts and SQL compare it exactly.
func parseNetwork(text string) (string, error) {
	if !ValidNetwork(text) {
		return "", errors.New("want " + NetworkRule)
	}
	return text, nil
}

// A node signs its prices as text of at most 30 KiB, with a line for each pair. maxPrices leaves room for the
// rest of the message. No price below 1 has more than 20 characters, and none above 1 of up to 17 significant
// digits, as sources give.
const (
	maxPrices   = 30<<10 - 256
	priceLength = 20
)

// pairs returns the pairs in ascending order.
func (p *parser) pairs(v *variable) []price.Pair {
	pairs := distinct(p, v, parseList(p, v, input.Pair))
	length := 0
	for _, pair := range pairs {
		length += len(pair) + len(" ") + priceLength + len("\n")
	}
	if length > maxPrices {
		most := len(pairs) * maxPrices / length
		p.refuse(v, fmt.Errorf("it has %d pairs: want at most about %d", len(pairs), most))
		return nil
	}
	slices.Sort(pairs)
	return pairs
}
