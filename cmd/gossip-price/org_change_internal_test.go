package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestOrgChange(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]struct {
		code           int
		stdout, stderr string
	}{
		"--add a --remove node1 --quorum 4 --at 2126-12-24T12:00Z": {0, "4 of 4: no node may be down", ""},

		"--add a --add b --at 2126-12-24T13:01+01:00": {0, "6 members, quorum 5, from the round of 2126", ""},
		"--add a --at 2126-12-24T13:01+01:00":         {0, "By 2126-12-24T12:09:50Z", ""},
		"--add a --at 2126-12-24 --json":              {0, `"first_round":"2126-12-24T00:00:00Z"`, ""},
		"--add a --at +1h --plan":                     {0, "Nothing is written", ""},
		"--add a --remove node1 --at now":             {0, "send configure at once", ""},
		"--add a":                                     {exitUsage, "", "want --at"},
		"--add a --at 2126-12-24T12:00":               {exitUsage, "", "with its zone"},
		"--add a --at 2020-01-01":                     {exitUsage, "", "has passed"},
		"--add a --at now --quorum 0":                 {exitUsage, "", "at least 1"},
		"--cancel 2126-12-24 --at now":                {exitUsage, "", "cancel"},
	} {
		expect(t, want.code, want.stdout, want.stderr, "", orgChangeArgs(newOrgFolder(t), flags)...)
	}
}

// The commands that it prints for a contract work, and end with the same signers.
func TestOrgChangeInTwoDates(t *testing.T) {
	t.Parallel()
	dir := newOrgFolder(t)
	advice := expect(t, 0, "two dates", "", "", orgChangeArgs(dir, "--add a --remove node1 --at 2126-12-24")...)
	last := ""
	for _, command := range regexp.MustCompile(`org change .*acme'? (.*)`).FindAllStringSubmatch(advice, -1) {
		last = expect(t, 0, "send configure", "", "", orgChangeArgs(dir, command[1])...)
	}
	want := "2126-12-24T00:00:00Z or a later one\n    before 2126-12-25T00:00:00Z\n    QUORUM=3 SIGNERS=" +
		regexp.MustCompile(`(0x\w+,){3}0x\w+`).FindString(advice) + "\n"
	if !strings.HasSuffix(last, want) {
		t.Errorf("want %q in:\n%s", want, last)
	}
}

func newOrgFolder(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "acme")
	expect(t, 0, "", "", "", "org", "new", "acme", "--dir", dir)
	return dir
}

func orgChangeArgs(dir, flags string) []string {
	return append([]string{"org", "change", dir}, strings.Fields(flags)...)
}
