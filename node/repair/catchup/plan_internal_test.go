package catchup

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// The plans in this file are made at 12:00 with one-minute rounds, like the examples in plan.go.
const (
	minute   consensus.Round = 60
	hour                     = 60 * minute
	midnight                 = 20_000 * 24 * hour
	noon                     = midnight + 12*hour
	dayAgo                   = noon - 24*hour
)

func today(h, m consensus.Round) consensus.Round { return midnight + h*hour + m*minute }

func yesterday(h, m consensus.Round) consensus.Round { return today(h, m) - 24*hour }

func only(round consensus.Round) finality.Range { return finality.Range{First: round, Last: round} }

func upTo(round consensus.Round) finality.Range {
	return finality.Range{First: finality.BeginningOfTime, Last: round}
}

func (r request) String() string {
	const layout = "Jan 2 15:04"
	return fmt.Sprintf("%s (%s to %s)", r.reason, r.first.Start().UTC().Format(layout), r.last.Start().UTC().Format(layout))
}

func pagesAtNoon(interval time.Duration) pages {
	return pagesAt(&consensus.Policy{Interval: interval, Pairs: []price.Pair{"ETH-USD"}}, noon)
}

// routinePlan returns the plan for a healthy peer that was last asked a minute ago, and is a witness from 02:00.
func routinePlan() plan {
	return plan{
		pages:       pagesAtNoon(time.Minute),
		statement:   finality.Statement{ClosedBefore: noon},
		previous:    &finality.Witness{Statement: finality.Statement{ClosedBefore: today(11, 59)}, From: today(2, 0)},
		since:       today(11, 59),
		awaitedFrom: nothingAwaited,
	}
}

func TestNewestPageCoversTheDayOnlyWithLongRounds(t *testing.T) {
	t.Parallel()
	for interval, wantFrom := range map[time.Duration]consensus.Round{
		time.Second: today(11, 55), time.Minute: today(7, 0), 5 * time.Minute: dayAgo, time.Hour: dayAgo,
	} {
		p := pagesAtNoon(interval)
		want, wantOlder := request{newestPage, wantFrom, noon}, wantFrom != dayAgo
		if got := p.newestRequest(); got != want || p.hasOlder() != wantOlder {
			t.Errorf("%v rounds: got %v and older pages %t, want %v and %t", interval, got, p.hasOlder(), want, wantOlder)
		}
	}
}

func TestPlanRequestsWhatPeerHasSettled(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		was, is []finality.Range // the peer's unsettled rounds
		want    []request
	}{
		"still unsettled": {was: []finality.Range{only(today(3, 0))}, is: []finality.Range{only(today(3, 0))}},
		"newly unsettled": {is: []finality.Range{only(today(3, 0))}},
		"two old rounds": {
			was:  []finality.Range{only(today(3, 0)), only(today(5, 0))},
			want: []request{{peerSettled, today(3, 0), today(3, 1)}, {peerSettled, today(5, 0), today(5, 1)}},
		},
		"a round in the newest page":       {was: []finality.Range{only(today(11, 0))}},
		"a round that it is no witness of": {was: []finality.Range{only(today(1, 0))}},
		"the end of its unrecorded rounds": {
			was:  []finality.Range{upTo(today(6, 0))},
			is:   []finality.Range{upTo(today(4, 0) - 1)},
			want: []request{{peerSettled, today(4, 0), today(6, 1)}},
		},
		"all of its unrecorded rounds": {
			was:  []finality.Range{upTo(today(11, 0))},
			want: []request{{peerSettled, today(2, 0), today(7, 0)}},
		},
	} {
		p := routinePlan()
		p.previous.Unsettled, p.statement.Unsettled = test.was, test.is
		if got := p.settledRequests(); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestPlanExtendsWitnessTowardOwnUnsettledRounds(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		unsettled      finality.Range // this node's
		from, wantFrom consensus.Round
		want           []request
	}{
		"after a crash": {
			unsettled: upTo(today(11, 0)), from: today(2, 0),
			wantFrom: yesterday(21, 0), want: []request{{ownRoundsUnsettled, yesterday(21, 0), today(2, 1)}},
		},
		"the last page is short": {
			unsettled: upTo(today(11, 0)), from: yesterday(16, 0),
			wantFrom: dayAgo, want: []request{{ownRoundsUnsettled, dayAgo, yesterday(16, 1)}},
		},
		"a witness for every round": {
			unsettled: upTo(today(11, 0)), from: finality.BeginningOfTime, wantFrom: finality.BeginningOfTime,
		},
		"a witness for the unsettled round": {unsettled: only(today(3, 0)), from: today(2, 0), wantFrom: today(2, 0)},
		"too old to request":                {unsettled: upTo(dayAgo - 1), from: today(2, 0), wantFrom: today(2, 0)},
	} {
		p := routinePlan()
		p.previous.From = test.from
		got, gotFrom := p.extensionRequests(finality.Statement{Unsettled: []finality.Range{test.unsettled}})
		if !slices.Equal(got, test.want) || gotFrom != test.wantFrom {
			t.Errorf("%s: got %v and a witness from %d, want %v and %d", name, got, gotFrom, test.want, test.wantFrom)
		}
	}
}

