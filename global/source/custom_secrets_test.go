package source_test

import (
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/global/transport"
)

// The address is checked first, so the test opens no connection.
func TestSourceSendsNoSecretInPlainTextToAPublicAddress(t *testing.T) {
	t.Parallel()
	const api = `price: $.p, url: "http://192.0.2.7/{BASE}`
	for _, keys := range []string{
		api + `?k=${KEY}"`,
		api + `?apikey=hunter2"`,
		api + `?k=hunter2"`,
		api + `", body: '{"k": "hunter2"}'`,
		api + `", headers: {X-Client: "${KEY}"}`,
		api + `", headers: {Authorization: "Bearer hunter2"}`,
		api + `", headers: {X-Client: hunter2}`,
		api + `", body: '{"k": "${KEY}"}'`,
		api + `", body: '{"password": "hunter2"}'`,
		`price: $.p, url: "http://app:hunter2@192.0.2.7/{BASE}"`,
		`rpc: "http://192.0.2.7/hunter2", chain_id: 1, contract: "0x` + strings.Repeat("1", 40) + `", ` +
			`call: "rate()", decimals: 18, pair: ACME-USD`,
	} {
		text := "sources: {fund: {" + keys + "}}\npairs: {ACME-USD: {sources: [fund]}}"
		t.Run(keys, func(t *testing.T) {
			t.Parallel()
			market := source.New(withFeeds(t, source.Config{Now: time.Now}, text))
			defer market.Close()
			err := market.Fetch(t.Context(), []price.Pair{"ACME-USD"}, func(price.Quote) {})
			if err == nil || !strings.Contains(err.Error(), transport.ErrPlainText.Error()) {
				t.Errorf("got %v, want %v", err, transport.ErrPlainText)
			}
		})
	}
}

func TestSourceWithoutASecretNeedsNoTLS(t *testing.T) {
	t.Parallel()
	c := withFeeds(t, source.Config{}, `
sources:
  fund: {url: "http://192.0.2.7/v1/nav", headers: {Accept: "*/*"}, pair: ACME-USD, price: $.p}
pairs:
  ACME-USD: {sources: [fund]}`)
	if c.Feeds.Source("fund").HasSecret() {
		t.Error("HasSecret = true, want false")
	}
}
