package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-msgio"
	"golang.org/x/time/rate"
)

const (
	// A request or response must move minProgress bytes in each progressTime. Otherwise a slow peer could
	// keep a node from catching up.
	minProgress  = 64 << 10
	progressTime = 10 * time.Second

	// maxAnswering bounds the requests of all peers that are answered at once. Further ones are refused.
	maxAnswering = 32
	// responseRate and responseBurst bound the bytes of the responses to one peer. Each request costs
	// requestCost bytes extra, so a peer gets at most 20 responses a second.
	responseRate  = 4 << 20 // a second
	responseBurst = 32 << 20
	requestCost   = responseRate / 20
)

// ServeConfig is a protocol of requests and responses in a Config.
type ServeConfig struct {
	// Protocol is its full name; protocols of different networks need different names.
	Protocol string
	// MaxRequest and MaxResponse bound a request and a response, in bytes.
	MaxRequest, MaxResponse int
	// Handler answers requests.
	Handler Handler
}

// Handler answers a peer's request. It is called concurrently, but at most once at a time for a peer. With an
// error the peer gets no response. ctx ends with Network.Close, which waits for running handlers.
type Handler func(ctx context.Context, from peer.ID, request []byte) (response []byte, err error)

func byProtocol(configs []ServeConfig) map[string]ServeConfig {
	services := make(map[string]ServeConfig, len(configs))
	for _, cfg := range configs {
		services[cfg.Protocol] = cfg
	}
	return services
}

// Request sends a request to a connected peer by one of the configured protocols and returns its response.
// Send one request at a time per peer: concurrent requests are refused and eventually get the caller banned.
// A response that brings less than 64 KiB in 10 s is given up. Errors wrap ErrTooLarge for a response that is
// longer than the protocol's MaxResponse, or what libp2p returns.
func (n *Network) Request(ctx context.Context, id peer.ID, name string, request []byte) ([]byte, error) {
	cfg, ok := n.services[name]
	if !ok {
		return nil, fmt.Errorf("send request by %s: no such protocol", name)
	}
	if !speaks(n.host, id, protocol.ID(name)) { // it runs another version, or has just connected
		return nil, errors.New("send request: peer does not speak the protocol")
	}
	opening, cancel := context.WithTimeout(network.WithNoDial(ctx, "request"), progressTime)
	defer cancel()
	s, err := n.host.NewStream(opening, id, protocol.ID(name))
	if err != nil {
		return nil, fmt.Errorf("send request: %w", err)
	}
	stop := resetWhenDone(ctx, s)
	defer stop()

	response, err := roundTrip(s, request, cfg.MaxResponse)
	if err != nil {
		_ = s.Reset()
		return nil, fmt.Errorf("send request: %w", errors.Join(err, ctx.Err()))
	}
	return response, s.Close()
}

// roundTrip sends the request and reads the response. It also waits for the end of the stream, because until
// then the peer would refuse the next request.
func roundTrip(s network.Stream, request []byte, maxResponse int) ([]byte, error) {
	if err := errors.Join(writeMessage(s, request), s.CloseWrite()); err != nil {
		return nil, err
	}
	response, err := readMessage(s, maxResponse)
	if err != nil {
		return nil, err
	}
	_ = s.SetReadDeadline(time.Now().Add(progressTime))
	rest, err := io.ReadAll(io.LimitReader(s, 1))
	if len(rest) > 0 {
		err = errors.New("more than one response")
	}
	return response, err
}

// serveRequests has libp2p call serveStream for each incoming request, in a goroutine of its own.
func (n *Network) serveRequests(ctx context.Context) {
	for name, cfg := range n.services {
		n.host.SetStreamHandler(protocol.ID(name), func(s network.Stream) { n.serveStream(ctx, cfg, s) })
	}
}

