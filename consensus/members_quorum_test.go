package consensus_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

func datedVerifier(members roster.Source) *consensus.Verifier {
	return (&consensus.Policy{Dated: members}).Verifier()
}

func openRoster(t *testing.T, text string, quorum int) *roster.File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "roster.txt")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := roster.Open(path, quorum, start())
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// wantUsageError also rules out ErrQuorum, which callers take for a valid row of another roster.
func wantUsageError(t *testing.T, name string, err error, fix string) {
	t.Helper()
	if !errors.Is(err, global.ErrUsage) || errors.Is(err, global.ErrQuorum) || !strings.Contains(err.Error(), fix) {
		t.Errorf("%s: Verify = %v, want only ErrUsage, mentioning %s", name, err, fix)
	}
}

func TestRosterWithoutQuorumVerifiesNothing(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	row := v.rows(t)[0]
	for who, member := range map[string]signing.Address{"another key": {1}, "a signer": row.SignData[0].Signer} {
		for _, quorum := range []int{0, -1} {
			list, text := []signing.Address{member}, member.String()+"\n"
			term := roster.Term{Members: list, Quorum: quorum}
			parsed, err := roster.Parse(strings.NewReader(text), -1) // 0 would select the default quorum
			if err != nil {
				t.Fatal(err)
			}
			for name, verifier := range map[string]*consensus.Verifier{
				"Policy.Quorum": (&consensus.Policy{Roster: list, Quorum: quorum}).Verifier(),
				"roster.Open":   datedVerifier(openRoster(t, text, -1)),
				"roster.Parse":  datedVerifier(parsed),
				"roster.Plain":  datedVerifier(roster.Plain(list, quorum)),
				"NewVerifier":   consensus.NewVerifier(term.Has, quorum),
			} {
				wantUsageError(t, name+" with "+who, verifier.Verify(&row), name)
			}
			if consensus.HasQuorum(row.SignData, term) {
				t.Errorf("HasQuorum = true with %s and a quorum of %d, want false", who, quorum)
			}
		}
	}
	if consensus.HasQuorum(row.SignData, roster.Term{}) {
		t.Error("HasQuorum = true for the zero Term, want false")
	}
}

func TestVerifierWithMissingRosterVerifiesNothing(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	row := v.rows(t)[0]
	for name, c := range map[string]struct {
		verifier *consensus.Verifier
		fix      string
	}{
		"zero Verifier": {new(consensus.Verifier), "NewVerifier"},
		"nil function":  {consensus.NewVerifier(nil, 3), "NewVerifier"},
		"zero Term":     {consensus.NewVerifier(roster.Term{}.Has, 0), "NewVerifier"},
		"nil File":      {datedVerifier((*roster.File)(nil)), "roster.Open"},
		"zero File":     {datedVerifier(new(roster.File)), "roster.Open"},
		"nil Roster":    {datedVerifier((*roster.Roster)(nil)), "roster.Parse"},
	} {
		wantUsageError(t, name, c.verifier.Verify(&row), c.fix)
	}
}

func TestQuorumMayBeOmittedForOpenNetworkOrRosterWithItsOwn(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	row := v.rows(t)[0]
	for name, verifier := range map[string]*consensus.Verifier{
		"zero Policy":         new(consensus.Policy).Verifier(),
		"empty plain list":    datedVerifier(roster.Plain(nil, 0)),
		"anyone is a member":  consensus.NewVerifier(func(signing.Address) bool { return true }, 0),
		"file sets a quorum=": datedVerifier(openRoster(t, "quorum=1\n"+row.SignData[0].Signer.String()+"\n", 0)),
	} {
		if err := verifier.Verify(&row); err != nil {
			t.Errorf("%s: Verify = %v, want nil", name, err)
		}
	}
	if !consensus.HasQuorum(row.SignData, roster.Term{Open: true}) {
		t.Error("HasQuorum = false in an open network, want true")
	}
}

func TestEngineWithoutQuorumIgnoresFetchedCertificates(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 0)
	report := g.Report([]string{"ETH-USD"}, g.observations(1), g.keys[1])
	if _, err := g.engine(0).ReceiveCertificate(start(), report); !errors.Is(err, consensus.ErrIgnored) {
		t.Errorf("certificate that one of four members signed: ReceiveCertificate = %v, want ErrIgnored", err)
	}
}
