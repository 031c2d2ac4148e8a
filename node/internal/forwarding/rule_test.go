package forwarding_test

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/node/internal/forwarding"
)

const (
	ms    = time.Millisecond
	stage = 500 * ms
	round = consensus.Round(1_800_000_000)
)

func at(d time.Duration) time.Time { return round.Start().Add(d) }

// waiting describes an attempt in which the node observed after 75 ms, and has no quorum of observations.
func waiting(now time.Duration) forwarding.Facts {
	return forwarding.Facts{
		Now: at(now), AllHearAll: true, Unfinished: true, Start: at(0), End: at(15 * time.Second),
		Progress: consensus.Progress{
			Attempt: consensus.Attempt{Round: round}, Observed: at(75 * ms), Expected: true,
		},
	}
}

func TestRuleHoldsCopiesUntilAttemptFinishesOrStalls(t *testing.T) {
	t.Parallel()
	type facts = forwarding.Facts
	noQuorum := func(*facts) {}
	quorum := func(f *facts) { f.Progress.Quorum = at(200 * ms) }
	for name, c := range map[string]struct {
		now  time.Duration
		edit func(*facts)
		want forwarding.Verdict
		next time.Duration // 0 for never
	}{
		"observations are arriving": {449 * ms, noQuorum, forwarding.Hold, 450 * ms},
		"they have stopped":         {450 * ms, noQuorum, forwarding.Forward, 1000 * ms},
		"a quorum":                  {1199 * ms, quorum, forwarding.Hold, 1200 * ms},
		"no certificate follows":    {1200 * ms, quorum, forwarding.Forward, 1700 * ms},
		"nothing to sign": {
			1200 * ms, func(f *facts) { quorum(f); f.Progress.Expected = false }, forwarding.Forward, 0,
		},
		"an early observation": {
			0, func(f *facts) { f.Progress.Observed = at(-3 * time.Second) }, forwarding.Hold, 375 * ms,
		},
		"finished":              {300 * ms, func(f *facts) { f.Unfinished = false }, forwarding.Drop, 0},
		"a member needs copies": {300 * ms, func(f *facts) { f.AllHearAll = false }, forwarding.Forward, 1450 * ms},
		"a quorum, and a member needs copies": {
			1200 * ms, func(f *facts) { quorum(f); f.AllHearAll = false }, forwarding.Forward, 2200 * ms,
		},
		"finished, but a member needs copies": {
			300 * ms, func(f *facts) { f.Unfinished, f.AllHearAll = false, false }, forwarding.Forward, 0,
		},
		"finished, but not written": {
			300 * ms, func(f *facts) { f.Unfinished, f.Writing = false, true }, forwarding.Hold, 800 * ms,
		},
		"writing, while another attempt is unfinished": {
			300 * ms, func(f *facts) { quorum(f); f.Writing = true }, forwarding.Hold, 800 * ms,
		},
		"finished, but the journal fails": {
			300 * ms, func(f *facts) { f.Unfinished, f.Unwritable = false, true }, forwarding.Forward, 0,
		},
		"the last third is near": {300 * ms, func(f *facts) { f.End = at(600 * ms) }, forwarding.Hold, 400 * ms},
		"the last third":         {400 * ms, func(f *facts) { f.End = at(600 * ms) }, forwarding.Forward, 450 * ms},
		"shedding":               {300 * ms, func(f *facts) { f.Shedding, f.AllHearAll = true, false }, forwarding.Shed, 450 * ms},
	} {
		f := waiting(c.now)
		c.edit(&f)
		var next time.Time
		if c.next > 0 {
			next = at(c.next)
		}
		if got := (&forwarding.Rule{Stage: stage}).Decide(f); got.Copies != c.want || !got.Next.Equal(next) {
			t.Errorf("%s: got verdict %d until %v, want %d until %v", name, got.Copies, got.Next, c.want, next)
		}
	}
}

func TestStallLastsUntilNextAttempt(t *testing.T) {
	t.Parallel()
	rule := forwarding.Rule{Stage: stage}
	rule.Decide(waiting(450 * ms))
	f := waiting(600 * ms)
	f.Progress.Quorum = f.Now
	if got := rule.Decide(f).Copies; got != forwarding.Forward {
		t.Errorf("after a late quorum: got verdict %d, want Forward", got)
	}
	f.Progress.Attempt.Number++
	if got := rule.Decide(f).Copies; got != forwarding.Hold {
		t.Errorf("in the next attempt: got verdict %d, want Hold", got)
	}
}

