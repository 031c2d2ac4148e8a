package api

import (
	"net/http"
	"testing"
)

// nodehttp tests how a request chooses between the direct route and a proxy.
func TestOnlyAnHTTPSNodeMayUseTheEnvironmentsProxy(t *testing.T) {
	t.Setenv("HTTP_PROXY", "http://proxy.invalid")
	t.Setenv("HTTPS_PROXY", "http://proxy.invalid")
	t.Setenv("NO_PROXY", "private.invalid")
	for url, want := range map[string]bool{"https://node.invalid": false, "https://private.invalid": true, "http://node.invalid": true} {
		if _, isDirect := NewClient(url).http.Transport.(*http.Transport); isDirect != want {
			t.Errorf("%s: the transport has only the direct route: %t, want %t", url, isDirect, want)
		}
	}
}
