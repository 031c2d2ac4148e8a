package catchup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/repair/finality"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// firstPass is long enough for the syncer to query its new peers.
const firstPass = passInterval + time.Second

func TestStartingNodeFetchesTheLastDay(t *testing.T) {
	t.Parallel()
	simulate(t, func(_ *testing.T, n *testNetwork) {
		n.connect(n.Roster[1], n.signed(time.Minute), n.signed(23*time.Hour), n.signed(25*time.Hour))
		n.runFor(firstPass)
		n.wantKept(2)
	})
}

func TestHangingPeerDoesNotDelayTheOthers(t *testing.T) {
	t.Parallel()
	simulate(t, func(_ *testing.T, n *testNetwork) {
		n.connect(n.Roster[1]).respond = hang
		n.connect(n.Roster[2], n.signed(time.Minute))
		n.runFor(firstPass)
		n.wantKept(1)
	})
}

// The peer gets an old certificate after the first catch-up. Later ones compare only one old page each.
func TestRoutineCatchUpsFindAnOldGap(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		p := n.connect(n.Roster[1])
		n.runFor(firstPass)
		p.keep(t, n.signed(22*time.Hour))
		n.runFor(firstPass)
		n.wantKept(0)
		n.runFor(5 * routineInterval)
		n.wantKept(1)
	})
}

func TestStartOverSoonFindsAnOldGapAtOnce(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		p := n.connect(n.Roster[1])
		n.runFor(firstPass)
		p.keep(t, n.signed(22*time.Hour))
		n.syncer.StartOverSoon()
		n.runFor(firstPass)
		n.wantKept(1)
	})
}

func TestRoundsOfAnEarlierIntervalAreFetched(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		p := n.connect(n.Roster[1])
		n.Interval = 40 * time.Second
		for i := range 6 {
			p.keep(t, n.signed(time.Hour+time.Duration(i)*n.Interval))
		}
		n.runFor(firstPass)
		n.wantKept(6)
	})
}

func TestForgedCertificateInvalidatesTheResponse(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		valid, forged := n.signed(2*time.Minute), n.signed(time.Minute)
		for i := range forged.Attestations {
			forged.Attestations[i].Signature = signing.Signature{}
		}
		p := n.connect(n.Roster[1])
		p.respond = func(context.Context, peer.ID, []byte) ([]byte, error) { return foundWith(valid, forged) }
		n.runFor(firstPass)
		n.wantKept(0)
		if got := p.penalties.Load(); got != 1 {
			t.Errorf("the peer got %d penalties, want 1", got)
		}
	})
}

func TestMissedRoundIsRequestedFromThreeMembers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		missed := n.signed(time.Minute)
		outsider := n.connect(signing.Address{1})
		for _, member := range n.Roster[1:] {
			n.connect(member, missed)
		}
		n.syncer.RequestMissed(missed.Round, consensus.Load{})
		n.runFor(time.Second)
		n.wantKept(1)
		var requests int32
		for _, p := range n.peers {
			requests += p.requests.Load()
		}
		if requests != 3 || outsider.requests.Load() != 0 {
			t.Errorf("got %d requests, %d of them to a non-member; want 3 and 0", requests, outsider.requests.Load())
		}
	})
}

func TestOverdueRoundIsRequestedFromTwoPeersThatWereHeard(t *testing.T) {
	t.Parallel()
	for heard, wantToSilent := range map[int]int32{0: 2, 1: 0, 2: 0, 3: 0} {
		simulate(t, func(t *testing.T, n *testNetwork) {
			overdue := n.signed(0)
			for i, member := range n.Roster[1:] {
				n.connect(member, overdue).silent = i >= heard
			}
			n.syncer.RequestOverdue(overdue.Round, time.Second)
			n.runFor(time.Second)
			n.wantKept(1)
			requests := map[bool]int32{}
			for _, p := range n.peers {
				requests[p.silent] += p.requests.Load()
			}
			if requests[false] != int32(min(heard, 2)) || requests[true] != wantToSilent {
				t.Errorf("%d peers were heard: got %d requests to them and %d to the others, want %d and %d",
					heard, requests[false], requests[true], min(heard, 2), wantToSilent)
			}
		})
	}
}

