package history

import (
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
)

// cursor finds pairs in an ascending list. It tries the position after the last pair first, so a walk through
// a list with the same pairs needs no search.
type cursor struct {
	pairs []price.Pair
	next  int
}

func (c *cursor) find(pair price.Pair) (position int, found bool) {
	position = c.next
	found = position < len(c.pairs) && c.pairs[position] == pair
	if !found {
		position, found = slices.BinarySearch(c.pairs, pair)
	}
	c.next = position
	if found {
		c.next++
	}
	return position, found
}
