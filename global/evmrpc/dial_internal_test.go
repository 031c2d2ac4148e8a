package evmrpc

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/gossip-price/gossip-price/global/transport"
)

// A wrong URL could return a response that doesn't fit in memory.
func TestRPCResponseSizeIsLimited(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, maxResponse+1))
	}))
	defer server.Close()
	connection, err := Dial(server.URL, 0)
	if err != nil {
		t.Fatal(err)
	}
	err = connection.CallContext(t.Context(), new(string), "eth_chainId")
	if tooLong, ok := errors.AsType[*http.MaxBytesError](err); !ok || tooLong.Limit != maxResponse {
		t.Errorf("error = %v, want a MaxBytesError after %d bytes", err, maxResponse)
	}
}

// A server that has started failing must not keep the relay's connection, or its new address is never found.
func TestRPCReconnectsAfterFailure(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Client", r.RemoteAddr)
		w.WriteHeader(http.StatusBadGateway)
	}))
	t.Cleanup(server.Close)
	client := newHTTPClient(0, false)
	connections := map[string]bool{}
	for range 3 {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, http.NoBody)
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		connections[response.Header.Get("Client")] = true
	}
	if len(connections) != 3 {
		t.Errorf("3 failed requests used %d connections, want 3", len(connections))
	}
}

// The address is checked first, so the test opens no connection.
func TestKeyIsNotSentInPlainTextToAPublicAddress(t *testing.T) {
	t.Parallel()
	redirect := httptest.NewServer(http.RedirectHandler("http://192.0.2.7/key", http.StatusTemporaryRedirect))
	defer redirect.Close()
	for _, url := range []string{"http://192.0.2.7/v2/key", "http://192.0.2.7?k=1", "http://u:p@192.0.2.7", redirect.URL + "/key"} {
		connection, err := Dial(url, 0)
		if err == nil {
			err = connection.CallContext(t.Context(), new(string), "eth_chainId")
		}
		if !errors.Is(err, transport.ErrPlainText) {
			t.Errorf("%s: got %v, want %v", url, err, transport.ErrPlainText)
		}
	}
	if url := "http://192.0.2.7:8545/"; MayHaveKey(url) {
		t.Errorf("MayHaveKey(%s) = true, want false", url)
	}
}
