package forwarding_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/forwarding"
)

const wait = time.Second

// gateAfter returns a gate that has seen the given fast or slow attempts. A goroutine releases overdue messages
// until the test ends.
func gateAfter(t *testing.T, state forwarding.State, fast ...bool) *forwarding.Gate {
	t.Helper()
	wake := make(chan struct{}, 1)
	gate := forwarding.NewGate(wait, wake)
	for _, s := range fast {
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

func TestGateDropsCopiesOnlyIfConnectedAndFastOrBusy(t *testing.T) {
	t.Parallel()
	connected := forwarding.State{Connected: true}
	fast := []bool{true, true, true}
	certify := (*forwarding.Gate).Certified
	nothing := func(*forwarding.Gate) {}
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			state     forwarding.State
			fast      []bool
			then      func(*forwarding.Gate)
			forwarded bool
			after     time.Duration
		}{
			"fast":                     {connected, fast, certify, false, 0},
			"fast, no certificate":     {connected, fast, nothing, true, wait},
			"fast, but closed":         {connected, fast, (*forwarding.Gate).Close, true, 0},
			"not fast for long enough": {connected, []bool{true, true, false, true, true}, certify, true, 0},
			"fast, not connected":      {forwarding.State{}, fast, certify, true, 0},
			"busy":                     {forwarding.State{Connected: true, Busy: true}, nil, nothing, false, 0},
			"busy and not connected":   {forwarding.State{Busy: true}, nil, certify, true, 0},
		} {
			gate := gateAfter(t, c.state, c.fast...)
			began := time.Now()
			forward := gate.Admit()
			c.then(gate)
			if forwarded := forward(); forwarded != c.forwarded || time.Since(began) != c.after {
				t.Errorf("%s: forwarded = %t after %v, want %t after %v",
					name, forwarded, time.Since(began), c.forwarded, c.after)
			}
		}
	})
}

// An earlier certificate doesn't drop any message. After one wait times out, or the gate is closed, later messages
// don't wait.
func TestGateStopsWaitingAfterTimeoutOrClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for want, before := range map[time.Duration]func(*forwarding.Gate){
			wait: (*forwarding.Gate).Certified,
			0:    (*forwarding.Gate).Close,
		} {
			gate := gateAfter(t, forwarding.State{Connected: true}, true, true, true)
			before(gate)
			began := time.Now()
			for range 3 {
				if forward := gate.Admit(); !forward() {
					t.Error("a message was dropped, want it forwarded")
				}
			}
			if waited := time.Since(began); waited != want {
				t.Errorf("waited %v, want %v", waited, want)
			}
		}
	})
}
