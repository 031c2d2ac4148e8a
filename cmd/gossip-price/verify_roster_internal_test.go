package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func writeRosterText(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "roster.txt")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// rowsWithQuorums returns one row per minute from 18:30 on, each with the given number of signatures, and a roster of
// the four members.
func rowsWithQuorums(t *testing.T, quorums ...int) (rows []consensus.Row, members string) {
	t.Helper()
	network := storetest.FixedNetwork(t, "acme", 4, 3)
	for i, quorum := range quorums {
		network.Quorum = quorum
		round := consensus.Round(first().Add(time.Duration(i) * time.Minute).Unix())
		rows = append(rows, network.Certify(t, round, 3000).Row("acme", "ETH-USD"))
	}
	for _, member := range network.Roster {
		members += member.String() + "\n"
	}
	return rows, members
}

func TestVerifyAppliesTheQuorumOfEachRound(t *testing.T) {
	t.Parallel()
	rows, members := rowsWithQuorums(t, 3, 4, 3)
	outdated := members + "quorum=3\nquorum=4 from=2026-11-27T18:31:00Z\n"
	file := writeRosterText(t, outdated+"quorum=3 from=2026-11-27T18:32Z\nquorum=2 from=2027-01-01T00:00Z\n")
	all := jsonOf(t, rows)

	expect(t, 0, "3 ok, 0 failed (quorum 3 or 4, depending on the round)\n", "", all, "verify", "--signers", file)
	expect(t, 0, "1 ok, 0 failed (quorum 4)\n", "", jsonOf(t, rows[1]), "verify", "--signers", file)
	expect(t, 0, `"quorum":3,"quorums":[3,4]}`, "", all, "verify", "--signers", file, "--json")
	expect(t, exitFailure, `"quorum":3,"quorums":[3]}`, "", "{}", "verify", "--signers", file, "--json")
	expect(t, exitFailure, "1 ok, 2 failed (quorum 4)", "", all, "verify", "--signers", file, "--quorum", "4")
	expect(t, exitUsage, "", "--quorum 4…remove the flag", all, "mirror", "--from", "-", "--signers", file, "--quorum", "4",
		"--network", "acme", "--database", "sqlite:"+filepath.Join(t.TempDir(), "m.db"))

	const reason = "3 …members…4 …2026-11-27 18:32:00Z…roster…out of date…\nnetwork acme: 1 checked, 0 ok, 1 failed (quorum 4)"
	expect(t, exitFailure, reason, "", jsonOf(t, rows[2]), "verify", "--signers", writeRosterText(t, outdated))

	for _, args := range [][]string{
		{"verify", "--signers", file},
		{"verify", "--signers", writeRosterText(t, members), "--quorum", "3"},
	} {
		_, _, stderr := gp(t, all, args...)
		if stderr != "" {
			t.Errorf("%s: got %q on stderr, want nothing", args, stderr)
		}
	}
}

func TestVerifyAcceptsRostersThatANodeWouldReject(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 2)
	member := signer.String()
	all := jsonOf(t, rows)
	for signers, want := range map[string]string{
		member + " from=2026-11-27T18:31:00Z":       "2 ok",
		member + " until=2026-11-27T19:31:00+01:00": "2 ok",
		member + " until=2026-11-27T18:31:00.001Z":  "4 ok",
		member + " until=2020-01-01T00:00:00Z":      "0 ok",
		member + ", ,":                              "4 ok",
		writeRosterText(t, member):                  "4 ok",
	} {
		_, out, stderr := gp(t, all, "verify", "--signers", signers, "--quorum", "1")
		if !strings.Contains(out, want) {
			t.Errorf("--signers %s: want %q in:\n%s%s", signers, want, out, stderr)
		}
	}
	expect(t, exitFailure, `"quorum":31}`, "4 of 4", all, "verify", "--signers", member, "--quorum=31", "--json")
}

// Each of these rosters would leave a key trusted, or accept fewer signatures than the user expects.
func TestVerifyAndMirrorRejectUnsafeRosters(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 2)
	member := signer.String()
	seven := member
	for i := range 6 {
		seven += fmt.Sprintf("\n0x%040x", i+1)
	}
	for _, test := range []struct{ roster, flag, want string }{
		{member + " # beta until=2020-01-01", "--quorum=1", "is in the comment"},
		{member + " until=2020-01-01 until=2100-01-01", "--quorum=1", "already has until="},
		{member + "\n" + member + " until=2020-01-01", "--quorum=1", "until= has no effect"},
		{"quorum=1\n" + member, "--quorum=2", "overrides it with a quorum of 1"},
		{seven, "--network=acme", "the safe quorum is 5"},
	} {
		flags := []string{"--signers", writeRosterText(t, test.roster+"\n"), "--network=acme", test.flag}
		for _, command := range [][]string{{"verify"}, {"mirror", "--from=-", "--database=sqlite:" + t.TempDir() + "/prices.db"}} {
			code, _, stderr := gp(t, jsonOf(t, rows), append(command, flags...)...)
			if code != exitUsage || !strings.Contains(stderr, test.want) {
				t.Errorf("%s with the roster %q: got exit code %d and %q, want a usage error with %q",
					command[0], test.roster, code, stderr, test.want)
			}
		}
	}
}