func TestPlanRequestsLookbackForItsOldestReason(t *testing.T) {
	t.Parallel()
	var none request
	for name, test := range map[string]struct {
		change func(*plan)
		want   request
	}{
		"routine":                  {func(*plan) {}, none},
		"apart for half a page":    {func(p *plan) { p.since = today(9, 30) }, none},
		"apart for a round longer": {func(p *plan) { p.since = today(9, 29) }, request{timeApart, today(4, 29), today(7, 0)}},
		"apart for two days":       {func(p *plan) { p.since = noon - 48*hour }, request{timeApart, dayAgo, today(7, 0)}},
		"first catch-up after a stop": {
			func(p *plan) { p.previous, p.since = nil, today(5, 0) },
			request{timeApart, today(0, 0), today(7, 0)},
		},
		"starting over": {
			func(p *plan) { p.previous, p.since = nil, finality.BeginningOfTime },
			request{timeApart, dayAgo, today(7, 0)},
		},
		"peer's journal has recovered": {
			func(p *plan) { p.previous.ClosedBefore = finality.NothingClosed },
			request{peerClosed, dayAgo, today(7, 0)},
		},
		"peer's journal is still failing": {
			func(p *plan) {
				p.previous.ClosedBefore, p.statement.ClosedBefore = finality.NothingClosed, finality.NothingClosed
			},
			none,
		},
		"clock set back": {
			func(p *plan) { p.since, p.previous.ClosedBefore = today(12, 1), today(12, 1) },
			request{clockSetBack, dayAgo, today(7, 0)},
		},
		"clock set back, but the peer's statements show the time": {func(p *plan) { p.since = today(21, 0) }, none},
		"client awaits a witnessed round":                         {func(p *plan) { p.awaitedFrom = today(2, 0) }, none},
		"client awaits an older round": {
			func(p *plan) { p.awaitedFrom = today(1, 0) },
			request{clientWaiting, yesterday(20, 0), today(7, 0)},
		},
		"time apart goes back further than the client": {
			func(p *plan) { p.awaitedFrom, p.since = today(1, 0), today(0, 0) },
			request{timeApart, yesterday(19, 0), today(7, 0)},
		},
	} {
		p := routinePlan()
		test.change(&p)
		if got, needed := p.lookbackRequest(today(2, 0)); got != test.want || needed != (test.want != none) {
			t.Errorf("%s: got %v (needed: %t), want %v", name, got, needed, test.want)
		}
	}
}

func TestPlanSearchesOlderPagesInTurn(t *testing.T) {
	t.Parallel()
	p := routinePlan()
	for turn, want := range []request{
		{routineSearch, today(2, 0), today(7, 0)},
		{routineSearch, yesterday(21, 0), today(2, 0)},
		{routineSearch, yesterday(16, 0), yesterday(21, 0)},
		{routineSearch, dayAgo, yesterday(16, 0)},
		{routineSearch, today(2, 0), today(7, 0)},
	} {
		p.turn = turn
		if got := p.routineSearchRequest(); got != want {
			t.Errorf("turn %d: got %v, want %v", turn, got, want)
		}
	}
	if got, want := p.fullSearchRequest(), (request{gapFound, dayAgo, today(7, 0)}); got != want {
		t.Errorf("after a gap was found: got %v, want %v", got, want)
	}
}
