package main

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/message"
)

// stalled is a writer that blocks until release is closed.
type stalled struct {
	release chan struct{}
	mu      sync.Mutex // guards out
	out     bytes.Buffer
}

func (s *stalled) Write(b []byte) (int, error) {
	<-s.release
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.out.Write(b)
}

// A stalled log reader must not block the program. Lines that don't fit in the queue are dropped and counted.
func TestQueueDropsLinesInsteadOfBlocking(t *testing.T) {
	t.Parallel()
	const capacity = 1024
	synctest.Test(t, func(t *testing.T) {
		file := &stalled{release: make(chan struct{})}
		q := cli.NewQueue(file)
		_, _ = q.Write([]byte("first\n")) // the queue's goroutine takes this line and blocks
		synctest.Wait()
		for range capacity + 7 {
			if n, err := q.Write([]byte("line\n")); n != 5 || err != nil {
				t.Fatalf("Write = %d, %v, want 5, nil", n, err)
			}
		}
		close(file.release)
		synctest.Wait()
		q.Close()
		text := file.out.String()
		lastLine := text[strings.LastIndex(strings.TrimSuffix(text, "\n"), "\n")+1:]
		if strings.Count(text, "line\n") != capacity || !message.Mentions(lastLine, "dropped 7 …\n") {
			t.Errorf("got %d lines ending in %q, want %d and a note on 7 dropped lines",
				strings.Count(text, "line\n"), lastLine, capacity)
		}
	})
}

// The process must be able to exit even if nobody reads its log.
func TestQueueClosesDespiteAStalledReader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		file := &stalled{release: make(chan struct{})}
		q := cli.NewQueue(file)
		_, _ = q.Write([]byte("line\n"))
		began := time.Now()
		q.Close()
		if took := time.Since(began); took > time.Second {
			t.Errorf("Close took %s, want at most 1s", took)
		}
		_, _ = q.Write([]byte("late\n")) // writing after Close must be safe
		close(file.release)
	})
}

// Logs identify a node the same way as all other output: by the first bytes of its address, not by its peer ID.
func TestLogShowsPeersByShortAddress(t *testing.T) {
	t.Parallel()
	key := forge.Keys(t, 1)[0]
	id, err := nodekey.PeerID(key)
	if err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"text", "json"} {
		var out bytes.Buffer
		(&cli.Env{Stderr: &out}).Logger(slog.LevelInfo, format).Info("peer banned", "peer", id, "for", time.Minute)
		if text := out.String(); !strings.Contains(text, key.Address().Short()) || strings.Contains(text, id.String()) ||
			!strings.Contains(text, "1m0s") {
			t.Errorf("%s log = %q, want the address %s, no peer ID, and 1m0s", format, text, key.Address().Short())
		}
	}
}
