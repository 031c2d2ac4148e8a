package client_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/client"
	"github.com/gossip-price/gossip-price/test/message"
)

// firstExpiry is the time from shared.Now until the first round is too old.
const firstExpiry = 50 * time.Second

// reportDelay is how late a stream may report an expired price, as docs/reference/clients.md says.
const reportDelay = 3 * time.Second

// reader pulls the items of a stream.
type reader struct {
	t     *testing.T
	next  func() (client.Price, error, bool)
	start time.Time
	err   error // of the last item
}

func follow(t *testing.T, c *client.Client, pairs ...string) *reader {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	next, stop := iter.Pull2(c.Stream(ctx, pairs...))
	t.Cleanup(func() {
		cancel()
		stop()
	})
	return &reader{t: t, next: next, start: time.Now()}
}

// expect reads the next items, such as "0.5, BTC-USD stale". They must arrive by a time since the stream began.
func (r *reader) expect(want string, by time.Duration) {
	r.t.Helper()
	var items []string
	for range strings.SplitSeq(want, ", ") {
		p, err, ok := r.next()
		r.err = err
		switch {
		case !ok:
			items = append(items, "end")
		case errors.Is(err, client.ErrHalted):
			items = append(items, p.Pair+" halted")
		case err != nil:
			items = append(items, strings.TrimSpace(p.Pair+" "+codeOf(err)))
		default:
			items = append(items, p.Price.String())
		}
	}
	if got := strings.Join(items, ", "); got != want || time.Since(r.start) > by {
		r.t.Fatalf("got %q after %s, want %q within %s (last error: %v)", got, time.Since(r.start), want, by, r.err)
	}
}

// inVirtualTime runs a parallel test against a mock node, starting at shared.Now.
func inVirtualTime(t *testing.T, name string, r routes, test func(*testing.T, *mockNode)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		atTime(t, shared.Now, func(t *testing.T) { test(t, startMock(t, r)) })
	})
}

func TestStreamReportsExpiryOnTime(t *testing.T) {
	t.Parallel()
	keepalives := response{Body: "id: 1\n\n", Then: "repeat"}
	for name, later := range map[string]response{
		"the network has stopped": latest(shared.Rounds[0]),
		"the node hangs":          hang,
		"the node fails":          {Status: http.StatusBadGateway},
	} {
		r := routes{
			streamTwo: {keepalives},
			latestETH: {latest(shared.Rounds[0]), later},
			latestBTC: {latest(shared.BTCRounds[0]), later},
		}
		if name == "the network has stopped" {
			r[latestBTC] = r[latestBTC][:1]
		}
		inVirtualTime(t, name, r, func(t *testing.T, node *mockNode) {
			stream := follow(t, node.client(t), "ETH-USD", "BTC-USD", "ETH-USD")
			stream.expect("0.5, 0.25", time.Second)
			stream.expect("ETH-USD stale", firstExpiry+reportDelay)
			if elapsed := time.Since(stream.start); elapsed < firstExpiry {
				t.Errorf("the report came after %s, want at least %s", elapsed, firstExpiry)
			}
			stream.expect("BTC-USD stale", firstExpiry+reportDelay)
		})
	}
}

func TestStalePairs(t *testing.T) {
	t.Parallel()
	rows := shared.Rounds
	both := routes{streamTwo: {openStream}, latestETH: {halted(rows[0])}, latestBTC: {latest(shared.BTCRounds[4])}}
	inVirtualTime(t, "a pair is reported once, and resumes", both, func(t *testing.T, node *mockNode) {
		stream := follow(t, node.client(t), "ETH-USD", "BTC-USD")
		stream.expect("0.5, 4.25, ETH-USD halted", firstExpiry+time.Second)
		node.push(rows[4])
		stream.expect("4.5", firstExpiry+time.Second)
		stream.expect("ETH-USD halted, BTC-USD stale", firstExpiry+5*time.Second)
		stream.expect("context deadline exceeded, end", time.Hour)
	})
	closed := routes{streamETH: {openStream}, latestETH: {halted(shared.StaleRow)}}
	inVirtualTime(t, "a halt doesn't hide a later outage", closed, func(t *testing.T, node *mockNode) {
		stream := follow(t, node.client(t), "ETH-USD")
		stream.expect("ETH-USD halted", time.Second)
		node.set(latestETH, response{Status: http.StatusBadGateway})
		stream.expect("ETH-USD stale", time.Minute+reportDelay)
	})
	inVirtualTime(t, "an unknown pair is reported at the start", both, func(t *testing.T, node *mockNode) {
		node.set("stream?pairs=NONE-USD,BTC-USD", openStream)
		follow(t, node.client(t), "NONE-USD", "BTC-USD").expect("4.25, NONE-USD stale", time.Second)
	})
	down := routes{streamETH: {{Then: "drop"}}, latestETH: {{Then: "drop"}}}
	inVirtualTime(t, "a node that is down is reported at the start", down, func(t *testing.T, node *mockNode) {
		stream := follow(t, node.client(t), "ETH-USD")
		stream.expect("ETH-USD stale", time.Second)
		if !message.Mentions(stream.err.Error(), "ETH-USD…cannot reach…node.invalid:9000") {
			t.Errorf("got %q, want the pair and the cause", stream.err)
		}
		node.set(streamETH, openStream)
		node.set(latestETH, latest(rows[0]))
		stream.expect("0.5", 5*time.Second)
	})
	throttled := routes{streamETH: {openStream}, latestETH: {{Status: 429}, {Status: 429}, {Status: 429}, latest(rows[0])}}
	inVirtualTime(t, "throttling only delays the start", throttled, func(t *testing.T, node *mockNode) {
		follow(t, node.client(t), "ETH-USD").expect("0.5", 5*time.Second)
	})
}

