package transport_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/transport"
)

var errDialed = errors.New("dialed")

// send opens no connection to a public address: the guard checks before it connects, and the other dialer is a fake.
func send(t *testing.T, address, proxy string, hasSecret bool, header http.Header) error {
	t.Helper()
	template := &http.Transport{
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return nil, errDialed },
		DisableKeepAlives: true,
	}
	if proxy != "" {
		template.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(proxy) }
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	request.Header = header
	response, err := (&http.Client{Transport: transport.Guard(template, hasSecret).Clone()}).Do(request)
	if err == nil {
		_ = response.Body.Close()
	}
	return err
}

func TestGuardKeepsSecretsOffPublicNetworks(t *testing.T) {
	t.Setenv("PLAINTEXT_HOSTS", "192.0.2.8, Allowed.invalid")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "http://192.0.2.7/", http.StatusTemporaryRedirect)
		}
	}))
	defer server.Close()
	local, stopped := server.Listener.Addr().String(), transport.ErrPlainText
	for _, test := range []struct {
		address, proxy string
		hasSecret      bool
		want           error
	}{
		{"http://192.0.2.7", "", true, stopped},
		{"HTTP://[2001:db8::7]:8545", "", true, stopped},
		{"http://[::ffff:192.0.2.7]", "", true, stopped},
		{"http://u:p@192.0.2.7", "", false, stopped},
		{server.URL + "/moved", "", true, stopped},
		{"http://192.0.2.7", "", false, errDialed},
		{"https://192.0.2.7", "", true, errDialed},
		{"http://192.0.2.8", "", true, errDialed},
		{"http://allowed.invalid:81", "", true, errDialed},
		{server.URL, "", true, nil},
		{strings.Replace(server.URL, "127.0.0.1", "localhost", 1), "", true, nil},

		{"http://192.0.2.7", server.URL, true, stopped},
		{"http://192.0.2.7", "https://" + local, true, stopped},
		{"http://10.0.0.7", "http://192.0.2.7", true, stopped},
		{"http://192.0.2.8", "http://u:p@192.0.2.7", true, stopped},
		{"https://192.0.2.9", "http://u:p@192.0.2.7:3128", false, stopped},
		{"https://192.0.2.9", "socks5://u:p@192.0.2.7", false, stopped},
		{"https://192.0.2.9", "http://192.0.2.7", true, errDialed},
		{"https://192.0.2.9", "https://u:p@192.0.2.7", true, errDialed},
		{"https://192.0.2.9", "http://u:p@192.0.2.8", true, errDialed},
		{"http://10.0.0.7", server.URL, true, nil},
		{"http://192.0.2.7", "http://u:p@" + local, false, nil},
	} {
		if err := send(t, test.address, test.proxy, test.hasSecret, http.Header{}); !errors.Is(err, test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func TestGuardRecognizesLiteralCredentials(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		path, header string
		want         error
	}{
		{"/", "Authorization", transport.ErrPlainText},
		{"/", "Cookie", transport.ErrPlainText},
		{"/", "X-Cmc_pro_api_key", transport.ErrPlainText},
		{"/", "X-Token", transport.ErrPlainText},
		{"/?a=1&apikey=x", "Accept", transport.ErrPlainText},
		{"/?token=c0ffee1234567890", "Accept", transport.ErrPlainText},
		{"/v6/c0ffee1234567890c0ffee12/latest", "Accept", transport.ErrPlainText},
		{"/?token=ETH&key=ETH-USDT&to=a@b", "Accept", errDialed},
		{"/tokens/0xC02aaA39b223FE8D0A0e5C4F27eAD9083C756Cc2", "Accept", errDialed},
		{"/?token=0xC02aaA39b223FE8D0A0e5C4F27eAD9083C756Cc2", "X-Client", errDialed},
	} {
		if err := send(t, "http://192.0.2.7"+test.path, "", false, http.Header{test.header: {"x"}}); !errors.Is(err, test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func TestIsPrivate(t *testing.T) {
	t.Parallel()
	for want, addresses := range map[bool]string{
		true:  "127.0.0.2:1 0.0.0.0:1 10.0.0.7:1 100.64.0.7:1 172.18.0.2:1 192.168.0.7:1 [::1]:1 [fd00::7]:1 [fe80::7%eth0]:1",
		false: "192.0.2.7:1 100.128.0.7:1 172.32.0.2:1 [2001:db8::7]:1 [::ffff:192.0.2.7]:1 localhost:1",
	} {
		for address := range strings.FieldsSeq(addresses) {
			if got := transport.IsPrivate(address); got != want {
				t.Errorf("IsPrivate(%s) = %t, want %t", address, got, want)
			}
		}
	}
}
