package evmrpc

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"
)

// RepeatAfter is how long a call may go without a response before a Repeating connection sends it again.
const RepeatAfter = 3 * time.Second

// Repeating is a Connection that repeats a call while it hangs, and returns the first response. A server that has
// recovered is then usable at once, and a slow one still gets all the time that it needs. Next must have a timeout.
type Repeating struct {
	Next   Connection
	lastAt atomic.Int64 // Unix nanoseconds
}

// LastAt returns when a call was last repeated.
func (r *Repeating) LastAt() time.Time { return time.Unix(0, r.lastAt.Load()) }

// CallContext implements Connection.
func (r *Repeating) CallContext(ctx context.Context, result any, method string, params ...any) error {
	type outcome struct {
		raw json.RawMessage
		err error
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := make(chan outcome, 1)
	for count := 0; ; count++ {
		calls.Go(func() {
			var o outcome
			o.err = r.Next.CallContext(ctx, &o.raw, method, params...)
			if count > 0 && KindOf(o.err) == RateLimited { // the server may only be rejecting the repeat
				return
			}
			select {
			case first <- o:
			default:
			}
		})
		select {
		case o := <-first:
			if o.err != nil || result == nil {
				return o.err
			}
			return json.Unmarshal(o.raw, result)
		case <-time.After(RepeatAfter):
			r.lastAt.Store(time.Now().UnixNano())
		}
	}
}
