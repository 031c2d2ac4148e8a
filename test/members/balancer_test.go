//go:build slow

package members_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/client"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/message"
)

// balance returns the URL of a load balancer that works like a Kubernetes Service: it chooses a node for each TCP
// connection, and never ends one. It prefers the first node for as long as that is ready.
func balance(t *testing.T, first, second *cluster.Process) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	forward := func(from net.Conn) {
		defer from.Close()
		target := first
		if _, ready := first.Get("/readyz"); !ready {
			target = second
		}
		to, err := new(net.Dialer).DialContext(t.Context(), "tcp", strings.TrimPrefix(target.URL, "http://"))
		if err != nil {
			return
		}
		go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
		_, _ = io.Copy(from, to)
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go forward(conn)
		}
	}()
	return "http://" + listener.Addr().String()
}

// balancedReaders each read prices from url, and call yield with their rounds until it returns false.
func balancedReaders(t *testing.T, url, roster string) map[string]func(ctx context.Context, yield func(time.Time) bool) {
	t.Helper()
	pooled := func() *client.Client {
		c, err := client.New(url, client.Config{
			Network: cluster.Network, Roster: []byte(roster), MaxAge: time.Hour,
			HTTPClient: &http.Client{Transport: new(http.Transport)},
		})
		must(t, err)
		return c
	}
	streaming, polling := pooled(), pooled()
	return map[string]func(context.Context, func(time.Time) bool){
		"a stream with keep-alive": func(ctx context.Context, yield func(time.Time) bool) {
			for p, err := range streaming.Stream(ctx, "ETH-USD") {
				if err == nil && !yield(p.RoundTime) {
					return
				}
			}
		},
		"a poll with keep-alive": func(ctx context.Context, yield func(time.Time) bool) {
			for global.Wait(ctx, 200*time.Millisecond) {
				if p, err := polling.Latest(ctx, "ETH-USD"); err == nil && !yield(p.RoundTime) {
					return
				}
			}
		},
		"the relay's client": func(ctx context.Context, yield func(time.Time) bool) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			for global.Wait(ctx, time.Second) {
				_ = api.NewClient(url).Follow(ctx, nil, func(row consensus.Row) error {
					if !yield(row.RoundTime.Time) {
						cancel()
					}
					return nil
				})
			}
		},
	}
}

const (
	leavingRound = 3 * time.Second
	// A former member hears the network for GP_CLOCKSKEW longer, so only a later round proves that prices still flow.
	outOfReach      = 4 * leavingRound
	leavingPatience = 30 * time.Second
)

// startLeaving starts a cluster whose first member leaves soon. It returns when that happens, and the roster.
func startLeaving(t *testing.T, c *cluster.Cluster) (left time.Time, roster string) {
	t.Helper()
	left = time.Now().Add(30 * time.Second).Truncate(leavingRound)
	roster = fmt.Sprintf("quorum=2\n%s until=%s\n%s\n%s\n", c.Roster[0], global.RFC3339(left), c.Roster[1], c.Roster[2])
	file := filepath.Join(t.TempDir(), "roster.txt")
	must(t, os.WriteFile(file, []byte(roster), 0o600))
	c.Settings = append(c.Settings, "GP_SIGNERS="+file, fmt.Sprint("GP_FETCHPRICEINTERVAL=", leavingRound),
		"GP_SETTLEPERIOD=1s", "GP_FLUSHINTERVAL=1s")
	c.StartAll()
	cluster.Eventually(t, time.Until(left), "the member is ready, and has a price", func() bool {
		_, ready := c.Nodes[1].Get("/readyz")
		_, hasPrice := c.Nodes[1].Get("/v1/prices/latest")
		return ready && hasPrice
	})
	return left, roster
}

func TestReadersBehindABalancerMoveOnFromAFormerMember(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, 3, 2)
	left, roster := startLeaving(t, c)
	former := c.Nodes[1]

	ctx, cancel := context.WithDeadline(t.Context(), left.Add(outOfReach+leavingPatience))
	defer cancel()
	var reading sync.WaitGroup
	for name, read := range balancedReaders(t, balance(t, former, c.Nodes[2]), roster) {
		reading.Go(func() {
			var newest time.Time
			read(ctx, func(round time.Time) bool {
				newest = round
				return round.Before(left.Add(outOfReach))
			})
			if ctx.Err() != nil {
				t.Errorf("%s is stuck at the round of %s, and the member left at %s", name, newest, left)
			}
		})
	}
	reading.Wait()

	if body, ready := former.Get("/readyz"); ready || !message.Mentions(body, "membership…left the network") {
		t.Errorf("/readyz = %s, want a failure that says that the node has left", body)
	}
	for path, want := range map[string]string{
		"/": "left the network", "/v1/prices": "sign_data", "/metrics": "\ngossip_price_ready 1\n",
	} {
		if body, ok := former.Get(path); !ok || !message.Mentions(body, want) {
			t.Errorf("%s = %.200s, want 200 with %q", path, body, want)
		}
	}
	log, err := os.ReadFile(former.LogFile)
	must(t, err)
	if message.Mentions(string(log), "not ready") || message.Mentions(string(log), "WARN…/v1/stream") {
		t.Errorf("the former member's log has a warning about its readiness or streams, want none:\n%s", log)
	}
}

func TestFormerMemberInAllowedPeersStaysReady(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, 3, 2)
	id, err := nodekey.PeerID(forge.Keys(t, 4)[1]) // the key of c.Nodes[1]
	must(t, err)
	c.Settings = append(c.Settings, fmt.Sprint("GP_ALLOWEDPEERS=", id))
	left, _ := startLeaving(t, c)
	former := c.Nodes[1]
	ctx, cancel := context.WithDeadline(t.Context(), left.Add(outOfReach+leavingPatience))
	defer cancel()
	caughtUp := errors.New("caught up")
	err = api.NewClient(former.URL).Follow(ctx, nil, func(row consensus.Row) error {
		if row.RoundTime.Before(left.Add(outOfReach)) {
			return nil
		}
		return caughtUp
	})
	if !errors.Is(err, caughtUp) {
		t.Errorf("the stream ended with %v, want prices from after the member left", err)
	}
	if body, ready := former.Get("/readyz"); !ready {
		t.Errorf("/readyz = %s, want ready", body)
	}
}
