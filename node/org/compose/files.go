package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

// write replaces a file atomically. Every user may read it, because Postgres and Grafana run as other users. What keeps
// a password from a service is that it doesn't mount the volume.
func write(path, text string) error { return atomicfile.Write(path, []byte(text), 0o644) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// patience is how long one container waits for another.
const patience = 5 * time.Minute

// retry repeats a step while its error wraps temporary, and logs the first such error.
func retry(ctx context.Context, log io.Writer, temporary error, step func() error) error {
	deadline := time.Now().Add(patience)
	err := step()
	if errors.Is(err, temporary) {
		fmt.Fprintln(log, "waiting:", err)
	}
	for errors.Is(err, temporary) && time.Now().Before(deadline) {
		if !global.Wait(ctx, time.Second/4) {
			return ctx.Err()
		}
		err = step()
	}
	return err
}
