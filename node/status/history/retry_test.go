package history_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

const retryAttempts = 3 // per round

// script holds each member's source response in each attempt of two rounds: a price, "-" or "halt".
type script map[price.Pair][2 * retryAttempts][4]string

// randomScript returns a script in which BTC has no quorum in a round's first attempt.
func randomScript(random *rand.Rand) script {
	pick := func(choices ...string) [4]string {
		return [4]string(strings.Fields(choices[random.IntN(len(choices))]))
	}
	var btcs, eths [2 * retryAttempts][4]string
	for i := range btcs {
		btcs[i] = pick("9 9 - -", "- - 9 9", "9 9 8 8")
		if i%retryAttempts > 0 {
			btcs[i] = pick("9 9 - -", "9 9 8 8", "9 9 9 9", "- 9 9 9")
		}
		eths[i] = pick("30 30 30 30", "31 30 30 30", "30 30 30 -", "30 30 - -", "30 30 33 -", "33 33 36 36",
			"- - - -", "halt halt halt halt", "halt halt 30 30")
	}
	return script{btc: btcs, eth: eths}
}

// play runs a script, and returns what the first node says about ETH during each attempt and after the last one.
// Unless retriesBTC is set, BTC is fetched only in first attempts.
func play(t *testing.T, s script, threshold uint64, retriesBTC bool) (said []string) {
	t.Helper()
	n := newNetwork(t, btc, eth)
	n.policy.Interval = retryAttempts * consensus.AttemptLength
	n.policy.DeviationThreshold, n.policy.Heartbeat = threshold, time.Hour
	n.restart()
	now := first.Start()
	h, tracker := n.historyAt(&now), sources.NewTracker(n.policy)
	haltedIn := map[int]consensus.Round{} // by member
	for i := range s[eth] {
		start := at(first, time.Duration(i)*consensus.AttemptLength)
		now = start
		attempt := n.policy.AttemptAt(now)
		for member, e := range n.engines {
			var responses []price.Quote
			for _, pair := range e.ToObserve(attempt) {
				if pair == btc && attempt.Number > 0 && !retriesBTC || pair == eth && haltedIn[member] == attempt.Round {
					continue
				}
				q := quoteOf(t, pair, strings.Replace(s[pair][i][member], "halt", "-", 1))
				q.Price = q.Sources[0].Price
				if s[pair][i][member] == "halt" {
					q.Err, haltedIn[member] = price.ErrHalted, attempt.Round
				}
				responses = append(responses, q)
			}
			if member == 0 && len(responses) > 0 {
				h.Fetched(attempt, responses)
				tracker.Record(now, fetch.Result{Attempt: attempt, Responses: responses})
			}
			n.observe(t, member, now, slices.DeleteFunc(responses, func(q price.Quote) bool { return q.Price.IsZero() }))
		}
		for ; now.Before(start.Add(10 * time.Second)); now = now.Add(time.Second) {
			step := n.step(t, now)
			h.Certified(step.Certificates)
			h.Ended(step.Ended)
		}
		said = append(said, describeETH(h, n.engines[0].Attempts(), now)+fmt.Sprintln(tracker.States()))
	}
	now = now.Add(consensus.AttemptLength)
	h.Ended(n.step(t, now).Ended)
	return append(said, describeETH(h, nil, now))
}

func describeETH(h *history.History, live []consensus.AttemptState, now time.Time) string {
	var b strings.Builder
	describe := func(v *agreement.Verdict) {
		fmt.Fprintln(&b, "verdict", v.Attempt, v.Median, v.Agreeing, "final", v.Final, "settled", v.Settled())
		for _, vote := range v.Votes() {
			fmt.Fprintln(&b, "  vote", vote.Price, "stance", vote.Stance)
		}
	}
	for _, round := range h.Verdicts(live, now) {
		describe(agreement.Find(round, eth))
	}
	for _, r := range h.Rounds(live, history.Query{Pair: eth}, now) {
		p := r.Prices[0]
		fmt.Fprintln(&b, "round", r.Round, p.State, p.Price, p.Reason, r.Sources[0].Join(", "))
		for _, a := range r.Attempts {
			fmt.Fprintln(&b, "attempt", a.Number, a.Observations)
			describe(&a.Verdicts[0])
		}
	}
	fmt.Fprintln(&b, h.Halts(), h.LastRounds()[eth], h.Own().Disagreements)
	return b.String()
}

