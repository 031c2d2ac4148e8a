package node

import "github.com/gossip-price/gossip-price/consensus/store"

// WriterState describes the prices that are waiting to be stored.
//
// Deprecated: no function returns it. Use [Node.Checks].
type WriterState struct {
	Store      string
	Backlog    store.Backlog
	Err        error
	False      []string
	Unreadable []string
}
