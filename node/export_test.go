package node

import (
	"database/sql"
	"reflect"
	"sync"

	"github.com/gossip-price/gossip-price/consensus/store"
)

// HangDisk blocks every commit of the node's journal until free is called.
func (n *Node) HangDisk() (free func()) { return hangDisk(n.journal) }

func hangDisk(journal *store.Journal) (free func()) {
	freed := make(chan struct{})
	replaceCommit(journal, func(tx *sql.Tx) error {
		<-freed
		return tx.Commit()
	})
	return sync.OnceFunc(func() { close(freed) })
}

// replaceCommit sets the journal's private commit field by reflection, because a test hook would become public
// API.
func replaceCommit(journal *store.Journal, commit func(*sql.Tx) error) {
	fields := reflect.ValueOf(journal).Elem()
	lock := (*sync.Mutex)(fields.FieldByName("mu").Addr().UnsafePointer())
	lock.Lock()
	defer lock.Unlock()
	*(*func(*sql.Tx) error)(fields.FieldByName("commit").Addr().UnsafePointer()) = commit
}
