package forwarding_test

import (
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/node/internal/forwarding"
)

func TestGateAppliesVerdictsToMessages(t *testing.T) {
	t.Parallel()
	decide := func(f forwarding.Facts) func(*forwarding.Gate) {
		return func(g *forwarding.Gate) { g.Decide(func() forwarding.Facts { return f }) }
	}
	nothing, open := func(*forwarding.Gate) {}, (*forwarding.Gate).Open
	hold, stall := decide(waiting(beforeStall)), decide(waiting(stallWithoutQuorum))
	finish, busy := decide(forwarding.Facts{AllHearAll: true}), decide(forwarding.Facts{BusyAndConnected: true})
	for name, c := range map[string]struct {
		before, after func(*forwarding.Gate) // run before and after the message arrives
		want          string
	}{
		"a new gate":         {nothing, nothing, "forwarded"},
		"held":               {hold, hold, "waiting"},
		"held, and finished": {hold, finish, "dropped"},
		"held, and stalled":  {hold, stall, "forwarded"},
		"held, and opened":   {hold, open, "forwarded"},
		"held, and busy":     {hold, busy, "dropped"},
		"after a finish":     {finish, stall, "forwarded"},
		"after a stall":      {stall, nothing, "forwarded"},
		"while busy":         {busy, nothing, "dropped"},
	} {
		synctest.Test(t, func(t *testing.T) {
			wake, results := make(chan struct{}, 1), make(chan bool, 1)
			gate := forwarding.NewGate(stage, wake)
			defer gate.Open()
			c.before(gate)
			go func() { results <- gate.Admit() }()
			<-wake
			c.after(gate)
			synctest.Wait()
			got := "waiting"
			if len(results) > 0 {
				got = map[bool]string{true: "forwarded", false: "dropped"}[<-results]
			}
			if got != c.want {
				t.Errorf("%s: the message is %s, want %s", name, got, c.want)
			}
		})
	}
}
