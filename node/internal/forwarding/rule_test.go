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

// The delays are repeated here, so that a change to the rule's own constants fails a test.
const (
	waitForQuorum      = stage * 3 / 4 // from the node's observation to the stall
	waitForCertificate = 2 * stage     // from a quorum of observations to the stall
	waitForCopies      = 2 * stage     // added to either if no peer can have dropped copies
	maxHold            = 15 * stage
	maxHoldForWrite    = 500 * ms
	earliestRequest    = time.Second
	firstPause         = 500 * ms // between requests
)

// The attempt that the tests share. All times count from its start.
const (
	attemptLength = 15 * time.Second
	observed      = 75 * ms  // when the node observes
	quorumReached = 200 * ms // when it has a quorum of observations, in the tests that give it one
	beforeStall   = 300 * ms // an arbitrary time after those two, and before any stall

	stallWithoutQuorum = observed + waitForQuorum
	stallWithQuorum    = quorumReached + waitForCertificate
)

func at(d time.Duration) time.Time { return round.Start().Add(d) }

// waiting returns the facts of a node that has observed but has no quorum of observations, while all members hear all.
func waiting(now time.Duration) forwarding.Facts {
	return forwarding.Facts{
		Now: at(now), AllHearAll: true, Unfinished: true, Start: at(0), End: at(attemptLength),
		Progress: consensus.Progress{
			Attempt: consensus.Attempt{Round: round}, Observed: at(observed), Expected: true,
		},
	}
}

