package gossip_test

import (
	"errors"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/gossip"
)

// A message that failed because there were no peers must be delivered when it is published again.
func TestPublishFailsIfTooLargeOrWithoutPeers(t *testing.T) {
	t.Parallel()
	a := start(t, gossip.HostConfig{}, gossip.Config{})
	if err := a.Topic(reports).Publish(t.Context(), make([]byte, 1025)); !errors.Is(err, gossip.ErrTooLarge) {
		t.Errorf("Publish of 1025 bytes = %v, want %v", err, gossip.ErrTooLarge)
	}
	if err := a.Topic(reports).Publish(t.Context(), []byte("x")); !errors.Is(err, gossip.ErrNoPeers) {
		t.Fatalf("Publish without peers = %v, want %v", err, gossip.ErrNoPeers)
	}
	b := start(t, gossip.HostConfig{}, a.via())
	eventually(t, "mesh", meshed(a, b))
	a.publish(t, "x") // the failed publish must not have marked these bytes as seen
	eventually(t, "b to receive the republished message", received("x", b))
}

func TestSameBytesAreDeliveredOnEachTopic(t *testing.T) {
	t.Parallel()
	const other = "/gossip-price/2/test/observations"
	var boxes [2]inbox
	topics := func() []gossip.TopicConfig {
		return []gossip.TopicConfig{{Name: reports, MaxBytes: 64}, {Name: other, MaxBytes: 64}}
	}
	cfg := gossip.Config{Topics: topics()}
	cfg.Topics[0].Validate, cfg.Topics[1].Validate = boxes[0].validate, boxes[1].validate
	a := start(t, gossip.HostConfig{}, cfg)
	cfg = a.via()
	cfg.Topics = topics()
	b := start(t, gossip.HostConfig{}, cfg)
	eventually(t, "mesh", func() bool { return b.Topic(reports).Peers() == 1 && b.Topic(other).Peers() == 1 })
	for _, topic := range []string{reports, other} {
		if err := b.Topic(topic).Publish(t.Context(), []byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "both", func() bool { return boxes[0].count("x") == 1 && boxes[1].count("x") == 1 })
}

func TestArrivedNamesSenderOfPeersMessagesOnly(t *testing.T) {
	t.Parallel()
	senders := make(chan peer.ID, 2)
	a := start(t, gossip.HostConfig{}, gossip.Config{})
	cfg := a.via()
	cfg.Topics = []gossip.TopicConfig{{Name: reports, MaxBytes: 64, Arrived: func(from peer.ID, _ []byte) { senders <- from }}}
	b := start(t, gossip.HostConfig{}, cfg)
	eventually(t, "mesh", meshed(a, b))
	b.publish(t, "own")
	a.publish(t, "x")
	eventually(t, "b to receive the message", received("x", b))
	if len(senders) != 1 {
		t.Fatalf("Arrived was called %d times, want once", len(senders))
	}
	if got := <-senders; got != a.host.ID() {
		t.Errorf("the sender is %s, want %s", got, a.host.ID())
	}
}

func TestCloseWaitsForValidators(t *testing.T) {
	t.Parallel()
	running, free := make(chan struct{}), make(chan struct{})
	slow := func([]byte) error {
		close(running)
		<-free
		return nil
	}
	a := start(t, gossip.HostConfig{}, gossip.Config{})
	cfg := a.via()
	cfg.Topics = []gossip.TopicConfig{{Name: reports, MaxBytes: 64, Validate: slow}}
	b := start(t, gossip.HostConfig{}, cfg)
	eventually(t, "mesh", meshed(a, b))
	a.publish(t, "x")
	<-running
	closed := make(chan error, 1)
	go func() { closed <- b.Close() }()
	eventually(t, "closing", func() bool {
		return errors.Is(b.Topic(reports).Publish(t.Context(), []byte("y")), gossip.ErrClosed)
	})
	select {
	case err := <-closed:
		t.Errorf("Close returned %v while a validator was running, want it to wait", err)
	default:
	}
	close(free)
	if err := <-closed; err != nil {
		t.Errorf("Close: %v", err)
	}
}
