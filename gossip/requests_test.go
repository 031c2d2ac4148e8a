package gossip_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/gossip"
)

const (
	echo        = "/gossip-price/2/test/echo"
	maxResponse = 1 << 20
)

// serving returns a configuration that serves the echo protocol. With a nil handler, it echoes the request.
func serving(handler gossip.Handler) gossip.Config {
	if handler == nil {
		handler = func(_ context.Context, _ peer.ID, request []byte) ([]byte, error) { return request, nil }
	}
	return gossip.Config{Serve: []gossip.ServeConfig{{
		Protocol: echo, MaxRequest: 1024, MaxResponse: maxResponse, Handler: handler,
	}}}
}

// startPair starts a node that serves and one that sends requests.
func startPair(t *testing.T, handler gossip.Handler) (server, client *testNode) {
	t.Helper()
	server = start(t, gossip.HostConfig{}, serving(handler))
	cfg := serving(nil)
	cfg.Bootstrap = []peer.AddrInfo{server.info()}
	client = start(t, gossip.HostConfig{}, cfg)
	eventually(t, "mesh", meshed(server, client))
	return server, client
}

func TestRequestSucceedsOnlyWithinSizeAndProtocol(t *testing.T) {
	t.Parallel()
	server, client := startPair(t, nil)
	sizes := []int{0, 5, 1024}
	for i := range 100 { // sequential requests must not be mistaken for concurrent ones
		request := bytes.Repeat([]byte("x"), sizes[i%len(sizes)])
		response, err := client.Request(t.Context(), server.host.ID(), echo, request)
		if err != nil || !bytes.Equal(response, request) {
			t.Fatalf("request %d: got %d bytes, %v, want the %d bytes echoed", i, len(response), err, len(request))
		}
	}
	if _, err := client.Request(t.Context(), server.host.ID(), echo, make([]byte, 1025)); err == nil {
		t.Error("a request of 1025 bytes succeeded, want an error")
	}
	if _, err := client.Request(t.Context(), server.host.ID(), "/other", nil); err == nil {
		t.Error("a request with an unknown protocol succeeded, want an error")
	}
	if c := server.Counts(); c.RequestsAnswered != 100 || c.RequestsRefused != 1 {
		t.Errorf("requests served = %d, rejected = %d, want 100 and 1", c.RequestsAnswered, c.RequestsRefused)
	}
	other := start(t, gossip.HostConfig{}, client.via()) // without the protocol
	eventually(t, "mesh", func() bool { return len(other.Peers()) > 0 && client.Topic(reports).Peers() == 2 })
	if _, err := client.Request(t.Context(), other.host.ID(), echo, nil); err == nil {
		t.Error("a request to a peer without the protocol succeeded, want an error")
	}
}

// Each peer is served one request at a time.
func TestConcurrentRequestFromPeerIsRejected(t *testing.T) {
	t.Parallel()
	var running, peak atomic.Int32
	release := make(chan struct{})
	server, client := startPair(t, func(ctx context.Context, _ peer.ID, request []byte) ([]byte, error) {
		peak.Store(max(peak.Load(), running.Add(1)))
		defer running.Add(-1)
		if string(request) == "wait" {
			select {
			case <-release:
			case <-ctx.Done():
			}
		}
		return request, nil
	})
	first := make(chan error, 1)
	go func() {
		_, err := client.Request(t.Context(), server.host.ID(), echo, []byte("wait"))
		first <- err
	}()
	eventually(t, "the first request", func() bool { return running.Load() == 1 })
	if _, err := client.Request(t.Context(), server.host.ID(), echo, []byte("x")); err == nil {
		t.Error("a concurrent request succeeded, want an error")
	}
	close(release)
	if err := <-first; err != nil {
		t.Errorf("the first request failed: %v", err)
	}
	if _, err := client.Request(t.Context(), server.host.ID(), echo, []byte("x")); err != nil {
		t.Errorf("a request after the first one finished failed: %v", err)
	}
	if peak.Load() != 1 {
		t.Errorf("peak concurrent handlers = %d, want 1", peak.Load())
	}
}

func TestRepeatedRejectedRequestsBanPeer(t *testing.T) {
	t.Parallel()
	for name, request := range map[string][]byte{"concurrent": {1, 'x'}, "too long": {0xff, 0x7f}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := start(t, gossip.HostConfig{}, serving(func(ctx context.Context, _ peer.ID, _ []byte) ([]byte, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}))
			a := newAttacker(t, gossip.HostConfig{}, server, false)
			var senders sync.WaitGroup
			for range 8 { // one of them may block on the first response
				senders.Go(func() {
					for i := 0; i < 500 && a.connected(); i++ {
						if s, err := a.host.NewStream(t.Context(), server.host.ID(), echo); err == nil {
							_, _ = s.Write(request)
							_, _ = s.Read(make([]byte, 1))
							_ = s.Reset()
						}
					}
				})
			}
			eventually(t, "ban", func() bool { return server.Counts().Banned == 1 })
			senders.Wait()
		})
	}
}

