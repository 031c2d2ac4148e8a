package consensus

import (
	"iter"
	"slices"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file works on ascending lists of pairs. A round has a dozen such lists, and nearly always each is
// GP_PAIRS.

// knownPairs is GP_PAIRS with the hashes of their names. It is never changed. The zero value knows none.
type knownPairs struct {
	pairs []price.Pair
	words []signing.Word
}

func newKnownPairs(pairs []price.Pair) knownPairs {
	return knownPairs{pairs: slices.Clip(slices.Clone(pairs)), words: knownPairs{}.wordsOf(pairs)}
}

// reuse returns the known list in place of an equal one. The node keeps thousands of lists, and strings at
// the same address compare quickly.
func (k knownPairs) reuse(pairs []price.Pair) []price.Pair {
	if slices.Equal(pairs, k.pairs) {
		return k.pairs
	}
	return pairs
}

// wordsOf returns the hashes of the names of any pairs. The caller must not change them.
func (k knownPairs) wordsOf(pairs []price.Pair) []signing.Word {
	if slices.Equal(pairs, k.pairs) {
		return k.words
	}
	words := make([]signing.Word, len(pairs))
	next := 0
	for i, pair := range pairs {
		if seek(k.pairs, &next, pair) {
			words[i] = k.words[next]
		} else {
			words[i] = signing.StringWord(string(pair))
		}
	}
	return words
}

// seek moves an index forward to where a pair is or belongs in a list, and reports whether it is there. So
// one pass over the list finds any number of ascending pairs.
func seek[Name ~string](list []Name, index *int, pair price.Pair) bool {
	for ; *index < len(list); *index++ {
		if list[*index] == Name(pair) {
			return true
		}
		if list[*index] > Name(pair) {
			return false
		}
	}
	return false
}

// shared yields the index in all of each pair that is also in some.
func shared[Name ~string](all []Name, some []price.Pair) iter.Seq[int] {
	return func(yield func(int) bool) {
		next := 0
		for _, pair := range some {
			if !seek(all, &next, pair) {
				continue
			}
			if !yield(next) {
				return
			}
			next++
		}
	}
}

// among returns the pairs that are in both lists.
func among(all, some []price.Pair) []price.Pair {
	both := make([]price.Pair, 0, min(len(all), len(some)))
	for i := range shared(all, some) {
		both = append(both, all[i])
	}
	return both
}