// A peer that doesn't respond must neither delay the next request, nor use it up.
func TestNextRequestForOverdueRoundSkipsHungPeers(t *testing.T) {
	t.Parallel()
	simulate(t, func(_ *testing.T, n *testNetwork) {
		overdue := n.signed(0)
		var asked atomic.Int32
		for _, member := range n.Roster[1:] {
			p := n.connect(member, overdue)
			serve := p.respond
			p.respond = func(ctx context.Context, id peer.ID, request []byte) ([]byte, error) {
				if asked.Add(1) < 4 {
					return hang(ctx, id, request)
				}
				return serve(ctx, id, request)
			}
		}
		n.syncer.RequestOverdue(overdue.Round, time.Second)
		time.AfterFunc(500*time.Millisecond, func() { n.syncer.RequestOverdue(overdue.Round, time.Second) })
		n.runFor(time.Second)
		n.wantKept(1)
	})
}

func TestOverloadedNodeRequestsMissedRoundFromOnePeer(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		first, second := n.connect(n.Roster[1]), n.connect(n.Roster[2])
		n.syncer.Policy.Pairs = storetest.Pairs(1000)
		n.syncer.RequestMissed(n.start, consensus.Load{Skipped: 1})
		n.runFor(time.Second)
		if got := first.requests.Load() + second.requests.Load(); got != 1 {
			t.Errorf("got %d requests, want 1", got)
		}
	})
}

func (n *testNetwork) wantAll(situation string, rounds finality.Range, want bool) {
	n.t.Helper()
	if got := n.syncer.Evidence().HasAll(rounds); got != want {
		n.t.Errorf("%s: HasAll = %t, want %t", situation, got, want)
	}
}

// Three of the five members can sign a price, so three must state that they didn't.
func TestEvidenceNeedsEnoughStatementsAndAJournal(t *testing.T) {
	t.Parallel()
	simulate(t, func(_ *testing.T, n *testNetwork) {
		rounds := finality.Range{First: n.start - 600, Last: n.start - 300}
		n.connect(n.Roster[1])
		n.connect(signing.Address{1})
		n.runFor(firstPass)
		n.wantAll("a member and a non-member", rounds, false)

		signer := n.connect(n.Roster[2])
		signer.unsettled = []finality.Range{{First: n.start - 420, Last: n.start - 420}}
		n.syncer.GatherWitnessesSoon(rounds)
		n.runFor(firstPass)
		n.wantAll("the second member attested", rounds, false)
		n.wantAll("after its attestation", finality.Range{First: n.start - 360, Last: n.start - 300}, true)
		n.wantAll("the current round", finality.Range{First: n.start, Last: n.start}, false)

		n.own.fault = errors.New("disk is full")
		n.wantAll("journal failure", finality.Range{First: n.start - 360, Last: n.start - 300}, false)
	})
}

func TestMembersWithoutStatementsCountOnlyIfAllRespond(t *testing.T) {
	t.Parallel()
	simulate(t, func(_ *testing.T, n *testNetwork) {
		rounds := finality.Range{First: n.start - 600, Last: n.start - 300}
		for i, member := range n.Roster[1:] {
			n.connect(member).respond = func(context.Context, peer.ID, []byte) ([]byte, error) { return foundWith() }
			n.syncer.GatherWitnessesSoon(rounds)
			n.runFor(firstPass)
			n.wantAll(fmt.Sprint(i+1, " of 4 peers"), rounds, i == 3)
		}
	})
}

// After a restart, routine catch-ups go back only to the node's newest certificate, and a peer may have an older one.
func TestEvidenceCoversOnlyTheRequestedRounds(t *testing.T) {
	t.Parallel()
	simulate(t, func(_ *testing.T, n *testNetwork) {
		n.syncer.history.Store(newHistory(n.start))
		missed := n.signed(20 * time.Hour)
		rounds := finality.Range{First: missed.Round, Last: missed.Round}
		n.connect(n.Roster[1], missed)
		n.connect(n.Roster[2])
		n.runFor(firstPass)
		n.wantKept(0)
		n.wantAll("after the routine catch-ups", rounds, false)
		n.syncer.GatherWitnessesSoon(rounds)
		n.runFor(firstPass)
		n.wantKept(1)
		n.wantAll("after a client has asked", rounds, true)
	})
}

