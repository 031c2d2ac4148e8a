package consensus

import (
	"iter"
	"slices"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file contains helpers for sorted lists of pairs. A round involves about a dozen such lists, and they
// are nearly always equal to GP_PAIRS.

// knownPairs caches GP_PAIRS and the hashes of the pair names. It is immutable. The zero value is an empty
// cache.
type knownPairs struct {
	pairs []price.Pair
	words []signing.Word
}

func newKnownPairs(pairs []price.Pair) knownPairs {
	return knownPairs{pairs: slices.Clip(slices.Clone(pairs)), words: knownPairs{}.wordsOf(pairs)}
}

// reuse returns the cached list if it equals pairs, and pairs otherwise. Interning saves memory, since the
// node keeps thousands of lists, and strings that share an address compare quickly.
func (k knownPairs) reuse(pairs []price.Pair) []price.Pair {
	if slices.Equal(pairs, k.pairs) {
		return k.pairs
	}
	return pairs
}

// wordsOf returns the name hash of each pair, from the cache where possible. The caller must not modify the
// result.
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

// seek advances *index to the first element of list that is not less than pair, and reports whether that
// element equals pair. Looking up pairs in sorted order therefore takes a single pass over the list.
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

// commonIndexes yields the indexes in all of the pairs that are also in some. Both lists must be sorted.
func commonIndexes[Name ~string](all []Name, some []price.Pair) iter.Seq[int] {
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

// intersect returns the pairs that are in both sorted lists.
func intersect(all, some []price.Pair) []price.Pair {
	both := make([]price.Pair, 0, min(len(all), len(some)))
	for i := range commonIndexes(all, some) {
		both = append(both, all[i])
	}
	return both
}
