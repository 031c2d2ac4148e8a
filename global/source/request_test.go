package source_test

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/source"
)

// A response that jq can read should work here too.
func TestAPISourceAcceptsSlightlyInvalidJSON(t *testing.T) {
	t.Parallel()
	expectReadings(t, []reading{
		{"price: $.p", "\ufeff" + `{"p": 7}`, "7"},
		{"price: $.p", `{"p": 7}` + "\x00", "7"},
		{"price: $.p", `{"a": NaN, "b": [-Infinity, Infinity], "c": "caf` + "\xe9" + `", "p": 7}`, "7"},
		{`price: "$[?@.id == 'NaN'].p"`, `[{"note": "\" NaN \\", "a": NaN, "id": "NaN", "p": 7}]`, "7"},
		{"price: $.p", `{"p": .5}`, "0.5"},
		{"price: $.p", `{"p": +07.}`, "7"},
		{"price: $.p", `{"p": NaN}`, "$.p is not a positive decimal"},
		{"price: $.p, halt_if: $.h", `{"p": 7, "h": NaN}`, "can't be compared"},
		{"price: $.p", `{"p": 7, "a": None}`, "not JSON"},
		{"price: $.p", `{"p": 7} {"p": 8}`, "not JSON"},
		{"price: $.p", `{"p": 7.`, "not JSON"},
	})
	for status, want := range map[int]string{201: "7", 203: "7", 204: "not JSON"} {
		synctest.Test(t, func(t *testing.T) {
			newAPIMarket(t, "price: $", respondWith(status, "7")).expect(t, "ACME-USD", want)
		})
	}
}

func TestConfiguredHeadersDontBreakTheTransport(t *testing.T) {
	t.Parallel()
	for headers, want := range map[string]string{
		`accept-encoding: "deflate, gzip, br"`: "api.test [gzip] []",
		"Accept-Encoding: identity":            "api.test [identity] []",
		"Content-Length: 99, Upgrade: h2c":     "api.test [gzip] []",
		"host: other.test":                     "other.test [gzip] []",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := withFeeds(t, source.Config{Sources: []string{"api"}},
				`sources: {api: {url: "http://api.test/{base}", price: $, headers: {`+headers+`}}}`)
			newTestMarket(t, c, func(w http.ResponseWriter, r *http.Request) {
				if got := fmt.Sprint(r.Host, " ", r.Header["Accept-Encoding"], r.Header["Upgrade"]); got != want {
					t.Errorf("%s: got the host, encoding and upgrade %s, want %s", headers, got, want)
				}
				if r.Header.Get("Accept-Encoding") == "identity" {
					fmt.Fprint(w, 7)
					return
				}
				w.Header().Set("Content-Encoding", "gzip")
				compressed := gzip.NewWriter(w)
				fmt.Fprint(compressed, 7)
				_ = compressed.Close()
			}).expect(t, "ACME-USD", "7")
		})
	}
}

func TestRemedyMentionsTheKeyOnlyIfItMayBeWrong(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]bool{401: true, 403: true, 500: false, 503: false} {
		synctest.Test(t, func(t *testing.T) {
			q := newAPIMarket(t, "price: $", respondWith(status, "")).expect(t, "ACME-USD", fmt.Sprint("status ", status))
			failure, _ := errors.AsType[interface {
				error
				Remedy() string
			}](q.Sources[0].Err)
			if got := failure.Remedy(); got == "" || strings.Contains(got, "API key") != want {
				t.Errorf("status %d: got the remedy %q, want one that mentions the API key: %t", status, got, want)
			}
		})
	}
}

func TestMaxAgeAppliesToABuiltInExchange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		maxAge         string
		cached, quoted time.Duration
		want           string
	}{
		{"5m", 4 * time.Minute, 4 * time.Minute, "7"},
		{"5m", 6 * time.Minute, 0, "cached for 6m0s (limit 5m0s)"},
		{"5m", 0, 6 * time.Minute, "stale price"},
		{"30s", 0, time.Minute, "stale price"},
	} {
		synctest.Test(t, func(t *testing.T) {
			settings := withFeeds(t, source.Config{Sources: []string{"bitstamp"}}, "sources: {bitstamp: {max_age: "+c.maxAge+"}}")
			newTestMarket(t, settings, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Age", fmt.Sprint(c.cached.Seconds()))
				fmt.Fprintf(w, `{"bid": "7", "ask": "7", "timestamp": "%d"}`, time.Now().Add(-c.quoted).Unix())
			}).expect(t, "ETH-USD", c.want)
		})
	}
}

func TestRotatedSecretIsSent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		secret := "1"
		file, problems := feeds.Parse(`sources: {api: {url: "http://api.test/{base}?k=${K}", headers: {K: "${K}"}, `+
			`body: "${K}", price: $}}`, feeds.Settings{Secret: func(string) (string, error) { return secret, nil }})
		if problems != nil {
			t.Fatal(problems)
		}
		w := newTestMarket(t, source.Config{Sources: []string{"api"}, Feeds: file}, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			fmt.Fprint(w, r.URL.Query().Get("k")+r.Header.Get("K")+string(body))
		})
		w.expect(t, "ACME-USD", "111")
		secret = token + "\n2"
		w.expect(t, "ACME-USD", "contains a line break")
		w.checkNoSecret(t)
		secret = "2"
		w.expect(t, "ACME-USD", "222")
	})
}
