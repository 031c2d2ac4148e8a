package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// ConnectedTo reports whether two processes have a TCP connection to each other, according to the kernel.
// It works only on Linux, in a network created with NewDirect.
func (p *Process) ConnectedTo(other *Process) bool {
	if p.command == nil || other.command == nil {
		return false
	}
	table, err := os.ReadFile("/proc/net/tcp")
	p.cluster.check(err)
	theirs := socketsOf(other.PID(), string(table))
	for own := range socketsOf(p.PID(), string(table)) {
		if theirs[socket{local: own.remote, remote: own.local}] {
			return true
		}
	}
	return false
}

// socket is one end of a TCP connection.
type socket struct{ local, remote string }

// socketsOf returns the sockets in table (the contents of /proc/net/tcp) that a process has open.
func socketsOf(pid int, table string) map[socket]bool {
	open := map[string]bool{}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // fails only on a bad pattern
	for _, file := range files {
		target, _ := os.Readlink(file) // the file may just have been closed
		open[target] = true
	}
	const inodeColumn = 9
	sockets := map[socket]bool{}
	for line := range strings.Lines(table) {
		columns := strings.Fields(line)
		if len(columns) > inodeColumn && open["socket:["+columns[inodeColumn]+"]"] {
			sockets[socket{local: columns[1], remote: columns[2]}] = true
		}
	}
	return sockets
}
