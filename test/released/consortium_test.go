package released_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// restoreConsortium copies a recorded consortium. It returns the named member's directory, which is next to the
// public directory "acme", and the fingerprint that the release computed.
func (r release) restoreConsortium(t *testing.T, recorded, name string) (member, fingerprint string) {
	t.Helper()
	member = filepath.Join(r.copyOf(t, recorded), name)
	// Git stores neither file modes nor empty directories.
	for _, err := range []error{
		os.Rename(filepath.Join(member, "dot.env"), filepath.Join(member, ".env")),
		os.Chmod(filepath.Join(member, "node.key"), 0o600),
		os.Mkdir(filepath.Join(member, "data"), 0o700),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return member, fingerprintIn(t, r.read(t, recorded+"/new.json"))
}

// fingerprintIn returns the fingerprint in the JSON output of "org new" or "org change".
func fingerprintIn(t *testing.T, output []byte) string {
	t.Helper()
	var summary struct{ Fingerprint string }
	if err := json.Unmarshal(output, &summary); err != nil || summary.Fingerprint == "" {
		t.Fatalf("got %s (error: %v), want JSON with a fingerprint", output, err)
	}
	return summary.Fingerprint
}

// recordedEnvironment returns the settings of a member's node. As in the member's Compose file, the roster and the
// key are set outside the env files.
func recordedEnvironment(t *testing.T, member string) []string {
	t.Helper()
	return append(environment(t, member, "accepted/network.env", "node.env"),
		"GP_SIGNERS=accepted/roster.txt", "GP_KEYFILE=node.key")
}

// memberEnvironment is recordedEnvironment with the prefix FEED_ on feeds secrets, which the upgrade to 4d813ca adds.
func memberEnvironment(t *testing.T, member string) []string {
	t.Helper()
	settings := recordedEnvironment(t, member)
	for _, line := range settings {
		if !strings.HasPrefix(line, "GP_") && !strings.HasPrefix(line, "FEED_") {
			settings = append(settings, "FEED_"+line)
		}
	}
	return settings
}

// checkMemberSettings compares the settings in a member's directory with a recorded file.
func (r release) checkMemberSettings(t *testing.T, file, member string) {
	t.Helper()
	settings := memberEnvironment(t, member)
	checkSettings(t, member, settings, r.recordedSettings(t, file, settings))
}

// checkAccepted checks that a member's "accepted" directory has a fingerprint, both as stored and by the
// formula in docs/reference/compatibility.md.
func checkAccepted(t *testing.T, member, want string) {
	t.Helper()
	accepted := filepath.Join(member, "accepted")
	text := readFile(t, accepted, "roster.txt") + readFile(t, accepted, "network.env")
	if strings.Contains(text, "GP_SHAREDFEEDS=true") {
		text += readFile(t, accepted, "feeds.yaml")
	}
	sum := sha256.Sum256([]byte(text))
	computed := fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:8], sum[8:12], sum[12:16], sum[16:20])
	if stored := strings.TrimSpace(readFile(t, accepted, "fingerprint.txt")); stored != want || computed != want {
		t.Errorf("accepted/ stores fingerprint %s and its files hash to %s, want %s", stored, computed, want)
	}
}

// checkJoin joins the public directory, as the existing member and from scratch, and checks the fingerprint.
func checkJoin(t *testing.T, member, fingerprint string) {
	t.Helper()
	for dir, flags := range map[string][]string{member: nil, t.TempDir(): {"--key", filepath.Join(member, "node.key")}} {
		out := mustRun(t, currentProgram(t), dir, nil,
			append([]string{"org", "join", filepath.Join(member, "..", "acme")}, flags...)...)
		if !strings.Contains(out, fingerprint) {
			t.Errorf("org join printed:\n%s\nwant fingerprint %s", out, fingerprint)
		}
		checkAccepted(t, dir, fingerprint)
	}
}

func TestConsortiumKeepsItsFingerprint(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		member, fingerprint := r.restoreConsortium(t, "consortium", "member")
		checkJoin(t, member, fingerprint)
	})
}

func TestConsortiumMemberKeepsItsSettings(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		member, _ := r.restoreConsortium(t, "consortium", "member")
		r.checkMemberSettings(t, "consortium/settings.json", member)
	})
}

// TestConsortiumAcceptsChange replaces a member. The change takes effect only once it is accepted, and leaves the
// operator's own files alone.
func TestConsortiumAcceptsChange(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		program := currentProgram(t)
		member, original := r.restoreConsortium(t, "consortium", "member")
		newcomer := string(r.read(t, "consortium/newcomer.txt"))
		proposed := fingerprintIn(t, []byte(mustRun(t, program, member, nil,
			"org", "change", "../acme", "--add", newcomer, "--remove", "delta", "--at", "+48h", "--json")))

		if out, code := run(t, program, member, nil, "org", "join", "../acme"); code != 1 {
			t.Errorf("org join without --accept exited with %d, want 1:\n%s", code, out)
		}
		checkAccepted(t, member, original)

		mustRun(t, program, member, nil, "org", "join", "../acme", "--accept", proposed)
		checkAccepted(t, member, proposed)
		roster := readFile(t, member, "accepted/roster.txt")
		for _, want := range []string{`from=\S+ +# epsilon`, `until=\S+ +# delta`} {
			if !regexp.MustCompile(want).MatchString(roster) {
				t.Errorf("the accepted roster is:\n%s\nwant a match for %q", roster, want)
			}
		}
		for name, recorded := range map[string]string{
			".env": "dot.env", "node.env": "node.env", "node.key": "node.key", "docker-compose.yaml": "docker-compose.yaml",
		} {
			if got, want := readFile(t, member, name), string(r.read(t, "consortium/member/"+recorded)); got != want {
				t.Errorf("%s is now:\n%s\nwant it unchanged:\n%s", name, got, want)
			}
		}
	})
}
