package org_test

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/node/org"
)

// Whatever the roster's syntax, a change removes the member it names and leaves the adjacent entries alone.
func TestChangeHandlesAnyRosterSyntax(t *testing.T) {
	t.Parallel()
	o := newOrg(t, 4)
	change(t, o.Dir, request("", "", 4)) // replaces the signer list in network.env
	rapid.Check(t, func(r *rapid.T) {
		form := rapid.SampledFrom([]string{
			"ADDRESS,", `"ADDRESS" `, "ADDRESS NAME; ", "NAME: ADDRESS\r", "ADDRESS,NAME\r\n", "ADDRESS # NAME\r",
			"ADDRESS\tNAME\tFrom = 2020-01-01 17:40\n",
		}).Draw(r, "form")
		leaving := rapid.IntRange(0, 3).Draw(r, "leaving")
		var text, plain string
		for i, signer := range o.Signers {
			text += strings.NewReplacer("ADDRESS", signer.String(), "NAME", fmt.Sprint("node", i)).Replace(form)
			if i != leaving {
				plain += signer.String() + "\n"
			}
		}
		word := o.Signers[leaving].String()
		if strings.Contains(form, "NAME") {
			word = fmt.Sprint("node", leaving)
		}
		write(t, o.Dir, "roster.txt", text)
		change(t, o.Dir, request("partner="+partner, word, 0))
		want, _ := roster.Parse(strings.NewReader(plain+partner), 3)
		got := readRoster(t, o.Dir)
		if !got.At(noon()).Equal(want.At(noon())) || len(got.At(morning()).Members) != 4 {
			r.Fatalf("roster %q became:\n%s\nwant %s replaced by partner at noon", text, read(t, o.Dir)["roster.txt"], word)
		}
	})
}

func TestCancelRestoresManuallyEnteredEndDate(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	replace(t, dir, "roster.txt", " # node1", ",Acme Labs,until=2027-01-01 17:40")
	o := org.ChangeOptions{Remove: []string{" Acme Labs"}, Add: []string{" a = " + partner}, At: noon()}
	change(t, dir, o)
	change(t, dir, org.ChangeOptions{Cancel: true, At: noon()})
	wantText(t, read(t, dir)["roster.txt"], " until=2027-01-01T17:40:00Z # Acme Labs\n")
}

// The files get a byte order mark and CRLF line endings. Comments are stripped so that a variable directly follows
// the byte order mark.
func TestChangeReadsFilesSavedOnWindows(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	before := read(t, dir)
	for _, name := range []string{"network.env", "node1.env", "docker-compose.yaml"} {
		text := regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(before[name], "")
		text = regexp.MustCompile(`(?m)^(GP_\w+)=(.*)`).ReplaceAllString(text, "$1= $2 ")
		write(t, dir, name, "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"))
	}
	write(t, dir, "._node1.env", "\x00\x05\x16\x07")
	outcome := change(t, dir, request("node5", "", 0))
	network := settings(t, before["network.env"])["GP_NETWORK"]
	if outcome.Name != network || outcome.Members[0].File != "node1.env" || len(outcome.Warnings) > 0 {
		t.Errorf("outcome = %+v, want network %s, node1.env as the first member's file, and no warnings", outcome, network)
	}
	got := settings(t, read(t, dir)["node5.env"])
	want := settings(t, before["node1.env"])
	want["GP_PRIVATEKEY"] = got["GP_PRIVATEKEY"]
	if !maps.Equal(got, want) {
		t.Errorf("node5.env: %q, want %q", got, want)
	}
}

func TestChangeReplacesSignerListInAnyFormat(t *testing.T) {
	t.Parallel()
	for _, form := range []string{`%s;%s;%s`, ` "%s %s %s"`, `'["%s", "%s", "%s"]'`, "\"%s,\n%s,\n%s,\n\""} {
		o := newOrg(t, 3)
		list := fmt.Sprintf(form, o.Signers[0], o.Signers[1], o.Signers[2])
		write(t, o.Dir, "network.env", "export GP_SIGNERS="+list+" # ours\nA=0x1\n")
		change(t, o.Dir, request("node4", "", 0))
		wantText(t, read(t, o.Dir)["network.env"], "export GP_SIGNERS=/etc/gossip-price/roster.txt # ours\nA=0x1\n")
	}
}

// Without the _FILE settings, the new node would join a different network and use its own database.
func TestNewNodeInheritsSecretFiles(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	inline := regexp.MustCompile(`(?m)^(GP_NETWORKKEY|GP_DATABASEURL)=.*`)
	write(t, dir, "node1.env", inline.ReplaceAllString(read(t, dir)["node1.env"], "${1}_FILE=/run/${1}"))
	change(t, dir, request("node5", "", 0))
	for _, name := range []string{"GP_NETWORKKEY", "GP_DATABASEURL"} {
		wantText(t, read(t, dir)["node5.env"], "\n"+name+"_FILE=/run/"+name+"\n")
	}
}

func TestDirectoryOfSevenMustStateItsQuorum(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 7).Dir
	replace(t, dir, "roster.txt", "quorum=5\n", "")
	_ = expectRejected(t, dir, request("a", "node1", 0), "safe quorum is 5")
	if _, err := org.ReadNetwork(dir, morning()); !errors.Is(err, roster.ErrNoQuorum) {
		t.Errorf("ReadNetwork: got %v, want %v", err, roster.ErrNoQuorum)
	}
}

// The quorum is only in network.env, which most readers don't have.
func TestEveryChangeStatesTheQuorumInTheRoster(t *testing.T) {
	t.Parallel()
	for _, o := range []org.ChangeOptions{request("a", "node2", 0), cancellation(0)} {
		dir := newOrg(t, 7).Dir
		replace(t, dir, "roster.txt", "quorum=5\n", "")
		replace(t, dir, "network.env", "GP_PAIRS=", "GP_MINIMUMSIGNERCOUNT=5\nGP_PAIRS=")
		replace(t, dir, "roster.txt", " # node1", " until=2026-12-24T12:00:00Z # node1")
		change(t, dir, o)
		parsed, err := roster.Parse(strings.NewReader(read(t, dir)["roster.txt"]), 0)
		if err != nil || parsed.At(morning()).Quorum != 5 {
			t.Errorf("%+v: got the error %v, want a quorum of 5 in:\n%s", o, err, read(t, dir)["roster.txt"])
		}
	}
}