// Each script runs twice, with and without the retries for BTC. ETH may be signed, quiet, halted or retried itself.
func TestRetryDoesNotChangeAnotherPair(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		s, threshold := randomScript(rand.New(rand.NewPCG(seed, 1))), seed%2*5_000
		with, without := play(t, s, threshold, true), play(t, s, threshold, false)
		for i := range with {
			if with[i] != without[i] {
				t.Fatalf("seed %d, script %v, step %d: got\n%s\nwant, as without the retries,\n%s",
					seed, s, i, with[i], without[i])
			}
		}
	}
}

// A member without a price sends nothing in a retry, which must not make it look absent.
func TestRetryKeepsWhyAMemberHasNoPrice(t *testing.T) {
	t.Parallel()
	var btcs, eths [2 * retryAttempts][4]string
	for i := range btcs {
		btcs[i], eths[i] = [4]string{"9", "9", "9", "9"}, [4]string{"30", "30", "-", "-"}
	}
	said := play(t, script{btc: btcs, eth: eths}, 0, true)
	last, _, _ := strings.Cut(said[len(said)-1], fmt.Sprint("verdict {", first+180))
	if got := strings.Count(last, fmt.Sprint("stance ", agreement.NoPrice)); got != 4 {
		t.Errorf("got %d votes without a price, want 2 in each of 2 rounds:\n%s", got, last)
	}
}

func TestRetryDoesNotReplaceTheResponsesForItsLeg(t *testing.T) {
	t.Parallel()
	const usdt = price.Pair("USDT-USD")
	for name, other := range map[string]price.Quote{
		"the leg is a pair": quoteOf(t, usdt, "0.99"),
		"the leg is shared": {Pair: "SOL-USD", Sources: converted(t, "0.99").Sources},
	} {
		h := newNetwork(t, eth, other.Pair).history()
		h.Fetched(consensus.Attempt{Round: first}, []price.Quote{converted(t, "0.99"), other})
		h.Fetched(consensus.Attempt{Round: first, Number: 1}, []price.Quote{converted(t, "0.5")})
		sources := h.Rounds(nil, history.Query{}, at(first, time.Minute))[0].Sources
		if leg := sources[len(sources)-1]; leg.Pair != usdt || leg.Answers[0].Price.String() != "0.99" {
			t.Errorf("%s: got %s: %s, want %s at 0.99", name, leg.Pair, leg.Join(", "), usdt)
		}
	}
}

func TestRetryDoesNotHideALateObservation(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	h := n.history()
	own := []*consensus.Observation{{Observer: n.nodes[0]}}
	for number, used := range [][]*consensus.Observation{nil, own} {
		attempt := consensus.Attempt{Round: first, Number: uint64(number)}
		h.Certified([]*consensus.Certificate{{Report: &consensus.Report{Attempt: attempt, Observations: used}}})
		h.Ended([]consensus.AttemptState{{Attempt: attempt, Observations: own}})
	}
	if got := h.Own(); got.Rounds != 1 || got.Missing != 1 {
		t.Errorf("Own = %+v, want 1 round, whose first certificate omits this node", got)
	}
}

// With only its retry in memory, a round would claim that the pairs of its first attempt have no price.
func TestMemoryLimitEvictsWholeRounds(t *testing.T) {
	t.Parallel()
	h := newNetwork(t, btc, eth).history()
	large := slices.Repeat([]price.Quote{quoteOf(t, eth, "3000")}, 20_000)
	for round := first; round < first+20*60; round += 60 {
		h.Fetched(consensus.Attempt{Round: round}, large)
		h.Fetched(consensus.Attempt{Round: round, Number: 1}, []price.Quote{quoteOf(t, btc, "9")})
	}
	rounds := h.Rounds(nil, history.Query{Pair: btc}, at(first, time.Hour))
	if oldest := rounds[len(rounds)-1]; oldest.Round == first || oldest.Attempts[0].Number != 0 {
		t.Errorf("the oldest round is %d from attempt %d on, want a round after %d from attempt 0 on",
			oldest.Round, oldest.Attempts[0].Number, first)
	}
}