// The caller is busy until its price has expired. A fresh one is available, so it must not get ErrStale.
func TestSlowCallerGetsAFreshPrice(t *testing.T) {
	t.Parallel()
	rows := shared.Rounds
	for name, c := range map[string]struct {
		responses []response
		isPushed  bool
	}{
		"the connection is silent":         {responses: []response{latest(rows[4])}},
		"one request fails":                {responses: []response{{Status: 503}, latest(rows[4])}},
		"requests fail, but rows are sent": {responses: []response{{Status: 429}}, isPushed: true},
		"requests hang, but rows are sent": {responses: []response{hang}, isPushed: true},
	} {
		r := routes{streamETH: {openStream}, latestETH: append([]response{latest(rows[0])}, c.responses...)}
		inVirtualTime(t, name, r, func(t *testing.T, node *mockNode) {
			stream := follow(t, node.client(t), "ETH-USD")
			stream.expect("0.5", time.Second)
			if c.isPushed {
				node.push(rows[1], rows[4])
			}
			global.Wait(t.Context(), firstExpiry+1500*time.Millisecond)
			stream.expect("4.5", time.Minute)
		})
	}
}

func TestStreamConnections(t *testing.T) {
	t.Parallel()
	rows := shared.Rounds
	refused := routes{streamETH: {{Status: 429}}, latestETH: {latest(rows[0]), latest(rows[1]), latest(rows[2]), latest(rows[3])}}
	inVirtualTime(t, "a refused stream polls promptly, then backs off", refused, func(t *testing.T, node *mockNode) {
		stream := follow(t, node.client(t), "ETH-USD")
		stream.expect("0.5, 1.5, 2.5, 3.5", 8*time.Second)
		stream.expect("ETH-USD stale, context deadline exceeded", time.Hour)
		if got, limit := len(node.requestsFor("")), 2*(10+3600/15); got > limit {
			t.Errorf("got %d requests in an hour, want at most %d", got, limit)
		}
	})
	outage := routes{
		latestETH: {latest(rows[0]), {Status: 502}, {Status: 502}, latest(rows[4])},
		streamETH: {{Body: "id: 1\nevent: stored\ndata: " + string(rows[1]) + "\n\n"}, {Status: 502}, {Then: "hold"}},
	}
	inVirtualTime(t, "replayed rounds come first after an outage", outage, func(t *testing.T, node *mockNode) {
		node.push(rows[2], rows[3])
		follow(t, node.client(t), "ETH-USD").expect("0.5, 1.5, 2.5, 3.5", 10*time.Second)
	})
	plain := routes{streamETH: {openStream}, latestETH: {latest(rows[0])}}
	inVirtualTime(t, "the HTTP client's timeout doesn't end a stream", plain, func(t *testing.T, node *mockNode) {
		stream := follow(t, node.client(t, func(c *client.Config) { c.HTTPClient.Timeout = time.Second }), "ETH-USD")
		stream.expect("0.5", time.Second)
		time.AfterFunc(20*time.Second, func() { node.push(rows[1]) })
		stream.expect("1.5", 21*time.Second)
		if got := len(node.requestsFor("stream")); got != 1 {
			t.Errorf("got %d connections, want 1", got)
		}
	})
	var pairs []string
	for i := range 1000 {
		pairs = append(pairs, fmt.Sprintf("COIN%d-USD", i))
	}
	whole := routes{"stream": {openStream}, latestETH: {latest(rows[0])}}
	inVirtualTime(t, "a list that doesn't fit in a URL uses the whole stream", whole, func(t *testing.T, node *mockNode) {
		follow(t, node.client(t), append(pairs, "ETH-USD")...).expect("0.5, COIN0-USD stale", time.Second)
	})
}

func TestStreamClosesItsConnectionWhenTheLoopEnds(t *testing.T) {
	t.Parallel()
	r := routes{streamETH: {openStream}, latestETH: {latest(shared.Rounds[0])}}
	for name, leave := range map[string]func(cancel func()) (goOn bool){
		"break":  func(func()) bool { return false },
		"cancel": func(cancel func()) bool { cancel(); return true },
		"panic":  func(func()) bool { panic("in the loop's body") },
	} {
		inVirtualTime(t, name, r, func(t *testing.T, node *mockNode) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			defer func() {
				_ = recover()
				synctest.Wait()
				if node.requestsFor("stream")[0].Context().Err() == nil {
					t.Error("the connection is still open")
				}
			}()
			for _, err := range node.client(t).Stream(ctx, "ETH-USD") {
				if err != nil || !leave(cancel) {
					break
				}
			}
		})
	}
}
