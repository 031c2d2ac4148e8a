package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-msgio"
	"golang.org/x/time/rate"
)

const (
	// A request or response must transfer minProgress bytes every progressTime. Otherwise a slow peer could
	// keep a node from catching up.
	minProgress  = 64 << 10
	progressTime = 10 * time.Second

	// maxServing limits concurrent requests across all peers. Requests above the limit are rejected.
	maxServing = 32
	// responseRate and responseBurst limit the response bytes sent to one peer. Each request is charged an
	// extra requestCost bytes, which limits a peer to 20 responses per second.
	responseRate  = 4 << 20 // per second
	responseBurst = 32 << 20
	requestCost   = responseRate / 20
)

// ServeConfig configures a request-response protocol.
type ServeConfig struct {
	// Protocol is the full protocol ID. It must differ between networks.
	Protocol string
	// MaxRequest and MaxResponse are the size limits, in bytes.
	MaxRequest, MaxResponse int
	// Handler serves incoming requests.
	Handler Handler
	// Independent lets a peer have a request in progress on this protocol while it has one on another.
	Independent bool
}

// Handler serves a peer's request. It is called concurrently, but for only one request per peer at a time. If
// it returns an error, the peer gets no response. Network.Close cancels ctx and waits for running handlers.
type Handler func(ctx context.Context, from peer.ID, request []byte) (response []byte, err error)

// Request sends a request to a connected peer over one of the configured protocols and returns the response.
// Send only one request per peer at a time: the peer rejects concurrent requests and eventually bans the
// caller. The request fails if the response arrives at less than 64 KiB per 10 s. Errors wrap ErrTooLarge if
// the response exceeds the protocol's MaxResponse, or the underlying libp2p error.
func (n *Network) Request(ctx context.Context, id peer.ID, name string, request []byte) ([]byte, error) {
	cfg, ok := n.services[name]
	if !ok {
		return nil, fmt.Errorf("send request: unknown protocol %s", name)
	}
	if !speaks(n.host, id, protocol.ID(name)) { // it runs a different version, or has only just connected
		return nil, errors.New("send request: peer does not support the protocol")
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

// roundTrip sends the request and reads the response. It also waits for the peer to close the stream, because
// until then the peer would reject the next request.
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
		err = errors.New("unexpected data after the response")
	}
	return response, err
}

// serveRequests registers the stream handlers. libp2p runs each incoming request in its own goroutine.
func (n *Network) serveRequests(ctx context.Context) {
	for name, cfg := range n.services {
		n.host.SetStreamHandler(protocol.ID(name), func(s network.Stream) { n.serveStream(ctx, cfg, s) })
	}
}

// serveStream serves or rejects the request on a stream, and then closes the stream.
func (n *Network) serveStream(ctx context.Context, cfg ServeConfig, s network.Stream) {
	if !n.running.TryRLock() {
		_ = s.Reset()
		return
	}
	defer n.running.RUnlock()
	stop := resetWhenDone(ctx, s)
	defer stop()

	if err := n.respond(ctx, cfg, s); err != nil {
		n.reject(ctx, s, err)
		return
	}
	n.stats.count(func(c *Counts) { c.RequestsAnswered++ })
	_ = s.Close()
}

// requester is the state of one peer's requests. It is safe for concurrent use.
type requester struct {
	busy      sync.Map      // requests being served: by protocol if that is independent, otherwise under ""
	responses *rate.Limiter // limits the bytes sent to the peer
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
	lane := ""
	if cfg.Independent {
		lane = cfg.Protocol
	}
	if _, busy := sender.busy.LoadOrStore(lane, true); busy {
		return errors.New("peer already has a request in progress")
	}
	defer sender.busy.Delete(lane)

	// Read the request before taking a semaphore slot, so that a slow sender cannot tie one up.
	request, err := readMessage(s, cfg.MaxRequest)
	if err != nil {
		return err
	}
	select {
	case n.serving <- struct{}{}:
		defer func() { <-n.serving }()
	default:
		return errors.New("too many concurrent requests")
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

// reject resets a request's stream. Every rejection is charged to the peer, so flooding leads to a ban.
func (n *Network) reject(ctx context.Context, s network.Stream, cause error) {
	from := s.Conn().RemotePeer()
	if errors.Is(cause, ErrInvalid) {
		n.Penalize(from)
	} else {
		_ = n.charge(from, cost{control: 1}) // the request is rejected either way
	}
	n.stats.count(func(c *Counts) { c.RequestsRefused++ })
	n.log.DebugContext(ctx, "request rejected", "peer", from, "err", cause)
	_ = s.Reset()
}

// resetWhenDone interrupts blocked reads and writes when ctx is canceled, since streams don't accept a
// context.
func resetWhenDone(ctx context.Context, s network.Stream) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = s.Reset() })
}

// readMessage reads a length-prefixed message.
func readMessage(s network.Stream, maxBytes int) ([]byte, error) {
	message, err := msgio.NewVarintReaderSize(&progressStream{Stream: s}, maxBytes).ReadMsg()
	if errors.Is(err, msgio.ErrMsgTooLarge) {
		return nil, ErrTooLarge
	}
	return message, err
}

// writeMessage writes a length-prefixed message.
func writeMessage(s network.Stream, message []byte) error {
	return msgio.NewVarintWriter(&progressStream{Stream: s}).WriteMsg(message)
}

// progressStream is a stream that times out if transferring minProgress bytes takes longer than progressTime.
type progressStream struct {
	network.Stream
	left int // bytes to read before the deadline is extended
}

func (s *progressStream) Read(p []byte) (int, error) {
	if s.left <= 0 {
		s.left = minProgress
		_ = s.SetReadDeadline(time.Now().Add(progressTime))
	}
	n, err := s.Stream.Read(p)
	s.left -= n
	return n, err
}

func (s *progressStream) Write(p []byte) (int, error) {
	written := 0
	for chunk := range slices.Chunk(p, minProgress) {
		_ = s.SetWriteDeadline(time.Now().Add(progressTime))
		n, err := s.Stream.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
