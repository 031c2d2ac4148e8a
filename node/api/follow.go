package api

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

const (
	// maxMessage bounds a line of a stream, in bytes: a price with its proof has less than 8 KiB.
	maxMessage = 1 << 20
	// maxSilence bounds the time without a line: a node sends one each 15 s.
	maxSilence = 3 * keepAlive
)

// Follow reads /v1/stream until ctx ends, the stream ends or a callback fails, and returns the reason. It
// calls opened when the stream has begun, and then onPrice for each price that was signed by a quorum or
// stored. Both run on the caller's goroutine.
func (c *Client) Follow(ctx context.Context, opened func() error, onPrice func(consensus.Row) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(maxSilence, func() {
		cancel(fmt.Errorf("the node at %s has sent nothing for %s", c.URL(), maxSilence))
	})
	defer silence.Stop()
	err := c.readStream(ctx, silence, opened, onPrice)
	return cmp.Or(context.Cause(ctx), err)
}

// readStream opens the stream and passes its prices on. Each line restarts the silence timer.
func (c *Client) readStream(
	ctx context.Context, silence *time.Timer, opened func() error, onPrice func(consensus.Row) error,
) error {
	withoutTimeout := &http.Client{Transport: c.http.Transport}
	resp, err := c.sendRequest(ctx, withoutTimeout, "/v1/stream")
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.Header.Get("Content-Type") != mediaStream {
		return fmt.Errorf("what answers at %s has no prices (%s): it is starting, full, or no gossip node",
			c.URL(), resp.Status)
	}
	if err := opened(); err != nil {
		return err
	}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxMessage)
	for lines.Scan() {
		silence.Reset(maxSilence)
		data, found := strings.CutPrefix(lines.Text(), "data: ")
		if !found {
			continue
		}
		var row consensus.Row
		if err := json.Unmarshal([]byte(data), &row); err != nil { // such as the event "missed"
			return fmt.Errorf("the node at %s sent something else than a price: %.80s", c.URL(), data)
		}
		if err := onPrice(row); err != nil {
			return fmt.Errorf("the node at %s: %w", c.URL(), err)
		}
	}
	return errors.Join(fmt.Errorf("the node at %s has ended the stream", c.URL()), lines.Err())
}