// A peer gets the certificate for an old attestation. Its next statement is true only together with that certificate.
func TestCatchUpGoesBackToWhatPeerHasSettled(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		late, p := n.signed(20*time.Hour), n.connect(n.Roster[1])
		p.unsettled = []finality.Range{{First: late.Round, Last: late.Round}}
		n.runFor(firstPass)
		p.keep(t, late)
		p.unsettled = nil
		n.runFor(firstPass)
		n.wantKept(1)
	})
}

// A peer that has crashed settles its earlier rounds in steps. No step may make the node compare the whole day.
func TestCatchUpRepeatsOnlyWhatPeerHasSettled(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		p := n.connect(n.Roster[1])
		p.unsettled = []finality.Range{{Last: n.start - 14*3600}, {First: n.start - 60, Last: n.start - 60}}
		n.runFor(firstPass)
		p.keep(t, n.signed(22*time.Hour), n.signed(12*time.Hour)) // not among the settled rounds
		p.unsettled = []finality.Range{{Last: n.start - 16*3600}}
		n.runFor(firstPass)
		n.wantKept(0)
	})
}

// After a crash, a node can vouch for old rounds only once every member is a witness for them. That must happen
// before one of them goes down, and so without a client.
func TestRoutineCatchUpsCoverTheDayPageByPage(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		n.syncer.history.Store(newHistory(n.start))
		n.own.unsettled = []finality.Range{{Last: n.start}}
		p := n.connect(n.Roster[1], n.signed(23*time.Hour))
		n.runFor(firstPass)
		for _, want := range []consensus.Round{n.start - 5*3600, n.start - 10*3600, n.start - 15*3600, n.start - 20*3600} {
			if got := n.syncer.Evidence().Witnesses[p.address].From; got != want {
				t.Errorf("the peer is a witness from round %d, want %d", got, want)
			}
			n.wantKept(0)
			n.runFor(firstPass)
		}
		n.wantKept(1)
		if got := n.syncer.Evidence().Witnesses[p.address].From; got != 0 {
			t.Errorf("the peer is a witness from round %d, want all rounds", got)
		}
	})
}

func TestCatchUpAfterCleanRestartRequestsOnlyTwoPages(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		n.syncer.history.Store(newHistory(n.start))
		p := n.connect(n.Roster[1])
		n.runFor(firstPass)
		n.runFor(firstPass)
		if got := p.requests.Load(); got != 4 {
			t.Errorf("two catch-ups made %d requests, want 4", got)
		}
	})
}

func TestGapInSettledRoundsLeadsToTheOtherGaps(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		late, p := n.signed(7*time.Hour), n.connect(n.Roster[1])
		p.unsettled = []finality.Range{{First: late.Round, Last: late.Round}}
		n.runFor(firstPass)
		p.keep(t, late, n.signed(22*time.Hour))
		p.unsettled = nil
		n.runFor(firstPass)
		n.wantKept(2)
	})
}

// While its journal fails, a peer holds certificates in memory, and its statements count for no round.
func TestCatchUpGoesBackWhenPeersJournalRecovers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		p := n.connect(n.Roster[1])
		p.fault = errors.New("disk is full")
		n.runFor(firstPass)
		p.keep(t, n.signed(12*time.Hour))
		p.fault = nil
		n.runFor(firstPass)
		n.wantKept(1)
	})
}

// The second request of each catch-up fails, which is the first one that only rule 7.6 needs.
func TestFailedRequestOnlyLimitsTheCoveredRounds(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		n.syncer.history.Store(newHistory(n.start))
		n.own.unsettled = []finality.Range{{Last: n.start}}
		p := n.connect(n.Roster[1])
		p.unsettled = []finality.Range{{First: n.start - 7*3600, Last: n.start - 7*3600}}
		n.runFor(firstPass)
		n.runFor(firstPass)
		serve := p.respond
		p.respond = func(ctx context.Context, id peer.ID, request []byte) ([]byte, error) {
			if p.requests.Load() == 2 {
				return nil, errors.New("stream reset")
			}
			return serve(ctx, id, request)
		}
		wantFrom := func(failed string, want consensus.Round) {
			t.Helper()
			p.requests.Store(0)
			n.runFor(firstPass)
			w := n.syncer.Evidence().Witnesses[p.address]
			if w.From != want || !slices.Equal(w.Unsettled, p.unsettled) || p.requests.Load() != 3 {
				t.Errorf("%s failed: got %+v after %d requests, want rounds from %d after 3", failed, w, p.requests.Load(), want)
			}
		}
		wantFrom("the next page", n.start-10*3600)
		p.unsettled = nil
		wantFrom("the settled round", n.start-5*3600)
	})
}