// serveStream answers or refuses the request of one stream, and ends the stream.
func (n *Network) serveStream(ctx context.Context, cfg ServeConfig, s network.Stream) {
	if !n.running.TryRLock() {
		_ = s.Reset()
		return
	}
	defer n.running.RUnlock()
	stop := resetWhenDone(ctx, s)
	defer stop()

	if err := n.respond(ctx, cfg, s); err != nil {
		n.refuse(ctx, s, err)
		return
	}
	n.stats.count(func(c *Counts) { c.RequestsAnswered++ })
	_ = s.Close()
}

// requester is the state of one peer's requests. It is safe for concurrent use.
type requester struct {
	busy      atomic.Bool   // a request of the peer is being answered
	responses *rate.Limiter // of the bytes sent to the peer
}

func newRequester() *requester {
	return &requester{responses: rate.NewLimiter(responseRate, responseBurst)}
}

// respond reads the request, calls the Handler and writes its response.
func (n *Network) respond(ctx context.Context, cfg ServeConfig, s network.Stream) error {
	from := s.Conn().RemotePeer()
	if n.host.bans.has(from, time.Now()) {
		return errBanned
	}
	sender := n.limiter.ensureRequester(from)
	if !sender.busy.CompareAndSwap(false, true) {
		return errors.New("another request of the peer is being answered")
	}
	defer sender.busy.Store(false)

	// Read first, so that a peer that sends slowly holds none of the shared tokens.
	request, err := readMessage(s, cfg.MaxRequest)
	if err != nil {
		return err
	}
	select {
	case n.answering <- struct{}{}:
		defer func() { <-n.answering }()
	default:
		return errors.New("too many requests of other peers")
	}

	response, err := cfg.Handler(ctx, from, request)
	if err != nil {
		return err
	}
	if len(response) > cfg.MaxResponse {
		return ErrTooLarge
	}
	if err := sender.responses.WaitN(ctx, requestCost+len(response)); err != nil {
		return err
	}
	return writeMessage(s, response)
}

// refuse resets the stream of a request. Each refusal costs the peer something, so a flood ends in a ban.
func (n *Network) refuse(ctx context.Context, s network.Stream, cause error) {
	from := s.Conn().RemotePeer()
	if errors.Is(cause, ErrInvalid) {
		n.Penalize(from)
	} else {
		_ = n.charge(from, cost{control: 1}) // the request is refused either way
	}
	n.stats.count(func(c *Counts) { c.RequestsRefused++ })
	n.log.DebugContext(ctx, "request refused", "peer", from, "err", cause)
	_ = s.Reset()
}

// resetWhenDone interrupts a blocked read or write when ctx ends. Streams take no context.
func resetWhenDone(ctx context.Context, s network.Stream) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = s.Reset() })
}

// readMessage reads a length-prefixed message.
func readMessage(s network.Stream, maxBytes int) ([]byte, error) {
	message, err := msgio.NewVarintReaderSize(&steadyStream{Stream: s}, maxBytes).ReadMsg()
	if errors.Is(err, msgio.ErrMsgTooLarge) {
		return nil, ErrTooLarge
	}
	return message, err
}

// writeMessage writes a length-prefixed message.
func writeMessage(s network.Stream, message []byte) error {
	return msgio.NewVarintWriter(&steadyStream{Stream: s}).WriteMsg(message)
}

// steadyStream fails if minProgress bytes take longer than progressTime.
type steadyStream struct {
	network.Stream
	left int // bytes to read before the deadline is extended
}

func (s *steadyStream) Read(p []byte) (int, error) {
	if s.left <= 0 {
		s.left = minProgress
		_ = s.SetReadDeadline(time.Now().Add(progressTime))
	}
	n, err := s.Stream.Read(p)
	s.left -= n
	return n, err
}

func (s *steadyStream) Write(p []byte) (int, error) {
	written := 0
	for written < len(p) {
		end := min(len(p), written+minProgress)
		_ = s.SetWriteDeadline(time.Now().Add(progressTime))
		n, err := s.Stream.Write(p[written:end])
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
