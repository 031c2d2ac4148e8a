package node

import (
	"database/sql"
	"reflect"
	"sync"

	"github.com/gossip-price/gossip-price/consensus/store"
)

// HangDisk makes each commit of the node's journal hang, until free is called.
func (n *Node) HangDisk() (free func()) { return hangDisk(n.journal) }

// hangDisk reaches into the journal: a hook for tests would be a released name.
func hangDisk(journal *store.Journal) (free func()) {
	fields := reflect.ValueOf(journal).Elem()
	lock := (*sync.Mutex)(fields.FieldByName("mu").Addr().UnsafePointer())
	commit := (*func(*sql.Tx) error)(fields.FieldByName("commit").Addr().UnsafePointer())
	freed := make(chan struct{})
	lock.Lock()
	defer lock.Unlock()
	*commit = func(tx *sql.Tx) error {
		<-freed
		return tx.Commit()
	}
	return sync.OnceFunc(func() { close(freed) })
}
