//go:build slow

package members_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// organization is the operator's directory. No node reads from it.
type organization struct {
	t       *testing.T
	program string
	dir     string
}

func newOrganization(t *testing.T, program string, members int) *organization {
	t.Helper()
	o := &organization{t: t, program: program, dir: filepath.Join(t.TempDir(), "org")}
	o.run(nil, "org", "new", cluster.Network, "--dir", o.dir, "--nodes", fmt.Sprint(members))
	// 'org change' computes the first round from this setting.
	settings := regexp.MustCompile(`GP_FETCHPRICEINTERVAL=.*`).
		ReplaceAllString(o.read("network.env"), fmt.Sprint("GP_FETCHPRICEINTERVAL=", interval))
	must(t, os.WriteFile(o.path("network.env"), []byte(settings), 0o600))
	return o
}

func (o *organization) change(flags string, at time.Time) (outcome org.Outcome) {
	arguments := []string{"org", "change", o.dir, "--json", "--at", at.Format(time.RFC3339)}
	out := o.run(nil, append(arguments, strings.Fields(flags)...)...)
	must(o.t, json.Unmarshal([]byte(out), &outcome))
	return outcome
}

// verify runs 'verify' on rows, with the roster and no other setting. It returns the summary.
func (o *organization) verify(rows []string, flags ...string) string {
	file := filepath.Join(o.t.TempDir(), "rows.jsonl")
	must(o.t, os.WriteFile(file, []byte(strings.Join(rows, "\n")), 0o600))
	out := o.run(nil, append([]string{"verify", "--signers", o.path("roster.txt"), file}, flags...)...)
	summary := regexp.MustCompile(`(?m)^network .*`).FindString(out) // notes on stderr may come before it
	if !strings.Contains(summary, fmt.Sprintf(" %d checked, %[1]d ok,", len(rows))) {
		o.t.Errorf("want verify to report all %d rows as ok, got: %s", len(rows), out)
	}
	return summary
}

// run runs the program, which must succeed. It returns the output without the lines for valid rows.
func (o *organization) run(settings []string, arguments ...string) string {
	o.t.Helper()
	command := exec.CommandContext(o.t.Context(), o.program, arguments...)
	command.Env = append([]string{"HOME=" + filepath.Dir(o.dir)}, settings...)
	all, err := command.CombinedOutput()
	out := regexp.MustCompile(`(?m)^ok .*\n`).ReplaceAllString(string(all), "")
	if err != nil {
		o.t.Fatalf("%s: %v\n%.3000s", arguments, err, out)
	}
	return out
}

func (o *organization) key(node string) signing.Key {
	key, err := signing.ParseKey(o.setting(node+".env", "GP_PRIVATEKEY"))
	must(o.t, err)
	return key
}

func (o *organization) setting(file, name string) string {
	line := regexp.MustCompile(`(?m)^` + name + `=(.+)$`).FindStringSubmatch(o.read(file))
	if line == nil {
		o.t.Fatalf("%s is missing the setting %s", file, name)
	}
	return line[1]
}

func (o *organization) read(file string) string {
	text, err := os.ReadFile(o.path(file))
	must(o.t, err)
	return string(text)
}

func (o *organization) path(file string) string { return filepath.Join(o.dir, file) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