func TestReleasesCanIgnoreTheLongestStatement(t *testing.T) {
	t.Parallel()
	const lastRound = 1 << 40
	longest := slices.Repeat([]finality.Range{{First: lastRound, Last: lastRound}}, finality.MaxUnsettled)
	data, err := encodeStatement(finality.Statement{ClosedBefore: lastRound, Unsettled: longest})
	if limit := consensus.WireSize(0); err != nil || len(data) > limit {
		t.Errorf("got %d bytes and error %v, want at most %d bytes", len(data), err, limit)
	}
}

func TestFirstSignedNeedsOneCertificateOrEnoughMembers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		old := n.signed(30 * time.Hour)
		want := func(situation string, round consensus.Round, fails bool) {
			t.Helper()
			got, err := n.syncer.FirstSigned(t.Context(), old.Round-3600, old.Round+3600)
			if got != round || (err != nil) != fails {
				t.Errorf("%s: FirstSigned = %d, %v; want %d and an error: %t", situation, got, err, round, fails)
			}
		}
		n.connect(n.Roster[1])
		want("one member has nothing", 0, true)
		n.connect(n.Roster[2])
		want("two members have nothing", 0, false)
		n.connect(signing.Address{1}, old)
		want("a non-member has a certificate", old.Round, false)
		n.wantKept(0)
	})
}

// A machine starts with a clock that is 9 h ahead, and the node fetches what it missed. Then NTP sets the
// clock right. The price must not wait for those 9 h.
func TestFetchedPriceIsDueAfterClockIsSetBack(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		n.connect(n.Roster[1], n.signed(time.Hour))
		n.syncer.Now = func() time.Time { return time.Now().Add(9 * time.Hour) }
		n.runFor(firstPass)
		if due, err := n.own.journal.DuePrices(t.Context(), time.Now(), 0, 1); err != nil || len(due) != 1 {
			t.Errorf("DuePrices returned %d certificates, %v; want 1", len(due), err)
		}
	})
}

// A truncated response has nothing new if another peer delivers its certificates first. The catch-up must still fetch
// the rest, because its success makes answers final.
func TestOvertakenCatchUpFetchesTheRest(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *testNetwork) {
		first, second := n.signed(2*time.Minute), n.signed(time.Minute)
		slow := n.connect(n.Roster[1], first, second)
		serve := slow.respond
		slow.respond = func(context.Context, peer.ID, []byte) ([]byte, error) {
			slow.respond = serve
			n.own.keep(t, first) // from the faster peer
			return foundWith(first)
		}
		if got := n.syncer.fetchRange(t.Context(), slow.id, first.Round, second.Round); got.fetched != 1 || !got.ok {
			t.Errorf("got %d new certificates and success %t, want 1 and true", got.fetched, got.ok)
		}
	})
}

// Catch-ups must neither pile up behind a slow peer nor delay a shutdown.
func TestWaitForBusyPeerIsBounded(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		busyFor, stopAfter, wantWait time.Duration
		want                         bool
	}{
		"short request": {busyFor: 950 * time.Millisecond, stopAfter: time.Hour, wantWait: time.Second, want: true},
		"slow peer":     {busyFor: time.Hour, stopAfter: time.Hour, wantWait: busyPatience},
		"shutdown":      {busyFor: time.Hour, stopAfter: time.Second, wantWait: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), test.stopAfter)
				defer cancel()
				s, began := new(Syncer), time.Now()
				s.reserve("peer")
				response := time.AfterFunc(test.busyFor, func() { s.release("peer") })
				defer response.Stop()

				got := s.reserveWhenFree(ctx, "peer")
				if waited := time.Since(began); got != test.want || waited != test.wantWait {
					t.Errorf("got %t after %v, want %t after %v", got, waited, test.want, test.wantWait)
				}
			})
		})
	}
}
