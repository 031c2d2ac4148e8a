package api_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// database is a price database or a journal that may hang.
type database struct {
	hangs   bool
	readers atomic.Int32 // currently blocked
}

func (d *database) read(ctx context.Context) error {
	if d.hangs {
		d.readers.Add(1)
		<-ctx.Done()
		d.readers.Add(-1)
	}
	return ctx.Err()
}

// databaseNode reads its databases where a real node does. Only its newest round is in memory.
type databaseNode struct {
	*fake
	store, journal database
}

func (n *databaseNode) PriceAt(ctx context.Context, _ price.Pair, _ time.Time) (consensus.Row, error) {
	return n.rows[2], n.store.read(ctx)
}

func (n *databaseNode) StoredPrices(ctx context.Context, _ store.Query) (store.Page, error) {
	return store.Page{}, n.store.read(ctx)
}

func (n *databaseNode) Price(ctx context.Context, _ signing.Digest) (consensus.Row, bool, error) {
	return n.rows[2], true, n.store.read(ctx)
}

func (n *databaseNode) Rounds(ctx context.Context, q history.Query) ([]history.Round, error) {
	newest := n.rows[0]
	oldID := len(q.ID) == len(newest.ID) && signing.Digest(q.ID) != newest.ID
	oldRound := q.Round != nil && *q.Round != newest.Round()
	if !oldID && !oldRound {
		return []history.Round{{Round: newest.Round()}}, nil
	}
	if oldID {
		if err := n.store.read(ctx); err != nil {
			return nil, err
		}
	}
	if err := n.journal.read(ctx); err != nil {
		return nil, err
	}
	return []history.Round{{Round: firstRound}}, nil
}

// A database that hangs blocks only the requests that need it, and only a few of those reach it.
func TestHangingDatabaseBlocksOnlyItsOwnRequests(t *testing.T) {
	t.Parallel()
	base := newFake(t)
	rows := base.rows
	oldID := rows[4].ID.String()
	oldRound := fmt.Sprint("/v1/rounds/", firstRound)
	needStore := []string{"/v1/prices", "/v1/prices/latest?at=1767356000", "/v1/prices/" + oldID}
	needNothing := []string{
		"/", "/assets/style.css", "/healthz", "/readyz", "/metrics", "/v1/openapi.json", "/v1/checks",
		"/v1/summary", "/v1/network", "/v1/stream", "/v1/prices/latest", "/v1/prices/latest?verify=1",
		"/v1/rounds", "/v1/rounds?id=0x12", "/v1/rounds?id=" + rows[0].ID.String(),
		fmt.Sprint("/v1/rounds/", firstRound+1200),
	}
	for name, test := range map[string]struct {
		stuck, free []string
		readers     int32
	}{
		"store":   {append([]string{"/v1/rounds?id=" + oldID}, needStore...), []string{oldRound}, 3},
		"journal": {[]string{oldRound}, needStore, 4},
	} {
		probe := func(status int, paths ...string) {
			for _, path := range paths {
				t.Run(name+" "+path, func(t *testing.T) {
					t.Parallel()
					node := &databaseNode{fake: new(*base)}
					hanging := &node.store
					if name == "journal" {
						hanging = &node.journal
					}
					hanging.hangs = true
					runVirtual(t, node, func(t *testing.T, p *pipeListener) {
						node.feed = api.NewFeed(time.Now(), node.Recorded) // its channels must belong to the synctest bubble
						crowd(t, p, test.stuck)
						if got := hanging.readers.Load(); got != test.readers {
							t.Errorf("%d requests read the %s at once, want %d", got, name, test.readers)
						}
						began := time.Now()
						resp := p.get(t.Context(), t, path) //nolint:bodyclose // a stream has no end
						if waited := time.Since(began); waited > 0 || resp.StatusCode != status {
							t.Errorf("the %s hangs: %s returned %s after %s, want %d at once",
								name, path, resp.Status, waited, status)
						}
						<-time.After(time.Minute) // let the queued requests finish
					})
				})
			}
		}
		probe(http.StatusOK, needNothing...)
		probe(http.StatusOK, test.free...)
		probe(http.StatusBadRequest, "/v1/prices/0x1234", "/v1/rounds/soon")
	}
}

// pendingNode has the requested price in its journal.
type pendingNode struct{ *databaseNode }

func (n pendingNode) PriceAt(context.Context, price.Pair, time.Time) (consensus.Row, error) {
	row := n.rows[0]
	row.CreatedTime = consensus.Time{}
	return row, nil
}

func TestPendingPriceIsServedWhileDatabaseQueueIsFull(t *testing.T) {
	t.Parallel()
	node := pendingNode{&databaseNode{fake: newFake(t), store: database{hangs: true}}}
	runVirtual(t, node, func(t *testing.T, p *pipeListener) {
		crowd(t, p, []string{"/v1/prices"})
		began := time.Now()
		resp := p.get(t.Context(), t, "/v1/prices/latest?at=1767356000")
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		if waited := time.Since(began); waited > time.Second || !strings.Contains(string(body), `"stored":false`) {
			t.Errorf("got %s after %s, want a pending price within a second", body, waited)
		}
		<-time.After(time.Minute) // let the queued requests finish
	})
}

// slowHistory takes a second to list the prices of one pair, which candles need.
type slowHistory struct{ api.Node }

func (n slowHistory) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	if q.Pair != "" {
		<-time.After(time.Second)
	}
	return store.Page{}, ctx.Err()
}

func TestManyCandleRequestsSucceedAndDelayNoOtherRead(t *testing.T) {
	t.Parallel()
	runVirtual(t, slowHistory{newFake(t)}, func(t *testing.T, p *pipeListener) {
		get := func(path string) {
			resp := p.get(t.Context(), t, path)
			defer resp.Body.Close()
			if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
				t.Errorf("%s: got %s %s (error: %v), want 200", path, resp.Status, body, err)
			}
		}
		var requests sync.WaitGroup
		for range 15 {
			requests.Go(func() { get("/v1/candles") })
			requests.Go(func() { get("/v1/candles.csv") })
		}
		synctest.Wait()
		began := time.Now()
		get("/v1/prices")
		if waited := time.Since(began); waited > 0 {
			t.Errorf("/v1/prices waited %s behind candles, want no wait", waited)
		}
		requests.Wait()
	})
}

// crowd sends more requests for each path than any queue holds. All of them must end with 503.
func crowd(t *testing.T, p *pipeListener, paths []string) {
	for _, path := range paths {
		for range 5 {
			go func() {
				conn := p.dial()
				defer conn.Close()
				_, _ = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", path)
				response, _ := io.ReadAll(conn)
				if !strings.HasPrefix(string(response), "HTTP/1.1 503") {
					t.Errorf("%s: %.40q, want 503", path, response)
				}
			}()
		}
	}
	synctest.Wait()
}