func TestQuorumPutsOffStallUnlessObservationArrivedAsCopy(t *testing.T) {
	t.Parallel()
	observer, other := signing.Address{1}, signing.Address{2}
	observation, err := proto.Marshal(&wire.Observation{Observer: observer[:], Round: uint64(round)})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		sender          signing.Address
		data            []byte
		arrived, stalls time.Duration
	}{
		"the original":                 {observer, observation, 200 * ms, 1200 * ms},
		"a copy":                       {other, observation, 200 * ms, 450 * ms},
		"a copy in an earlier attempt": {other, observation, -time.Second, 1200 * ms},
		"an empty message":             {other, nil, 200 * ms, 1200 * ms},
	} {
		rule := forwarding.Rule{Stage: stage}
		rule.NoteObservation(at(c.arrived), c.sender, c.data)
		f := waiting(200 * ms)
		f.Progress.Quorum = f.Now
		if got := rule.Decide(f); got.Copies != forwarding.Hold || !got.Next.Equal(at(c.stalls)) {
			t.Errorf("%s: got verdict %d until %v, want Hold until %v", name, got.Copies, got.Next, at(c.stalls))
		}
	}
}

func TestNoCopyIsHeldForMoreThanFifteenStages(t *testing.T) {
	t.Parallel()
	rule := forwarding.Rule{Stage: stage}
	var forwarded []time.Duration
	for now := time.Duration(0); now < 20*time.Second; now += stage {
		f := waiting(now)
		f.Start, f.End, f.Progress.Observed = f.Now, f.Now.Add(15*time.Second), f.Now // one attempt follows another
		if rule.Decide(f).Copies == forwarding.Forward {
			forwarded = append(forwarded, now)
		}
	}
	if want := []time.Duration{15 * stage, 31 * stage}; !slices.Equal(forwarded, want) {
		t.Errorf("forwarded after %v, want %v", forwarded, want)
	}
}

// Peers can't request a certificate until it is on disk.
func TestSlowWriteReleasesCopies(t *testing.T) {
	t.Parallel()
	rule := forwarding.Rule{Stage: stage}
	rule.Decide(waiting(100 * ms))
	for _, step := range []struct {
		now  time.Duration
		want forwarding.Verdict
	}{{200 * ms, forwarding.Hold}, {699 * ms, forwarding.Hold}, {700 * ms, forwarding.Forward}} {
		f := forwarding.Facts{Now: at(step.now), AllHearAll: true, Writing: true}
		if got := rule.Decide(f).Copies; got != step.want {
			t.Errorf("after %v: got verdict %d, want %d", step.now, got, step.want)
		}
	}
}

func TestRequestsAreRepeatedForOneMoreAttemptAfterHolding(t *testing.T) {
	t.Parallel()
	rule := forwarding.Rule{Stage: stage}
	for i, want := range []bool{true, true, false} {
		f := waiting(2 * time.Second)
		f.Progress.Attempt.Round += consensus.Round(i)
		f.AllHearAll = i == 0
		rule.Decide(f)
		f.Now = at(3 * time.Second)
		if got := rule.Decide(f).Ask; got != want {
			t.Errorf("%d attempts after holding: repeated = %t, want %t", i, got, want)
		}
	}
}

func TestRequestsAreRepeatedOnlyIfCertificateIsLikely(t *testing.T) {
	t.Parallel()
	repeated := []time.Duration{1000 * ms, 1500 * ms, 2500 * ms, 4500 * ms, 8500 * ms}
	patient := []time.Duration{1450 * ms, 1950 * ms, 2950 * ms, 4950 * ms, 8950 * ms}
	for name, c := range map[string]struct {
		heldUntil time.Duration
		attempt   uint64
		proposed  bool
		want      []time.Duration
	}{
		"held":            {time.Minute, 0, false, repeated},
		"held at first":   {300 * ms, 0, false, repeated},
		"never held":      {0, 0, false, patient[:1]},
		"a later attempt": {time.Minute, 1, false, repeated},
		"a report":        {0, 1, true, patient},
	} {
		rule := forwarding.Rule{Stage: stage}
		var asked []time.Duration
		for now := 200 * ms; now < 15*time.Second; now += 10 * ms {
			f := waiting(now)
			f.AllHearAll, f.Progress.Attempt.Number = now < c.heldUntil, c.attempt
			f.Progress.Proposed = c.proposed
			if rule.Decide(f).Ask {
				asked = append(asked, now)
			}
		}
		if !slices.Equal(asked, c.want) {
			t.Errorf("%s: asked after %v, want %v", name, asked, c.want)
		}
	}
}
