package copies_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/copies"
)

const wait = time.Second

// gateAfter returns a gate that has seen some attempts. Its owner runs until the test ends.
func gateAfter(t *testing.T, state copies.State, swift ...bool) *copies.Gate {
	t.Helper()
	wake := make(chan struct{}, 1)
	gate := copies.NewGate(wait, wake)
	for _, s := range swift {
		gate.EndAttempt(s)
	}
	gate.BeginAttempt(state)
	go func() {
		for t.Context().Err() == nil {
			select {
			case <-t.Context().Done():
			case <-wake:
			case <-time.After(gate.ReleaseOverdue(time.Hour)):
			}
		}
	}()
	return gate
}

func TestGate(t *testing.T) {
	t.Parallel()
	connected := copies.State{Connected: true}
	swift := []bool{true, true, true}
	certify := (*copies.Gate).Certified
	nothing := func(*copies.Gate) {}
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			state  copies.State
			swift  []bool
			then   func(*copies.Gate)
			passed bool
			after  time.Duration
		}{
			"swift":                  {connected, swift, certify, false, 0},
			"swift, no certificate":  {connected, swift, nothing, true, wait},
			"swift, but it stops":    {connected, swift, (*copies.Gate).Close, true, 0},
			"not swift for long":     {connected, []bool{true, true, false, true, true}, certify, true, 0},
			"swift, not connected":   {copies.State{}, swift, certify, true, 0},
			"busy":                   {copies.State{Connected: true, Busy: true}, nil, nothing, false, 0},
			"busy and not connected": {copies.State{Busy: true}, nil, certify, true, 0},
		} {
			gate := gateAfter(t, c.state, c.swift...)
			began := time.Now()
			passOn := gate.Admit()
			c.then(gate)
			if passed := passOn(); passed != c.passed || time.Since(began) != c.after {
				t.Errorf("%s: %t after %v, want %t after %v", name, passed, time.Since(began), c.passed, c.after)
			}
		}
	})
}

// An earlier certificate drops no message. After a wait in vain, or a stop, the next messages don't wait.
func TestGateWaitsInVainOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for want, before := range map[time.Duration]func(*copies.Gate){
			wait: (*copies.Gate).Certified,
			0:    (*copies.Gate).Close,
		} {
			gate := gateAfter(t, copies.State{Connected: true}, true, true, true)
			before(gate)
			began := time.Now()
			for range 3 {
				if passOn := gate.Admit(); !passOn() {
					t.Error("a message is dropped")
				}
			}
			if waited := time.Since(began); waited != want {
				t.Errorf("waited %v, want %v", waited, want)
			}
		}
	})
}
