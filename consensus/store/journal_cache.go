package store

// sizedCache is a map with a bound on its memory. It is not safe for concurrent use.
//
// It evicts arbitrary entries. Queries pass over the same rounds again and again, so a cache that evicted the
// oldest entry would miss every time once it is slightly too small.
type sizedCache[K comparable, V any] struct {
	entries map[K]sizedEntry[V]
	size    int // bytes of all entries
	maxSize int // exceeded only by a single entry that is larger
}

type sizedEntry[V any] struct {
	value V
	size  int
}

func newSizedCache[K comparable, V any](maxSize int) *sizedCache[K, V] {
	return &sizedCache[K, V]{entries: map[K]sizedEntry[V]{}, maxSize: maxSize}
}

func (c *sizedCache[K, V]) get(key K) (value V, found bool) {
	entry, found := c.entries[key]
	return entry.value, found
}

// put adds or replaces a value that takes about size bytes.
func (c *sizedCache[K, V]) put(key K, value V, size int) {
	const overhead = 128 // of an entry of the map
	size += overhead
	c.remove(key)
	for other := range c.entries {
		if c.size+size <= c.maxSize {
			break
		}
		c.remove(other)
	}
	c.entries[key] = sizedEntry[V]{value: value, size: size}
	c.size += size
}

func (c *sizedCache[K, V]) remove(key K) {
	c.size -= c.entries[key].size
	delete(c.entries, key)
}

func (c *sizedCache[K, V]) removeAll() {
	clear(c.entries)
	c.size = 0
}
