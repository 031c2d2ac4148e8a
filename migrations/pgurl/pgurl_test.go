package pgurl_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/pgurl"
)

func TestParseReadsCredentialsAndAppliesDefaults(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		address, password, name string
		timeout                 time.Duration
	}{
		{"postgres://u:p@h/d", "p", "gossip-price", 5 * time.Second},
		{"postgresql://u:p%40%2F%3F%23@h/d", "p@/?#", "gossip-price", 5 * time.Second},
		{"postgres:///d?host=/tmp&user=u&password=p&connect_timeout=3", "p", "gossip-price", 3 * time.Second},
		{"postgres://u:p@h/d?application_name=mine", "p", "mine", 5 * time.Second},
	} {
		config, err := pgurl.Parse(c.address)
		if err != nil {
			t.Errorf("Parse(%q) = %v, want nil", c.address, err)
			continue
		}
		connection := config.ConnConfig
		if name := connection.RuntimeParams["application_name"]; name != c.name || connection.Password != c.password ||
			connection.User != "u" || connection.Database != "d" || connection.ConnectTimeout != c.timeout {
			t.Errorf("Parse(%q): user %q, password %q, database %q, name %q, timeout %v; want u, %q, d, %q, %v",
				c.address, connection.User, connection.Password, connection.Database, name, connection.ConnectTimeout,
				c.password, c.name, c.timeout)
		}
	}
}

// The test inserts every ASCII character in and around a URL's password.
func TestParseErrorsHidePassword(t *testing.T) {
	t.Parallel()
	const secret = "hunter2"
	rejected := 0
	for c := range 128 {
		for _, address := range []string{
			"postgres://u:" + string(rune(c)) + secret + "@h/d",
			"postgres://u:" + secret + string(rune(c)) + "@h/d",
			"postgres://u:" + secret + "@" + string(rune(c)) + "h/d?sslmode=perhaps",
			"postgres://h/d?user=u&password=" + secret + string(rune(c)) + "&sslmode=perhaps",
		} {
			_, err := pgurl.Parse(address)
			if err == nil {
				continue
			}
			rejected++
			if !errors.Is(err, global.ErrMalformed) || strings.Contains(err.Error(), secret) {
				t.Errorf("Parse(%q) = %v, want ErrMalformed without the password", address, err)
			}
		}
	}
	if rejected < 256 {
		t.Errorf("%d URLs were rejected, want at least the 256 with an invalid sslmode", rejected)
	}
}

func TestParseErrorNamesTheCause(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"postgres://u:p@h/d?sslmode=perhaps":                                 "sslmode is invalid; expected postgres://USER",
		"postgres://u:p@h/d?sslmode=verify-full&sslrootcert=/nowhere/ca.pem": "open /nowhere/ca.pem: no such file or directory",
	} {
		if _, err := pgurl.Parse(address); !strings.Contains(fmt.Sprint(err), want) ||
			!strings.Contains(want, "USER") && strings.Contains(err.Error(), "USER") {
			t.Errorf("Parse = %v, want %q", err, want)
		}
	}
}

// pgx would resolve the rest of the password as a host name, and show it in its error.
func TestParseRejectsUnescapedAtInPassword(t *testing.T) {
	t.Parallel()
	if _, err := pgurl.Parse("postgres://u:p@ssword@h/d"); !strings.Contains(fmt.Sprint(err), "%40 for @") {
		t.Errorf("Parse = %v, want advice to escape the @", err)
	}
}
