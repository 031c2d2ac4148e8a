package monitor

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
)

// The number of logged problems is capped. A resolution is logged only for a problem whose start was logged.
func TestProblemLogResolvesOnlyLoggedProblems(t *testing.T) {
	t.Parallel()
	var network health.Network
	for i := range byte(2 * maxLogged) {
		network.Problems = append(network.Problems, health.Problem{
			Kind: health.Silent, Members: []signing.Address{{i}}, Text: fmt.Sprint("problem ", i),
		})
	}
	var log bytes.Buffer
	l := &problemLog{log: slog.New(slog.NewTextHandler(&log, nil))}
	l.logChanges(network.Problems)
	l.logChanges(network.Problems)
	began := log.String()
	log.Reset()
	network.Problems = nil
	l.logChanges(network.Problems)
	if strings.Count(began, "\n") != maxLogged || strings.Count(log.String(), "\n") != maxLogged {
		t.Errorf("got starts:\n%sand resolutions:\n%swant %d lines of each", began, log.String(), maxLogged)
	}
	for i := range byte(2 * maxLogged) {
		name := signing.Address{i}.Short()
		if strings.Contains(log.String(), name) != strings.Contains(began, fmt.Sprintf("problem %d\"", i)) {
			t.Errorf("member %s has only a start or a resolution in the log, want both or neither", name)
		}
	}
	if !strings.Contains(log.String(), `problem="silent 0x01000000" was="problem 1"`) {
		t.Errorf("want the resolution to repeat the problem's text, got:\n%s", log.String())
	}
}

// A lasting failure is logged once, and so is the recovery. A brief failure is not logged.
func TestReadinessChangesAreLoggedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		readiness := readinessLog{log: slog.New(slog.NewTextHandler(&log, nil)), lastReady: time.Now()}
		for _, step := range []struct {
			full   bool
			lasts  time.Duration
			logged string
		}{
			{false, time.Hour, ""},
			{true, 15 * time.Second, ""},
			{false, time.Minute, ""},
			{true, time.Hour, `msg="node not ready" check=journal detail="can't write to the journal: disk full"`},
			{false, time.Hour, `msg="node ready"`},
		} {
			var failing []health.Check
			if step.full {
				failing = append(failing, health.New("journal", health.Failing, "can't write to the journal: disk full"))
			}
			for range step.lasts / health.Period {
				<-time.After(health.Period)
				readiness.logChanges(failing)
			}
			if got := log.String(); !strings.Contains(got, step.logged) || strings.Count(got, "\n") != min(1, len(step.logged)) {
				t.Errorf("disk full = %t for %s: logged %q, want only %q", step.full, step.lasts, got, step.logged)
			}
			log.Reset()
		}
	})
}
