package copies_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/copies"
)

const wait = time.Second

func gateAfter(state copies.State, swift ...bool) *copies.Gate {
	gate := copies.NewGate(wait)
	for _, s := range swift {
		gate.EndAttempt(s)
	}
	gate.BeginAttempt(state)
	return gate
}

func TestGate(t *testing.T) {
	t.Parallel()
	connected := copies.State{Connected: true}
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			gate      *copies.Gate
			certified bool
			passed    bool
			after     time.Duration
		}{
			"swift":                  {gateAfter(connected, true, true, true), true, false, 0},
			"swift, no certificate":  {gateAfter(connected, true, true, true), false, true, wait},
			"not swift for long":     {gateAfter(connected, true, true, false, true, true), true, true, 0},
			"swift, not connected":   {gateAfter(copies.State{}, true, true, true), true, true, 0},
			"busy":                   {gateAfter(copies.State{Connected: true, Busy: true}), false, false, 0},
			"busy and not connected": {gateAfter(copies.State{Busy: true}), true, true, 0},
		} {
			began := time.Now()
			passOn := c.gate.Admit()
			if c.certified {
				c.gate.Certified()
			}
			if passed := passOn(); passed != c.passed || time.Since(began) != c.after {
				t.Errorf("%s: %t after %v, want %t after %v", name, passed, time.Since(began), c.passed, c.after)
			}
		}
	})
}

// An earlier certificate drops no message, and after a wait in vain the next messages don't wait.
func TestGateWaitsInVainOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		gate := gateAfter(copies.State{Connected: true}, true, true, true)
		gate.Certified()
		began := time.Now()
		for range 3 {
			if passOn := gate.Admit(); !passOn() {
				t.Error("a message is dropped")
			}
		}
		if waited := time.Since(began); waited != wait {
			t.Errorf("waited %v, want %v", waited, wait)
		}
	})
}