func TestRuleHoldsCopiesUntilAttemptFinishesOrStalls(t *testing.T) {
	t.Parallel()
	const (
		never        = time.Duration(0)
		shortAttempt = 600 * ms // its last third begins before it can stall
		lastThird    = shortAttempt * 2 / 3
	)
	// Each case applies some of these changes to the facts from waiting.
	type change = func(*forwarding.Facts)
	var (
		quorum           = func(f *forwarding.Facts) { f.Progress.Quorum = at(quorumReached) }
		nothingToSign    = func(f *forwarding.Facts) { f.Progress.Expected = false }
		earlyObservation = func(f *forwarding.Facts) { f.Progress.Observed = at(-3 * time.Second) }
		short            = func(f *forwarding.Facts) { f.End = at(shortAttempt) }
		finished         = func(f *forwarding.Facts) { f.Unfinished = false }
		copiesNeeded     = func(f *forwarding.Facts) { f.AllHearAll = false }
		writing          = func(f *forwarding.Facts) { f.Journal = forwarding.JournalWriting }
		journalFails     = func(f *forwarding.Facts) { f.Journal = forwarding.JournalFailing }
		busy             = func(f *forwarding.Facts) { f.BusyAndConnected = true }
	)
	for name, c := range map[string]struct {
		now     time.Duration
		changes []change
		want    forwarding.Verdict
		next    time.Duration // when the rule wants to decide again
	}{
		"observations are arriving": {
			now:  stallWithoutQuorum - ms,
			want: forwarding.Hold, next: stallWithoutQuorum,
		},
		"observations have stopped": {
			now:  stallWithoutQuorum,
			want: forwarding.Forward, next: earliestRequest,
		},
		"a quorum": {
			now: stallWithQuorum - ms, changes: []change{quorum},
			want: forwarding.Hold, next: stallWithQuorum,
		},
		"no certificate follows a quorum": {
			now: stallWithQuorum, changes: []change{quorum},
			want: forwarding.Forward, next: stallWithQuorum + firstPause, // the first request is due at once
		},
		"nothing to sign": {
			now: stallWithQuorum, changes: []change{quorum, nothingToSign},
			want: forwarding.Forward, next: never,
		},
		"an observation from before the attempt": {
			now: 0, changes: []change{earlyObservation},
			want: forwarding.Hold, next: waitForQuorum,
		},
		"finished": {
			now: beforeStall, changes: []change{finished},
			want: forwarding.DropHeld, next: never,
		},
		"a member needs copies": {
			now: beforeStall, changes: []change{copiesNeeded},
			want: forwarding.Forward, next: stallWithoutQuorum + waitForCopies,
		},
		"a quorum, and a member needs copies": {
			now: stallWithQuorum, changes: []change{quorum, copiesNeeded},
			want: forwarding.Forward, next: stallWithQuorum + waitForCopies,
		},
		"finished, but a member needs copies": {
			now: beforeStall, changes: []change{finished, copiesNeeded},
			want: forwarding.Forward, next: never,
		},
		"finished, but not written": {
			now: beforeStall, changes: []change{finished, writing},
			want: forwarding.Hold, next: beforeStall + maxHoldForWrite,
		},
		"writing, while another attempt is unfinished": {
			now: beforeStall, changes: []change{quorum, writing},
			want: forwarding.Hold, next: beforeStall + maxHoldForWrite,
		},
		"finished, but the journal fails": {
			now: beforeStall, changes: []change{finished, journalFails},
			want: forwarding.Forward, next: never,
		},
		"the last third is near": {
			now: beforeStall, changes: []change{short},
			want: forwarding.Hold, next: lastThird,
		},
		"the last third": {
			now: lastThird, changes: []change{short},
			want: forwarding.Forward, next: stallWithoutQuorum,
		},
		"busy, although a member needs copies": {
			now: beforeStall, changes: []change{busy, copiesNeeded},
			want: forwarding.DropAll, next: stallWithoutQuorum,
		},
	} {
		f := waiting(c.now)
		for _, apply := range c.changes {
			apply(&f)
		}
		var next time.Time
		if c.next != never {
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
	rule.Decide(waiting(stallWithoutQuorum))
	f := waiting(stallWithoutQuorum + 150*ms)
	f.Progress.Quorum = f.Now
	if got := rule.Decide(f).Copies; got != forwarding.Forward {
		t.Errorf("after a late quorum: got verdict %d, want Forward", got)
	}
	f.Progress.Attempt.Number++
	if got := rule.Decide(f).Copies; got != forwarding.Hold {
		t.Errorf("in the next attempt: got verdict %d, want Hold", got)
	}
}

func TestQuorumPostponesStallUnlessObservationArrivedAsCopy(t *testing.T) {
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
		"the original":                 {observer, observation, quorumReached, stallWithQuorum},
		"a copy":                       {other, observation, quorumReached, stallWithoutQuorum},
		"a copy in an earlier attempt": {other, observation, -time.Second, stallWithQuorum},
		"an empty message":             {other, nil, quorumReached, stallWithQuorum},
	} {
		rule := forwarding.Rule{Stage: stage}
		rule.NoteObservation(at(c.arrived), c.sender, c.data)
		f := waiting(quorumReached)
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
		f.Start, f.End, f.Progress.Observed = f.Now, f.Now.Add(attemptLength), f.Now // one attempt follows another
		if rule.Decide(f).Copies == forwarding.Forward {
			forwarded = append(forwarded, now)
		}
	}
	const secondHoldBegins = maxHold + stage // at the first decision after the copies were forwarded
	if want := []time.Duration{maxHold, secondHoldBegins + maxHold}; !slices.Equal(forwarded, want) {
		t.Errorf("forwarded after %v, want %v", forwarded, want)
	}
}

// Peers can't request a certificate until it is on disk.
func TestSlowWriteReleasesCopies(t *testing.T) {
	t.Parallel()
	rule := forwarding.Rule{Stage: stage}
	const holdBegins, writeBegins = 100 * ms, 200 * ms
	rule.Decide(waiting(holdBegins))
	for _, step := range []struct {
		now  time.Duration
		want forwarding.Verdict
	}{
		{writeBegins, forwarding.Hold},
		{writeBegins + maxHoldForWrite - ms, forwarding.Hold},
		{writeBegins + maxHoldForWrite, forwarding.Forward},
	} {
		f := forwarding.Facts{Now: at(step.now), AllHearAll: true, Journal: forwarding.JournalWriting}
		if got := rule.Decide(f).Copies; got != step.want {
			t.Errorf("after %v: got verdict %d, want %d", step.now, got, step.want)
		}
	}
}

func TestRequestsAreRepeatedForOneMoreAttemptAfterHolding(t *testing.T) {
	t.Parallel()
	rule := forwarding.Rule{Stage: stage}
	const firstRequest = 2 * time.Second // after even the latest stall, stallWithoutQuorum + waitForCopies
	for i, want := range []bool{true, true, false} {
		f := waiting(firstRequest)
		f.Progress.Attempt.Round += consensus.Round(i)
		f.AllHearAll = i == 0
		rule.Decide(f)
		f.Now = at(firstRequest + 2*firstPause) // a second request would be overdue
		if got := rule.Decide(f).Request; got != want {
			t.Errorf("%d attempts after holding: repeated = %t, want %t", i, got, want)
		}
	}
}

func TestRequestsAreRepeatedOnlyIfCertificateIsLikely(t *testing.T) {
	t.Parallel()
	// The pauses double, and a sixth request would fall after the end of the attempt.
	repeatedFrom := func(first time.Duration) []time.Duration {
		return []time.Duration{
			first,
			first + firstPause,
			first + (1+2)*firstPause,
			first + (1+2+4)*firstPause,
			first + (1+2+4+8)*firstPause,
		}
	}
	const lateStall = stallWithoutQuorum + waitForCopies // the stall if no peer can have dropped copies
	for name, c := range map[string]struct {
		heldUntil time.Duration // until then, all members hear all
		attempt   uint64
		proposed  bool
		want      []time.Duration
	}{
		"held":                     {heldUntil: attemptLength, want: repeatedFrom(earliestRequest)},
		"held at first":            {heldUntil: beforeStall, want: repeatedFrom(earliestRequest)},
		"never held":               {want: []time.Duration{lateStall}},
		"a later attempt":          {heldUntil: attemptLength, attempt: 1, want: repeatedFrom(earliestRequest)},
		"never held, but a report": {attempt: 1, proposed: true, want: repeatedFrom(lateStall)},
	} {
		rule := forwarding.Rule{Stage: stage}
		var requested []time.Duration
		for now := 200 * ms; now < attemptLength; now += 10 * ms {
			f := waiting(now)
			f.AllHearAll, f.Progress.Attempt.Number = now < c.heldUntil, c.attempt
			f.Progress.Proposed = c.proposed
			if rule.Decide(f).Request {
				requested = append(requested, now)
			}
		}
		if !slices.Equal(requested, c.want) {
			t.Errorf("%s: requested after %v, want %v", name, requested, c.want)
		}
	}
}
