//go:build slow

package gossip_test

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/gossip-price/gossip-price/gossip"
)

// 200 connections each send one handshake byte per second, while an honest peer connects. libp2p times out a
// handshake after 15 s, so the test takes that long.
func TestSlowHandshakesTimeOutAndBlockNobody(t *testing.T) {
	t.Parallel()
	const conns, handshake = 200, 15 * time.Second
	target := start(t, gossip.HostConfig{}, gossip.Config{})
	addr, err := manet.ToNetAddr(target.host.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	var ended sync.WaitGroup
	for range conns {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), addr.Network(), addr.String())
		if err != nil {
			t.Fatal(err)
		}
		if err := conn.SetDeadline(began.Add(handshake + timeout)); err != nil {
			t.Fatal(err)
		}
		ended.Go(func() {
			defer conn.Close()
			io.Copy(io.Discard, conn) //nolint:errcheck // until the target closes it
			if took := time.Since(began); took > handshake+timeout/2 {
				t.Errorf("a connection stayed open for %v, want at most %v", took, handshake+timeout/2)
			}
		})
		ended.Go(func() {
			ticker := time.NewTicker(time.Second)
			defer ticker.Stop()
			for _, b := range []byte("\x13/multistream/1.0.0\n\x07/noise\n" + strings.Repeat("\x00", 60)) {
				if _, err := conn.Write([]byte{b}); err != nil {
					return
				}
				<-ticker.C
			}
		})
	}
	honest := start(t, gossip.HostConfig{}, target.via())
	eventually(t, "an honest peer beside 200 slow ones", meshed(target, honest))
	ended.Wait()
	honest.publish(t, "still connected")
	eventually(t, "delivery", received("still connected", target))
}
