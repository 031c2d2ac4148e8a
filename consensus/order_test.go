package consensus_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// Two reports each need only this node's signature. The same one must win every time.
func TestCompetingReportsAreDecidedDeterministically(t *testing.T) {
	t.Parallel()
	won := map[signing.Address]int{}
	for range 60 {
		g := newGroup(t, 4, 3)
		e := g.engine(3)
		g.observe(e, start(), 0, 1, 2)
		at := start().Add(3 * time.Second)
		for proposer, list := range [][]*wire.Observation{g.observations(0, 1, 2, 3), g.observations(0, 1, 2)} {
			m := g.Report([]string{"BTC-USD", "ETH-USD"}, list, g.keys[proposer])
			g.must(e.ReceiveReport(at, g.Encode(m)))
			g.must(e.ReceiveAttestation(at, g.Encode(g.Attestation(g.keys[2], g.Root(m)))))
		}
		step(t, e, at)
		s := step(t, e, at.Add(stage))
		if len(s.Certificates) != 1 {
			t.Fatalf("%d certificates, want 1", len(s.Certificates))
		}
		won[s.Certificates[0].Proposer]++
	}
	if won[newGroup(t, 4, 3).keys[0].Address()] != 60 {
		t.Errorf("certificates by proposer = %v, want all 60 from the member in first place", won)
	}
}

// Engines that get the same calls return the same results. Calls arrive in bursts at one instant, so that several
// attempts and reports compete in one Step.
func TestEngineIsDeterministic(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 2))
		g := newGroup(t, 5, 2+random.IntN(2))
		g.policy.Interval = 2 * time.Minute
		g.policy.ClockSkew = time.Minute
		g.policy.DeviationThreshold = 5_000
		g.policy.Heartbeat = time.Duration(random.IntN(2)) * time.Hour
		calls := g.randomCalls(random)
		want := g.replay(calls)
		for range 3 {
			if g.replay(calls) != want {
				t.Errorf("seed %d: replaying the same calls gave different results", seed)
				break
			}
		}
	}
}

// call calls an engine and returns the result as text.
type call func(*consensus.Engine) string

func (g *group) replay(calls []call) string {
	e := g.engine(0)
	g.certify(e, g.policy.Interval, basePrices)
	var results strings.Builder
	for _, c := range calls {
		fmt.Fprintln(&results, c(e), describe(e.Attempts()))
	}
	return results.String()
}

// randomCalls returns the messages of two attempts in a random order, then Steps until both are forgotten.
func (g *group) randomCalls(random *rand.Rand) []call {
	var calls []call
	at := start().Add(consensus.AttemptLength)
	send := func(receive func(*consensus.Engine, time.Time, []byte) error, data []byte) {
		calls = append(calls, func(e *consensus.Engine) string { return fmt.Sprint(receive(e, at, data)) })
	}
	for number := range uint64(2) {
		a := consensus.Attempt{Round: round, Number: number}
		var list []*wire.Observation
		for _, key := range g.keys {
			o := g.Observation(key, a, at, fmt.Sprintf("BTC-USD 90000\nETH-USD %d\n", 3000+random.IntN(40)))
			list = append(list, o)
			send((*consensus.Engine).ReceiveObservation, g.Encode(o))
		}
		for _, proposer := range g.keys[1:] {
			m := g.Report([]string{"BTC-USD", "ETH-USD"}[random.IntN(2):], list, proposer)
			send((*consensus.Engine).ReceiveReport, g.Encode(m))
			if random.IntN(4) < g.policy.Quorum-1 {
				send((*consensus.Engine).ReceiveAttestation, g.Encode(g.Attestation(g.keys[1], g.Root(m))))
			}
		}
	}
	random.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
	for after := time.Duration(0); after < 2*time.Minute; {
		after += []time.Duration{stage, 10 * time.Second, 40 * time.Second}[random.IntN(3)]
		now := at.Add(after)
		calls = append(calls, func(e *consensus.Engine) string {
			open := e.ToObserve(g.policy.AttemptAt(now))
			s := step(g.t, e, now)
			text := fmt.Sprintln(open, s.Reports, s.Attestations, s.Next, describe(s.Ended))
			for _, c := range s.Certificates {
				text += fmt.Sprintln(c.Root, c.Pairs, c.Attestations, c.Completed)
			}
			return text
		})
	}
	return calls
}

func describe(states []consensus.AttemptState) string {
	var text strings.Builder
	for _, s := range states {
		fmt.Fprint(&text, s.Attempt, s.Quiet)
		for _, o := range s.Observations {
			text.Write(o.Observer[:])
		}
		for _, p := range s.Proposals {
			fmt.Fprint(&text, p.Root, len(p.Signed))
		}
	}
	return text.String()
}

func TestHeartbeatEncodingIsDeterministic(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, 1)
	status := &wire.Status{Settings: map[string]string{"a": "1", "b": "2", "c": "3", "d": "4", "e": "5"}}
	want := g.Heartbeat(g.keys[0], start(), status)
	for range 20 {
		if !bytes.Equal(g.Heartbeat(g.keys[0], start(), status), want) {
			t.Fatal("the same status encoded to different heartbeats")
		}
	}
}