func TestVerifyReadsTheRosterFromAPipe(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/dev/fd"); err != nil {
		skip.Unavailablef(t, "pipes have no path on this system")
	}
	rows, members := rowsWithQuorums(t, 3)
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reader.Close() }()
	_, err = writer.WriteString(members)
	if err := errors.Join(err, writer.Close()); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "1 ok", "", jsonOf(t, rows), "verify", "--signers", fmt.Sprint("/dev/fd/", reader.Fd()))
}

func TestVerifyRedactsAKeyPassedAsASigner(t *testing.T) {
	t.Parallel()
	key := strings.Repeat("5ec2e7ff", 8)
	for _, signers := range []string{key, "0x" + key, writeRosterText(t, key+"\n")} {
		code, _, stderr := gp(t, "", "verify", "--signers", signers)
		if code != exitUsage || strings.Contains(stderr, key[:8]) {
			t.Errorf("got exit code %d and %q, want %d and no part of the key", code, stderr, exitUsage)
		}
	}
}

// A running node survives a broken roster, so the commands that query it must too.
func TestOnlyCommandsThatNeedTheRosterFailOnABadOne(t *testing.T) {
	rows, _ := signedRows(t, "acme", 1)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"status":"ok","checks":[],"self":"0x0000000000000000000000000000000000000001","rounds":[],"ready":true}`)
	}))
	defer node.Close()
	t.Setenv("HOME", t.TempDir())
	t.Setenv("GP_SIGNERS", writeRosterText(t, "quorum=many\n"))
	t.Setenv("GP_NETWORK", "acme")
	t.Setenv("GP_APIADDR", node.Listener.Addr().String())
	t.Setenv("GP_PRICEURL", node.URL)
	t.Setenv("GP_DATABASEURL", storeOf(t, rows))

	expect(t, 0, `"ready":true`, "", "", "status", "--json")
	expect(t, 0, "", "", "", "healthcheck", "--ready")
	expect(t, 0, "3000.5", "", "", "prices")
	expect(t, exitFailure, "", "SQLite needs no migration", "", "migrate") // so it has read GP_DATABASEURL

	const fault = `roster.txt: line 1: "quorum=many"`
	expect(t, exitFailure, "", fault, "", "config")
	expect(t, exitFailure, fault, "", "", "doctor")
	expect(t, exitFailure, "", fault, "", "relay")
}

func TestVerifyAndMirrorTakeTheirSettingsFromADirectory(t *testing.T) {
	t.Parallel()
	rows, members := rowsWithQuorums(t, 3, 3, 3)
	dir := filepath.Dir(writeRosterText(t, members))
	export := filepath.Join(t.TempDir(), "rows.json")
	if err := os.WriteFile(export, []byte(jsonOf(t, rows)), 0o600); err != nil {
		t.Fatal(err)
	}
	verify := "verify " + export + " --signers " + dir
	complete := verify + " --complete --from " + first().Format(time.RFC3339) + " --to " + first().Add(3*time.Minute).Format(time.RFC3339)
	mirror := "mirror --from " + export + " --signers " + dir + " --database sqlite:" + filepath.Join(t.TempDir(), "m.db")
	for _, test := range []struct {
		setting, args string
		code          int
		want          string
	}{
		{"", complete, 0, "gaps or duplicates: 0 (pairs checked: ETH-USD)"},
		{"GP_PAIRS=ETH-USD,ACME-USD", complete, exitFailure, "GAP     ACME-USD"},
		{"GP_PAIRS=ETH-USD,ACME-USD", complete + " --pairs ETH-USD", 0, "gaps or duplicates: 0"},
		{"GP_FETCHPRICEINTERVAL=30s", complete, exitFailure, "GAP     ETH-USD"},
		{"GP_FETCHPRICEINTERVAL=30s\nGP_DEVIATIONTHRESHOLD=1%", complete, 0, "gaps or duplicates: 0"},
		{"GP_FETCHPRICEINTERVAL=2m", complete, 0, "assuming today's interval of 2m0s"},
		{"GP_MINIMUMSIGNERCOUNT=4", verify, exitFailure, "3 failed (quorum 4)"},
		{"GP_SIGNERS=0x" + strings.Repeat("1", 40), verify, 0, "3 ok"}, // only the roster is copied after a change
		{"GP_NETWORK=other", verify, exitFailure, "network other: 3 checked, 0 ok"},
		{"GP_NETWORK=other", verify + " --network acme", 0, "3 ok"},
		{"GP_NETWORK=other", mirror, exitFailure, "3 invalid"},
		{"GP_MINIMUMSIGNERCOUNT=4", mirror, exitFailure, "3 invalid"},
		{"", mirror, 0, "3 stored"},
	} {
		settings := "GP_NETWORK=acme\nGP_FETCHPRICEINTERVAL=1m\n" + test.setting + "\n"
		if err := os.WriteFile(filepath.Join(dir, "network.env"), []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
		code, stdout, stderr := gp(t, "", strings.Fields(test.args)...)
		if code != test.code || !strings.Contains(stdout+stderr, test.want) {
			t.Errorf("%s with %q: got exit code %d, want %d and %q:\n%s%s", test.args, test.setting, code, test.code, test.want, stdout, stderr)
		}
	}
	expect(t, exitUsage, "", "not a directory created by 'org new'", "", "verify", "--signers", t.TempDir())
	expect(t, exitUsage, "", "not a directory created by 'org new'", "", "relay", t.TempDir())
}
