package released_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// The roster of release 294d75b has no quorum line, so the setting states the quorum.
func TestSettingRaisesQuorumOfRosterWithoutOne(t *testing.T) {
	t.Parallel()
	settings := []string{"GP_SIGNERS=roster.txt", "GP_MINIMUMSIGNERCOUNT=4"}
	checkSettings(t, release{thirdRelease}.path("org"), settings, map[string]string{"GP_MINIMUMSIGNERCOUNT": "4"})
}

func TestRaisedQuorumThatTheRosterOverridesIsRejected(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	mustRun(t, currentProgram(t), dir, nil, "org", "new", "acme", "--nodes", "7")
	checkRejected(t, filepath.Join(dir, "acme"), []string{"GP_SIGNERS=roster.txt", "GP_MINIMUMSIGNERCOUNT=6"},
		"quorum of 5", "remove the setting", "from=TIME")
}

func TestLargerRosterMustStateItsQuorum(t *testing.T) {
	t.Parallel()
	signers := "GP_SIGNERS=" + setting(t, latest.nodeSettings(t), "GP_SIGNERS") + ",0x" + strings.Repeat("1", 40)
	checkRejected(t, "", []string{signers}, "GP_MINIMUMSIGNERCOUNT", "safe quorum is 4")
	checkSettings(t, "", []string{signers, "GP_MINIMUMSIGNERCOUNT=3"}, map[string]string{"GP_MINIMUMSIGNERCOUNT": "3"})
}
