package relay

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// A wrong URL may answer with more than there is memory for.
func TestAnswersAreBounded(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, maxRPCResponse+1))
	}))
	defer server.Close()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	client := newHTTPClient()
	client.Timeout = 0 // the machine may be slow
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	read, err := io.Copy(io.Discard, response.Body)
	if _, tooLong := errors.AsType[*http.MaxBytesError](err); !tooLong || read != maxRPCResponse {
		t.Errorf("read %d bytes: %v", read, err)
	}
}
