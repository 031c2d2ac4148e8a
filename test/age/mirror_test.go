//go:build slow

package age_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	mirrorRounds = 250
	mirrorPairs  = 20
	// mirrorLinger is how long a run lasts after "history copied", so that work in the background counts too.
	mirrorLinger = 2 * time.Second
)

// The cost is the CPU time of a following mirror that has read its source before.
func TestMirrorRestartIgnoresAge(t *testing.T) { //nolint:paralleltest // other tests would skew the measurement
	program := cluster.Build(t)
	network := storetest.NewNetwork(t, "acme", 4, 3)
	network.Pairs = storetest.Pairs(mirrorPairs)
	unit := fmt.Sprint(mirrorRounds*mirrorPairs, " rows")
	compare(t, "Mirror restart, CPU", unit, func(history int) func() time.Duration {
		original, copied := mirrorDatabases(t, network, history*mirrorRounds)
		export := filepath.Join(t.TempDir(), "prices.jsonl") // a following mirror needs a source, if only an empty one
		check(t, os.WriteFile(export, nil, 0o600))
		_, url := mirrorStart(t, program, network, export, original, "no rows in the input")
		run := func() time.Duration {
			mirror, _ := mirrorStart(t, program, network, url, copied, "history copied")
			global.Wait(t.Context(), mirrorLinger)
			check(t, errors.Join(mirror.Process.Signal(syscall.SIGTERM), mirror.Wait()))
			return mirror.ProcessState.UserTime() + mirror.ProcessState.SystemTime()
		}
		run() // not a restart: the mirror reads a new source in full
		return run
	})
}

// mirrorDatabases returns two SQLite files with the same 15-second rounds. The rounds end an hour ago, so that the
// number of rows that a poll reads doesn't change during the test.
func mirrorDatabases(t *testing.T, network *storetest.Network, rounds int) (original, copied string) {
	t.Helper()
	original, copied = filepath.Join(t.TempDir(), "prices.db"), filepath.Join(t.TempDir(), "prices.db")
	end := time.Now().Truncate(time.Minute).Add(-time.Hour)
	var rows []consensus.Row
	for i := range rounds {
		round := consensus.Round(end.Add(time.Duration(i-rounds) * 15 * time.Second).Unix())
		rows = append(rows, storetest.Rows(network.Certify(t, round, 3000+i%100), "acme")...)
	}
	prices, err := store.Open(t.Context(), "sqlite:"+original)
	check(t, err)
	_, err = prices.Insert(t.Context(), rows)
	check(t, errors.Join(err, prices.Close()))
	data, err := os.ReadFile(original)
	check(t, err)
	check(t, os.WriteFile(copied, data, 0o600))
	return original, copied
}

// mirrorStart starts a following mirror, waits until it logs the given text, and returns it with its URL.
func mirrorStart(
	t *testing.T, program string, network *storetest.Network, from, file, text string,
) (*exec.Cmd, string) {
	t.Helper()
	var signers []string
	for _, member := range network.Roster {
		signers = append(signers, member.String())
	}
	addr := fmt.Sprint("127.0.0.1:", cluster.FreePort(t))
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	command := exec.CommandContext(t.Context(), program, "mirror", "--follow", "--from", from, "--addr", addr,
		"--network", "acme", "--signers", strings.Join(signers, ","), "--database", "sqlite:"+file)
	command.Env, command.Stdout, command.Stderr = []string{"HOME=" + t.TempDir()}, log, log
	check(t, errors.Join(command.Start(), log.Close()))
	t.Cleanup(func() { _ = command.Wait() }) // the end of the test's context has killed it
	cluster.Eventually(t, 5*time.Minute, "the mirror logs "+text, func() bool {
		logged, _ := os.ReadFile(log.Name())
		return strings.Contains(string(logged), text)
	})
	return command, "http://" + addr
}
