package pgurl_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/pgurl"
	"github.com/gossip-price/gossip-price/test/message"
)

// The server rejects a connection that sends one of libpq's client options as a setting.
func TestClientOptionsAreNotSentToTheServer(t *testing.T) {
	t.Parallel()
	for _, options := range []string{
		"keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3", "keepalives=0",
		"gssencmode=disable", "gssencmode=prefer&gsslib=gssapi&gssdelegation=0", "sslcompression=0", "requiressl=0",
		"sslcrl=&sslcrldir=&requirepeer=", "ssl_min_protocol_version=TLSv1.2&ssl_max_protocol_version=TLSv1.3",
		"load_balance_hosts=random", "fallback_application_name=mine", "client_encoding=auto", "hostaddr=192.0.2.7",
		"oauth_client_secret=hunter2",
	} {
		for _, address := range []string{
			"postgres://u:p@h/d?search_path=s&" + options,
			"host=h search_path=s " + strings.ReplaceAll(strings.ReplaceAll(options+"&", "=&", "=''&"), "&", " "),
		} {
			config, err := pgurl.Parse(address)
			if err != nil {
				t.Errorf("Parse(%q) = %v, want nil", address, err)
				continue
			}
			sent := slices.Sorted(maps.Keys(config.ConnConfig.RuntimeParams))
			if want := []string{"application_name", "datestyle", "search_path"}; !slices.Equal(sent, want) {
				t.Errorf("Parse(%q) sends the settings %q, want %q", address, sent, want)
			}
		}
	}
}

// Postgres rejects these, so they are never ignored in silence. A pooler may be set up to ignore them.
func TestUnenforceableOptionsAreLeftToTheServer(t *testing.T) {
	t.Parallel()
	for _, option := range []string{
		"gssencmode=require", "gssencmode=requier", "requiressl=1", "sslcrl=crl.pem", "sslcrldir=crl", "requirepeer=postgres",
	} {
		config, err := pgurl.Parse("postgres://u:p@h/d?" + option)
		if err != nil {
			t.Fatalf("%s: %v", option, err)
		}
		if name, want, _ := strings.Cut(option, "="); config.ConnConfig.RuntimeParams[name] != want {
			t.Errorf("%s: the server gets %v, want the option among them", option, config.ConnConfig.RuntimeParams)
		}
	}
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	t.Parallel()
	for option, want := range map[string]string{
		"ssl_min_protocol_version=TLSv9": "ssl_min_protocol_version…TLSv1.3",
		"hostaddr=192.0.2.7,192.0.2.8":   "hostaddr…remove",
		"hostaddr=192.0.2.7&host=/tmp":   "hostaddr…remove",
	} {
		_, err := pgurl.Parse("postgres://u:hunter2@h/d?" + option)
		if text := fmt.Sprint(err); !errors.Is(err, global.ErrMalformed) || !message.Mentions(text, want) ||
			strings.Contains(text, "hunter2") {
			t.Errorf("%s: Parse = %v, want ErrMalformed with %q and without the password", option, err, want)
		}
	}
}

// A pool rebuilds the TLS settings for each connection.
func TestTLSVersionsApplyToEveryHostAndConnection(t *testing.T) {
	t.Parallel()
	config, err := pgurl.Parse("postgres://u:p@a,b/d?sslmode=require&ssl_min_protocol_version=tlsv1.3")
	if err != nil {
		t.Fatal(err)
	}
	pooled := config.ConnConfig.Copy()
	if err := config.BeforeConnect(t.Context(), pooled); err != nil {
		t.Fatal(err)
	}
	for i, settings := range []*tls.Config{
		config.ConnConfig.TLSConfig, config.ConnConfig.Fallbacks[0].TLSConfig, pooled.TLSConfig, pooled.Fallbacks[0].TLSConfig,
	} {
		if settings.MinVersion != tls.VersionTLS13 {
			t.Errorf("configuration %d: minimum version %#x, want TLS 1.3", i, settings.MinVersion)
		}
	}
}

func TestHostaddrIsDialedInPlaceOfTheHost(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	config, err := pgurl.Parse("postgres://u:p@db.invalid/d?hostaddr=127.0.0.1&keepalives_idle=30&fallback_application_name=mine")
	if err != nil {
		t.Fatal(err)
	}
	connection := config.ConnConfig
	if got, err := connection.LookupFunc(t.Context(), connection.Host); err != nil || !slices.Equal(got, []string{"127.0.0.1"}) {
		t.Errorf("%s resolves to %q, %v; want 127.0.0.1", connection.Host, got, err)
	}
	if name := connection.RuntimeParams["application_name"]; name != "mine" || connection.TLSConfig.ServerName != "db.invalid" {
		t.Errorf("application %q, TLS server name %q; want mine and db.invalid", name, connection.TLSConfig.ServerName)
	}
	conn, err := connection.DialFunc(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatalf("dial with keepalives = %v, want nil", err)
	}
	_ = conn.Close()
}

func TestEachHostGetsItsHostaddr(t *testing.T) {
	t.Parallel()
	config, err := pgurl.Parse("postgres://u:p@a.invalid,b.invalid/d?hostaddr=127.0.0.1,127.0.0.2")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := config.ConnConfig.LookupFunc(t.Context(), "b.invalid"); err != nil || !slices.Equal(got, []string{"127.0.0.2"}) {
		t.Errorf("b.invalid resolves to %q, %v; want 127.0.0.2", got, err)
	}
}
