package devnet

import (
	"os"
	"strings"
	"testing"
	"time"
)

func TestQuorumLinesCoverEarlierRuns(t *testing.T) {
	t.Parallel()
	const member = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8\n"
	expand := strings.NewReplacer("@", " from=2026-01-01T12:", ";", "Z\n").Replace
	started := time.Date(2026, time.January, 1, 12, 10, 30, 5e8, time.UTC)
	for name, test := range map[string]struct {
		before string // the previous roster
		nodes  int
		want   string
	}{
		"first run, default quorum": {"", 4, "quorum=3\n"},
		"first run":                 {"", 7, "quorum=5\n"},
		"invalid roster":            {"0x12", 7, "quorum=5\n"},
		"same default quorum":       {member, 3, "quorum=3\n"},
		"same quorum":               {member + "quorum=5\n", 6, "quorum=5\n"},
		"more nodes":                {member, 7, "quorum=3\nquorum=5@10:31;"},
		"fewer nodes":               {member + "quorum=5\n", 4, "quorum=5\nquorum=3@10:00;"},
		"third size":                {member + "quorum=3\nquorum=5@05:00;", 10, "quorum=3\nquorum=5@05:00;quorum=7@10:31;"},
		"back within a round":       {member + "quorum=3\nquorum=5@10:10;", 4, "quorum=3\n"},
		"partly back within a round": {
			member + "quorum=3\nquorum=5@10:10;", 5, "quorum=3\nquorum=4@10:10;",
		},
	} {
		d := &devnet{Options: Options{Nodes: test.nodes, Interval: time.Minute, Data: t.TempDir()}}
		if err := os.WriteFile(d.rosterFile(), []byte(expand(test.before)), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, want := d.quorumLines(started), expand(test.want); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
