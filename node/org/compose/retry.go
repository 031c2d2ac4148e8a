package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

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
