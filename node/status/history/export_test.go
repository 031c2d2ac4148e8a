package history

// Bytes returns the history's own estimate of its memory use.
func (h *History) Bytes() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.bytes
}
