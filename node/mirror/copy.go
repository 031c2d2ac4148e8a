package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/input"
)

// Copy copies all sources once. It reads them concurrently, so that a slow one can't delay the others. It writes a
// summary to out, and the progress and the skipped rows to progress.
func Copy(ctx context.Context, o Options, out, progress io.Writer) error {
	return run(ctx, o, func(m *mirror) error { return m.copyOnce(ctx, out, &printer{out: progress}) })
}

func (m *mirror) copyOnce(ctx context.Context, out io.Writer, notes *printer) error {
	m.observer = notes
	results := make([]tally, len(m.sources))
	failures := make([]error, len(m.sources))
	var all sync.WaitGroup
	for i, src := range m.sources {
		all.Go(func() {
			results[i], failures[i] = m.copyAll(ctx, src)
			if failures[i] == nil && src.database != nil {
				failures[i] = m.checkCopy(ctx, src, notes)
			}
		})
	}
	all.Wait()
	skipped := 0
	for i, src := range m.sources {
		if _, err := fmt.Fprintf(out, "%s: %s\n", src.name, &results[i]); err != nil {
			return fmt.Errorf("write summary: %w", err)
		}
		skipped += results[i].skipped()
	}
	if skipped > 0 {
		return errors.Join(errors.Join(failures...), fmt.Errorf("rows skipped: %d", skipped))
	}
	return errors.Join(failures...)
}

// printer is the observer of a mirror that doesn't follow.
type printer struct {
	mu  sync.Mutex // the scans run concurrently
	out io.Writer
}

func (p *printer) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.out, format+"\n", args...)
}

func (*printer) counted(*source, result, *consensus.Row) {}

func (*printer) storeFailed(error) {}

func (p *printer) skipped(src *source, what string, err error) {
	p.printf("SKIP  %s  %s  %v", src.name, what, err)
}

func (p *printer) progress(src *source, t *tally) {
	p.printf("%s: %s, now at %s", src.name, t, input.FormatTime(t.last))
}