func TestInvalidRequestsBanPeer(t *testing.T) {
	t.Parallel()
	server, client := startPair(t, func(context.Context, peer.ID, []byte) ([]byte, error) {
		return nil, fmt.Errorf("read: %w", gossip.ErrInvalid)
	})
	for range 5 {
		if _, err := client.Request(t.Context(), server.host.ID(), echo, nil); err == nil {
			t.Error("an invalid request succeeded, want an error")
		}
	}
	eventually(t, "ban", func() bool { return server.Counts().Banned == 1 })
}

// Peers send oversized, malformed, missing or slow responses. A slow but steady response must still succeed.
func TestRequestFailsPromptlyOnBadResponse(t *testing.T) { //nolint:paralleltest // see simulate
	length := []byte{0x80, 0x80, 0x40} // maxResponse as varint
	trickle := func(every time.Duration, chunk int) func(network.Stream) {
		return func(s network.Stream) {
			_, err := s.Write(length)
			for sent := 0; err == nil && sent < maxResponse; sent += chunk {
				advance(every)
				_, err = s.Write(make([]byte, chunk))
			}
			_ = s.Close()
		}
	}
	for name, c := range map[string]struct { //nolint:paralleltest // see simulate
		respond func(network.Stream)
		within  time.Duration // 0 if the request must succeed
		want    error
	}{
		"too long":      {func(s network.Stream) { _, _ = s.Write([]byte{0xff, 0xff, 0x7f}) }, time.Second, gossip.ErrTooLarge},
		"no length":     {func(s network.Stream) { _, _ = s.Write(bytes.Repeat([]byte{0xff}, 100)) }, time.Second, nil},
		"truncated":     {func(s network.Stream) { _, _ = s.Write([]byte{5, 'x'}); _ = s.Close() }, time.Second, nil},
		"trailing data": {func(s network.Stream) { _, _ = s.Write([]byte{1, 'x', 'y'}); _ = s.Close() }, time.Second, nil},
		"reset":         {func(s network.Stream) { _ = s.Reset() }, time.Second, nil},
		"silence":       {func(network.Stream) {}, 11 * time.Second, nil},
		"never closed":  {func(s network.Stream) { _, _ = s.Write([]byte{1, 'x'}) }, 11 * time.Second, nil},
		"slow":          {trickle(time.Second, 1024), 11 * time.Second, nil},
		"steady":        {trickle(4*time.Second, 32<<10), 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(sim *simNetwork) {
				t := sim.t
				client := start(t, sim.host(1), serving(nil))
				server := startBootstrap(t, sim.host(2), client.via())
				server.host.SetStreamHandler(echo, c.respond)
				advance(time.Second)
				began := time.Now()
				response, err := client.Request(t.Context(), server.host.ID(), echo, []byte("x"))
				took := time.Since(began)
				advance(5 * time.Second) // let the peer notice that the stream ended
				switch {
				case c.within == 0:
					if err != nil || len(response) != maxResponse {
						t.Errorf("got %d bytes, %v after %v, want %d bytes", len(response), err, took, maxResponse)
					}
				case err == nil || took > c.within || c.want != nil && !errors.Is(err, c.want) || strings.Contains(err.Error(), "%!"):
					t.Errorf("error = %v after %v, want a well-formatted error within %v (sentinel: %v)",
						err, took, c.within, c.want)
				}
			})
		})
	}
}

// A peer that keeps sending requests gets 4 MiB per second after the first 32 MiB.
func TestResponsesAreRateLimitedPerPeer(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		server := start(t, sim.host(1), serving(nil))
		cfg := serving(nil)
		cfg.Bootstrap = []peer.AddrInfo{server.info()}
		client := start(t, sim.host(2), cfg)
		eventually(t, "mesh", meshed(server, client))
		began := time.Now()
		for range 400 {
			if _, err := client.Request(t.Context(), server.host.ID(), echo, []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		// The first 160 requests are free, and the rest are limited to 20 per second. Each also takes a round trip
		// or two.
		if took := time.Since(began); took < 12*time.Second || took > 400*250*time.Millisecond {
			t.Errorf("400 requests took %v, want 12s to 100s", took)
		}
	})
}

// A peer sends half a request and then stalls.
func TestCloseDoesNotWaitForPartialRequest(t *testing.T) {
	t.Parallel()
	server := start(t, gossip.HostConfig{}, serving(nil))
	a := newAttacker(t, gossip.HostConfig{}, server, false)
	s, err := a.host.NewStream(t.Context(), server.host.ID(), echo)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Write([]byte{5, 'x'}); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	server.stop()
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("stopping took %v, want at most 5s", took)
	}
}
