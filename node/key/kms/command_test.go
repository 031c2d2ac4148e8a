package kms_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/key/kms"
)

// program opens the test binary as a signing program. See TestMain.
func program(t *testing.T, behavior string) kms.Backend {
	t.Setenv("KMSTEST_PROGRAM", behavior)
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	self, err := os.Executable()
	must(t, err)
	return open(t, "command://"+self)
}

// holdConnection runs in the program's child, until the test closes the connection.
func holdConnection() {
	if conn, err := new(net.Dialer).DialContext(context.Background(), "tcp", os.Getenv("KMSTEST_ADDRESS")); err == nil {
		_, _ = io.Copy(io.Discard, conn)
	}
}

// watchChild returns a function that waits for the child's connection, which stays open while the child lives.
func watchChild(t *testing.T) func() net.Conn {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	t.Setenv("KMSTEST_ADDRESS", listener.Addr().String())
	return func() net.Conn {
		must(t, listener.SetDeadline(time.Now().Add(30*time.Second)))
		conn, err := listener.Accept()
		must(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
}

func TestCommandGetsTheDigestButNoSettings(t *testing.T) {
	t.Setenv("GP_PASSWORD", "secret")
	t.Setenv("PKCS11_TOKEN", "oracle")
	backend := program(t, "echo")
	got, err := backend.PublicKey(t.Context())
	if want := `["public-key"]  "" "oracle"`; err != nil || string(got) != want {
		t.Errorf("PublicKey = %q, %v, want %q", got, err, want)
	}
	digest := [32]byte{0, '\n', 0xff}
	got, err = backend.Sign(t.Context(), digest)
	if want := fmt.Sprintf(`["sign"] %x "" "oracle"`, digest); err != nil || string(got) != want {
		t.Errorf("Sign = %q, %v, want %q", got, err, want)
	}
}

//nolint:paralleltest // sets environment variables
func TestCommandExplainsFailures(t *testing.T) {
	for behavior, want := range map[string][]string{
		"fail":   {"sign: exit status 3", "noise login failed Aborting.)"},
		"flood":  {"printed more than 65536 bytes"},
		"silent": {"printed nothing"},
	} {
		_, err := program(t, behavior).Sign(t.Context(), [32]byte{})
		wantError(t, err, want...)
	}
}

//nolint:paralleltest // sets environment variables
func TestCommandIsKilledWithItsChildren(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no process groups")
	}
	accept, backend := watchChild(t), program(t, "hang")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() {
		_, err := backend.Sign(ctx, [32]byte{})
		result <- err
	}()
	child := accept()
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("Sign returned %v, want the context's error", err)
	}
	must(t, child.SetDeadline(time.Now().Add(10*time.Second)))
	if _, err := child.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the program's child is still running, want it killed")
	}
}

//nolint:paralleltest // sets environment variables
func TestCommandDoesNotWaitForItsChildren(t *testing.T) {
	accept := watchChild(t)
	if got, err := program(t, "detach").Sign(t.Context(), [32]byte{}); err != nil || string(got) != "signature" {
		t.Errorf("Sign = %q, %v, want the program's output", got, err)
	}
	accept()
}
