package config

import (
	"strings"
	"testing"
)

func TestDatabaseURLMayListSeveralHosts(t *testing.T) {
	t.Parallel()
	for _, hosts := range []string{
		"db1,db2", "db1:5432,db2:5433", "db1:5432,db2", "[::1]:5432,[::1]:5433", "[::1],[2001:db8::2]",
		"db1,[::1]:5433", "[::1]:5432,10.0.0.2", "[fe80::1%25eth0]:5432,db2",
	} {
		address := "postgres://u:hunter2,%2F@" + hosts + "/db?target_session_attrs=read-write"
		for _, parse := range []func(string) (string, error){parseStoreURL, parsePostgresURL} {
			if got, err := parse(address); got != address || err != nil {
				t.Errorf("parsing %s = %q, %v, want it unchanged", address, got, err)
			}
		}
		if got, want := RedactURL(address), strings.Replace(address, "hunter2,%2F", "xxxxx", 1); got != want {
			t.Errorf("RedactURL = %s, want %s", got, want)
		}
	}
	for _, address := range []string{
		"postgres://u:hunter2@[::1,[::1]/db", "postgres://u:hunter2@db1:x,db2/db",
		"postgres://u:hunter2@[::1],[::1]", "postgres://u:1,hunter2/x@[::1],[::1]/db",
	} {
		_, err := parseStoreURL(address)
		if err == nil || strings.Contains(err.Error()+RedactURL(address), "hunter2") {
			t.Errorf("%s: got error %v and the redacted URL %s, want an error and no password in either",
				address, err, RedactURL(address))
		}
	}
}

func TestDatabaseMayBeNamedInAParameter(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]bool{
		"postgres://u@h?dbname=d": true, "postgres:///?host=/tmp&dbname=d": true, "postgres://u@h?dbname=": false,
	} {
		if _, err := parseStoreURL(address); (err == nil) != want {
			t.Errorf("parseStoreURL(%q) = %v, want success: %t", address, err, want)
		}
	}
}
