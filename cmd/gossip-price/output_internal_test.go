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
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/forge"
)

// stalled is a file whose reader stands still until it is released.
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

// A reader of the log that stands still stops nobody. What does not fit is dropped and counted.
func TestQueueNeverBlocks(t *testing.T) {
	t.Parallel()
	const capacity = 1024
	synctest.Test(t, func(t *testing.T) {
		file := &stalled{release: make(chan struct{})}
		q := cli.NewQueue(file)
		_, _ = q.Write([]byte("first\n")) // the writer of the queue takes it, and hangs
		synctest.Wait()
		for range capacity + 7 {
			if n, err := q.Write([]byte("line\n")); n != 5 || err != nil {
				t.Fatalf("Write = %d, %v", n, err)
			}
		}
		close(file.release)
		synctest.Wait()
		q.Close()
		text := file.out.String()
		const note = "gossip-price: dropped 7 lines because the output was blocked\n"
		if strings.Count(text, "line\n") != capacity || !strings.HasSuffix(text, note) {
			t.Errorf("%d lines written, and at the end %q", strings.Count(text, "\n"), text[len(text)-80:])
		}
	})
}

// The process ends although nobody reads its log.
func TestQueueCloses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		file := &stalled{release: make(chan struct{})}
		q := cli.NewQueue(file)
		_, _ = q.Write([]byte("line\n"))
		began := time.Now()
		q.Close()
		if took := time.Since(began); took > time.Second {
			t.Errorf("close took %s", took)
		}
		_, _ = q.Write([]byte("late\n")) // a goroutine that still logs does no harm
		close(file.release)
	})
}

// A node has one name, also in logs: the first bytes of its address.
func TestLogNamesNodes(t *testing.T) {
	t.Parallel()
	key := forge.Keys(t, 1)[0]
	id, err := node.PeerID(key)
	if err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"text", "json"} {
		var out bytes.Buffer
		(&cli.Env{Stderr: &out}).Logger(slog.LevelInfo, format).Info("peer banned", "peer", id, "for", time.Minute)
		if text := out.String(); !strings.Contains(text, key.Address().Short()) || strings.Contains(text, id.String()) ||
			!strings.Contains(text, "1m0s") {
			t.Error(text)
		}
	}
}
