package input_test

import (
	"net/url"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global/input"
)

func TestHTTPURLAcceptsOnlyOneValidHTTPURL(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"http://node", "HTTPS://[::1]:9000/", "http://:9000", "https://me:p@$s@rpc/v3?key=1", "http://a:80/@b",
	} {
		if got, err := input.HTTPURL(" " + text + "\r\n"); got != text {
			t.Errorf("HTTPURL(%q) = %q, %v, want it unchanged", text, got, err)
		}
	}
	for text, cause := range map[string]string{
		"":                          "http or https",
		"10.0.0.7:9000":             "http or https",
		"http://a/ http://b/":       "several",
		"ws://node":                 "http or https",
		"http:/node":                "http or https",
		"http://node:90000":         "port",
		"http://me:pw@node:x":       "invalid URL",
		`"http://node"`:             "quote",
		"http://node/ # ask a@b":    "comment",
		"http://$HOST:9000":         "variable",
		"http://me:/pw@node":        "%2F",
		"http://me:12#pw@node":      "%23",
		strings.Repeat("a", 70_000): "longer",
	} {
		if _, err := input.HTTPURL(text); !namesCause(err, cause) {
			t.Errorf("%.40q: %v, want %s", text, err, cause)
		}
	}
}

func TestHTTPURLRejectsAMistypedList(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"https://a/SECRET", "https://a?key=SECRET", "https://me:SECRET@a/"} {
		for _, rest := range []string{
			",https://b/SECRET", ";https://b/SECRET", "https://b/SECRET", "/wss://b/SECRET", "&https:/b/SECRET",
			",b/SECRET", ";me:SECRET@b", "|b/SECRET", " b/SECRET", "\u00a0b/SECRET",
		} {
			_, err := input.HTTPURL(first + rest)
			if !namesCause(err, "several URLs") || strings.Contains(err.Error(), "SECRET") {
				t.Errorf("HTTPURL(%q) returned %v, want an error about several URLs, without a secret", first+rest, err)
			}
		}
	}
}

// The error says how to escape each character, and the server must then receive that character.
func TestHTTPURLAcceptsEscapedSeparators(t *testing.T) {
	t.Parallel()
	const escaped, plain = "a%2Cb%3Bc%7Cd%20https%3A//e", "a,b;c|d https://e"
	text, err := input.HTTPURL("https://me:a,b;c@proxy/" + escaped + "?to=" + escaped)
	if err != nil {
		t.Fatal(err)
	}
	if u, err := url.Parse(text); err != nil || u.Path != "/"+plain || u.Query().Get("to") != plain {
		t.Errorf("got %v (error: %v), want %q as the path and the parameter", u, err, plain)
	}
}

func TestRequestURLAllowsAListOfValuesButNotOfURLs(t *testing.T) {
	t.Parallel()
	const values = "https://api/price?ids=bitcoin,ethereum&from=https://a"
	if got, err := input.RequestURL(values); got != values {
		t.Errorf("RequestURL(%q) = %q, %v, want it unchanged", values, got, err)
	}
	if _, err := input.RequestURL(values + "," + values); !namesCause(err, "several URLs") {
		t.Errorf("RequestURL of two URLs returned %v, want an error about several URLs", err)
	}
}

func TestStoreURLAcceptsOnlySQLiteAndPostgres(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"sqlite:prices.db", "sqlite:/data/a@b.db", "postgres://", "postgresql://db", "host=/run dbname=prices",
		"postgres://me:pa$s'w:d@a:1,b:2/prices", "postgres:///prices?host=/run&user=me@corp",
	} {
		if got, err := input.StoreURL(" " + text + " \n"); got != text {
			t.Errorf("StoreURL(%q) = %q, %v, want it unchanged", text, got, err)
		}
	}
	for text, cause := range map[string]string{
		"prices.db":                       "sqlite:FILE",
		"jdbc:postgresql://db/prices":     "postgres://",
		"URL=postgres://db/prices":        "sqlite:FILE",
		"sqlite:":                         "missing file name",
		"sqlite::memory:":                 "missing file name",
		"sqlite:///prices.db":             "without //",
		"SQLite:$HOME/prices.db":          "variable",
		`sqlite:"prices.db"`:              "quote",
		"'postgres://db/prices'":          "quote",
		"postgres://me:pw@db/prices # a":  "comment",
		"postgres://me:${PASSWORD}@db/p":  "variable",
		"postgres://me:p@ss@db/prices":    "%40",
		"postgres://me:no #1@db/prices":   "%20",
		"postgres://me:12/ab@db/prices":   "%2F",
		"postgres://me:12?a%zb@db/prices": "%3F",
	} {
		if _, err := input.StoreURL(text); !namesCause(err, cause) {
			t.Errorf("%q: %v, want %s", text, err, cause)
		}
	}
}

// The error says to escape the password, and the escaped URL must then be accepted.
func TestUnescapedPasswordGetsAWorkingHint(t *testing.T) {
	t.Parallel()
	parsers := map[string]func(string) (string, error){"https": input.HTTPURL, "postgres": input.StoreURL}
	rapid.Check(t, func(t *rapid.T) {
		password := rapid.StringMatching(`[a-z]{1,3}[#/?% "^ü]SECRET[#/?%@$a-z0-9]{0,4}`).Draw(t, "password")
		for scheme, parse := range parsers {
			_, err := parse(scheme + "://me:" + password + "@host/prices")
			if !namesCause(err, "must be escaped") || strings.Contains(err.Error(), "SECRET") {
				t.Fatalf("%s: got %v, want a hint to escape the password, without the password", scheme, err)
			}
			escaped := scheme + "://" + url.UserPassword("me", password).String() + "@host/prices"
			if got, err := parse(escaped); got != escaped {
				t.Fatalf("%s: got %q (error: %v), want it unchanged", escaped, got, err)
			}
		}
	})
}
