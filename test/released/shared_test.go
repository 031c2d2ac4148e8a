package released_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// sharedMembers lists the recorded members that share a feeds file, with their own flags for "org join".
var sharedMembers = map[string][]string{
	"alpha": nil,
	"beta":  {"--set", "GP_SOURCES=coinbase-exchange,desk,bitstamp", "--set", "GP_PRICERULE=median"},
}

// A member's own GP_SOURCES and GP_PRICERULE apply wherever the shared file sets no sources or rule. The test checks
// each directory as the release left it, and again after today's "org join".
func TestSharedFeedsMemberKeepsFingerprintSettingsAndPrices(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, fourthRelease, func(t *testing.T, r release) {
		for name := range sharedMembers {
			t.Run(name, func(t *testing.T) {
				member, fingerprint := r.restoreConsortium(t, "shared", name)
				check := func() {
					t.Helper()
					r.checkMemberSettings(t, "shared/"+name+"-settings.json", member)
					checkPrices(t, r.read(t, "shared/"+name+"-prices.json"), member, memberEnvironment(t, member))
				}
				check()
				checkJoin(t, member, fingerprint)
				check()
			})
		}
	})
}

func TestSharedFeedsMemberIsToldToPrefixItsSecrets(t *testing.T) {
	t.Parallel()
	member, _ := release{ninthRelease}.restoreConsortium(t, "shared", "alpha")
	checkRejected(t, member, recordedEnvironment(t, member), "FEED_FUND_TOKEN", "node.env")
}

func TestSharedFeedsChangeTakesEffectOnceAccepted(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, fourthRelease, func(t *testing.T, r release) {
		program := currentProgram(t)
		member, original := r.restoreConsortium(t, "shared", "beta")
		changed := strings.Replace(readFile(t, member, "../acme/feeds.yaml"), "exponent: -2", "exponent: -1", 1)
		if err := os.WriteFile(filepath.Join(member, "..", "acme", "feeds.yaml"), []byte(changed), 0o600); err != nil {
			t.Fatal(err)
		}
		out, code := run(t, program, member, nil, "org", "join", "../acme")
		proposed := regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{8}){4}`).FindString(strings.ReplaceAll(out, original, ""))
		if code != 1 || proposed == "" {
			t.Fatalf("org join without --accept exited with %d, want 1 and a new fingerprint:\n%s", code, out)
		}
		checkAccepted(t, member, original)

		mustRun(t, program, member, nil, "org", "join", "../acme", "--accept", proposed)
		checkAccepted(t, member, proposed)
		checkPrices(t, []byte(`{"ACME-USD": "10.427"}`), member, memberEnvironment(t, member))
	})
}
