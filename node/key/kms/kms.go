// Package kms talks to the services that hold a remote key. It may use the network, the cloud SDKs and the signing
// program, and of this module only package transport.
package kms

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/gossip-price/gossip-price/global/transport"
)

const (
	// maxOutput limits the size of a response or a program's output.
	maxOutput = 64 << 10
	// httpTimeout limits the requests for credentials, which both SDKs send without the caller's deadline.
	httpTimeout = 15 * time.Second
)

// Backend is a service that holds one key. It is safe for concurrent use. The caller must verify the results.
// A call may outlast its context while it waits for credentials.
type Backend interface {
	// PublicKey returns the key as the service encodes it (DER or PEM SubjectPublicKeyInfo, or a SEC 1 point).
	PublicKey(ctx context.Context) ([]byte, error)
	// Sign returns an ECDSA signature of the digest as the service encodes it (DER, or r || s).
	Sign(ctx context.Context, digest [32]byte) ([]byte, error)
}

// Open returns the backend for a key, without using the key yet. scheme is "awskms", "gcpkms" or "command", and
// target is what follows "://". ctx covers only the call.
func Open(ctx context.Context, scheme, target string) (Backend, error) {
	switch scheme {
	case "awskms":
		return openAWS(ctx, target)
	case "gcpkms":
		return openGoogle(ctx, target)
	case "command":
		return openCommand(target)
	}
	return nil, fmt.Errorf("unknown key scheme %q: use awskms://, gcpkms:// or command://", scheme)
}

// setUpTransport guards the credentials, and turns HTTP/2 off. An HTTP/1 request that times out closes its connection,
// whereas HTTP/2 would keep sending requests over a connection that has silently died.
func setUpTransport(t *http.Transport) {
	transport.Guard(t, true)
	t.Protocols = new(http.Protocols)
	t.Protocols.SetHTTP1(true)
	t.MaxIdleConnsPerHost = 2 // each dead connection costs one failed request
	if t.TLSClientConfig != nil {
		t.TLSClientConfig.NextProtos = nil // a cloned transport already offers HTTP/2
	}
}

// brief wraps an error whose text comes from outside, so that it fits on one line of a log.
type brief struct{ error }

func (b brief) Unwrap() error { return b.error }

func (b brief) Error() string {
	// When AWS rejects a request's signature, the next paragraph quotes the request with its session token.
	text, _, _ := strings.Cut(b.error.Error(), "\n\n")
	return fmt.Sprintf("%.600s", strings.TrimRight(oneLine(text), ".:"))
}

func oneLine(text string) string {
	unprintable := func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, " "), unprintable), " ")
}

// failure returns an error with the action, its cause and the fix, which may be empty.
func failure(action string, cause error, fix string) error {
	if fix != "" {
		fix = "; " + fix
	}
	return fmt.Errorf("%s: %w%s", action, brief{cause}, fix)
}
