// Command idle is the baseline for a node's idle memory and CPU usage: a bare libp2p host with gossipsub and
// a DHT. It connects to the addresses in its arguments, prints its own address, and waits to be killed.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/libp2p/go-libp2p"
	dht "github.com/libp2p/go-libp2p-kad-dht"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
)

func main() {
	ctx := context.Background()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.Transport(tcp.NewTCPTransport),
		libp2p.Security(noise.ID, noise.New), libp2p.Muxer(yamux.ID, yamux.DefaultTransport),
		libp2p.DisableRelay(), libp2p.DisableMetrics())
	check(err)
	_, err = dht.New(h, dht.ProtocolPrefix("/idle"), dht.Mode(dht.ModeServer), dht.DisableProviders(), dht.DisableValues())
	check(err)
	ps, err := pubsub.NewGossipSub(ctx, h)
	check(err)
	topic, err := ps.Join("idle")
	check(err)
	_, err = topic.Relay()
	check(err)
	for _, address := range os.Args[1:] {
		info, err := peer.AddrInfoFromString(address)
		check(err)
		check(h.Connect(ctx, *info))
	}
	fmt.Printf("%s/p2p/%s\n", h.Addrs()[0], h.ID())
	select {}
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
