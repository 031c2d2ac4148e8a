package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
)

const (
	loopback = "127.0.0.1"
	// portsToTry bounds the search for a free port, and with it the number of folders that demos leave.
	portsToTry = 50
)

// ports are where the parts of a demo listen.
type ports struct{ chain, node, relay int }

func hostPort(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }

func urlOf(port int) string { return "http://" + hostPort(port) }

// reservation keeps other demos off some TCP ports, also before anything listens there. It holds the UDP
// ports of the same numbers.
type reservation struct{ locks []io.Closer }

// reserveAll returns, for each preferred port, the first free one from there on.
func (r *reservation) reserveAll(ctx context.Context, preferred ports) (ports, error) {
	found := preferred
	// The relay comes before the node, so that it keeps its port if only the node's is taken.
	for _, port := range []*int{&found.chain, &found.relay, &found.node} {
		free, err := r.reserveFrom(ctx, *port)
		if err != nil {
			return ports{}, err
		}
		*port = free
	}
	return found, nil
}

func (r *reservation) reserveFrom(ctx context.Context, first int) (port int, err error) {
	last := first + portsToTry - 1
	for port = first; port <= last; port++ {
		if err = r.reserve(ctx, port); err == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("find a free port from %d to %d: %w", first, last, err)
}

func (r *reservation) reserve(ctx context.Context, port int) error {
	var system net.ListenConfig
	lock, err := system.ListenPacket(ctx, "udp", hostPort(port))
	if err != nil {
		return err
	}
	probe, err := system.Listen(ctx, "tcp", hostPort(port))
	if err != nil {
		_ = lock.Close()
		return err
	}
	r.locks = append(r.locks, lock)
	return probe.Close()
}

func (r *reservation) release() {
	for _, lock := range r.locks {
		_ = lock.Close()
	}
}
