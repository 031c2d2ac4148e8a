// Package staticnoise implements libp2p's Noise handshake with one static key for all connections, as the
// specification (https://github.com/libp2p/specs/tree/master/noise) allows. It may use libp2p and a Noise library,
// but no other package of this module.
//
// The identity key's only part in a handshake is to sign the static key. go-libp2p generates a static key per
// connection, and signs it before it knows who is calling, so anyone could run up a KMS bill or exhaust its
// quota. Here the identity key signs once. Forward secrecy is unaffected, because it comes from the ephemeral
// keys.
package staticnoise

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"sync"

	"github.com/flynn/noise"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	libp2pnoise "github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/security/noise/pb"
	"google.golang.org/protobuf/proto"
)

const (
	signedPrefix = "noise-libp2p-static-key:"
	maxPlaintext = math.MaxUint16 - 16 // a frame has a 16-bit length, and ends with an authentication tag
)

// Transport implements sec.SecureTransport.
type Transport struct {
	self    peer.ID
	muxer   protocol.ID
	static  noise.DHKey
	payload []byte // proves that the static key belongs to self
}

// New generates a static key, and signs it with identity. muxer is the host's only stream multiplexer.
func New(identity crypto.PrivKey, muxer protocol.ID) (*Transport, error) {
	static, err := noise.DH25519.GenerateKeypair(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate Noise key: %w", err)
	}
	signature, err := identity.Sign(append([]byte(signedPrefix), static.Public...))
	if err != nil {
		return nil, fmt.Errorf("sign Noise key: %w", err)
	}
	self, idErr := peer.IDFromPrivateKey(identity)
	public, keyErr := crypto.MarshalPublicKey(identity.GetPublic())
	payload, err := proto.Marshal(&pb.NoiseHandshakePayload{
		IdentityKey: public, IdentitySig: signature, Extensions: &pb.NoiseExtensions{StreamMuxers: []string{string(muxer)}},
	})
	return &Transport{self: self, muxer: muxer, static: static, payload: payload}, errors.Join(idErr, keyErr, err)
}

// ID returns the protocol's name, which is the same as go-libp2p's.
func (*Transport) ID() protocol.ID { return libp2pnoise.ID }

// SecureInbound responds to a handshake. If expected is empty, it accepts any peer.
func (t *Transport) SecureInbound(ctx context.Context, plain net.Conn, expected peer.ID) (sec.SecureConn, error) {
	return t.secure(ctx, plain, expected, false)
}

// SecureOutbound initiates a handshake with the expected peer.
func (t *Transport) SecureOutbound(ctx context.Context, plain net.Conn, expected peer.ID) (sec.SecureConn, error) {
	return t.secure(ctx, plain, expected, true)
}

func (t *Transport) secure(ctx context.Context, plain net.Conn, expected peer.ID, initiator bool) (sec.SecureConn, error) {
	c := &conn{Conn: plain, local: t.self, remote: expected, state: network.ConnectionState{StreamMultiplexer: t.muxer}}
	stop := context.AfterFunc(ctx, func() { _ = plain.Close() })
	err := t.handshake(c, initiator)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("handshake: %w", err)
	}
	return c, nil
}

// handshake exchanges the three messages of Noise's XX pattern. The second identifies the responder, and the
// third the initiator.
func (t *Transport) handshake(c *conn, initiator bool) error {
	state, err := noise.NewHandshakeState(noise.Config{
		CipherSuite:   noise.NewCipherSuite(noise.DH25519, noise.CipherChaChaPoly, noise.HashSHA256),
		Pattern:       noise.HandshakeXX,
		Initiator:     initiator,
		StaticKeypair: t.static,
	})
	if err != nil {
		return err
	}
	for i, payload := range [][]byte{nil, t.payload, t.payload} {
		var message []byte
		if initiatorSends := i != 1; initiator == initiatorSends {
			if message, c.sending, c.receiving, err = state.WriteMessage(nil, payload); err == nil {
				err = c.writeFrame(message)
			}
		} else if message, err = c.readFrame(); err == nil {
			if message, c.receiving, c.sending, err = state.ReadMessage(nil, message); err == nil && i > 0 {
				err = c.identify(message, state.PeerStatic(), initiator || c.remote != "")
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// conn implements sec.SecureConn.
type conn struct {
	net.Conn
	local, remote peer.ID
	remoteKey     crypto.PubKey
	state         network.ConnectionState

	writing sync.Mutex // guards sending
	sending *noise.CipherState

	reading   sync.Mutex // guards the fields below
	receiving *noise.CipherState
	unread    []byte
}

// identify checks that the peer's identity has signed its static key. If mustMatch is set, that identity must
// be c.remote.
func (c *conn) identify(payload, static []byte, mustMatch bool) error {
	var claim pb.NoiseHandshakePayload
	if err := proto.Unmarshal(payload, &claim); err != nil {
		return fmt.Errorf("read the peer's payload: %w", err)
	}
	key, err := crypto.UnmarshalPublicKey(claim.GetIdentityKey())
	if err != nil {
		return fmt.Errorf("read the peer's key: %w", err)
	}
	if valid, err := key.Verify(append([]byte(signedPrefix), static...), claim.GetIdentitySig()); err != nil || !valid {
		return errors.New("the peer's signature is invalid")
	}
	id, err := peer.IDFromPublicKey(key)
	if err != nil {
		return fmt.Errorf("derive the peer's ID: %w", err)
	}
	if mustMatch && id != c.remote {
		return sec.ErrPeerIDMismatch{Expected: c.remote, Actual: id}
	}
	c.remote, c.remoteKey = id, key
	c.state.UsedEarlyMuxerNegotiation = slices.Contains(claim.GetExtensions().GetStreamMuxers(), string(c.state.StreamMultiplexer))
	if !c.state.UsedEarlyMuxerNegotiation {
		c.state.StreamMultiplexer = "" // libp2p negotiates one after the handshake
	}
	return nil
}

func (c *conn) LocalPeer() peer.ID                 { return c.local }
func (c *conn) RemotePeer() peer.ID                { return c.remote }
func (c *conn) RemotePublicKey() crypto.PubKey     { return c.remoteKey }
func (c *conn) ConnState() network.ConnectionState { return c.state }

func (c *conn) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	for len(c.unread) == 0 && len(p) > 0 {
		frame, err := c.readFrame()
		if err != nil {
			return 0, err
		}
		if c.unread, err = c.receiving.Decrypt(frame[:0], nil, frame); err != nil {
			return 0, fmt.Errorf("decrypt frame: %w", err)
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *conn) Write(p []byte) (written int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for part := range slices.Chunk(p, maxPlaintext) {
		frame, err := c.sending.Encrypt(nil, nil, part)
		if err == nil {
			err = c.writeFrame(frame)
		}
		if err != nil {
			return written, err
		}
		written += len(part)
	}
	return written, nil
}

func (c *conn) readFrame() ([]byte, error) {
	var length [2]byte
	if _, err := io.ReadFull(c.Conn, length[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint16(length[:]))
	_, err := io.ReadFull(c.Conn, frame)
	return frame, err
}

func (c *conn) writeFrame(frame []byte) error {
	_, err := c.Conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(frame))), frame...))
	return err
}
