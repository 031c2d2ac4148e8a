package relay

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // each simulated chain allocates megabytes of buffers that it never uses
	m.Run()
}
