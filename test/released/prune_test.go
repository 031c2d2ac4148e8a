package released_test

import (
	"regexp"
	"testing"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// TestMirrorRestoresPrunedRows loads the file that the release's "prune --export" wrote into a new database.
func TestMirrorRestoresPrunedRows(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, thirdRelease, func(t *testing.T, r release) {
		dir, settings := r.copyOf(t, "partitioned"), []string{"GP_DATABASEURL=sqlite:restored.db"}
		mustRun(t, currentProgram(t), dir, settings, "mirror", "--from", "pruned.csv", "--network", cluster.Network,
			"--signers", setting(t, r.nodeSettings(t), "GP_SIGNERS"))
		out := mustRun(t, currentProgram(t), dir, settings, "prices", "--all", "--json", "--network", cluster.Network)
		createdTime := regexp.MustCompile(`,"created_time":"[^"]*"`) // a restored row gets a new one
		checkFields(t, createdTime.ReplaceAll(r.read(t, "partitioned/prices.jsonl"), nil), []byte(out))
	})
}
