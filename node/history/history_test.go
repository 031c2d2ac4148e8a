package history_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The price of the newest certificate is there at once, and stays until there is a newer one.
func TestLatest(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	h := n.history()
	second := first + consensus.Round(interval/time.Second)
	if _, ok := h.Latest(eth, at(first, 0)); ok {
		t.Error("a price without a certificate")
	}
	newer := n.add(t, h, second, n.all("3100")...)
	latest, ok := h.Latest(eth, at(second, 2*time.Second))
	if !ok || latest.Price.String() != "3100" || latest.Age != 1800 || latest.Stale || latest.Stored ||
		latest.Observers != 4 || latest.Signers != 3 || latest.Proof.ID != newer[0].Answer(eth).ID ||
		latest.Next.Time != at(second, interval) {
		t.Errorf("%t, %+v", ok, latest)
	}
	if err := consensus.NewVerifier(n.policy.Member, n.policy.Quorum).Verify(&latest.Proof); err != nil {
		t.Errorf("proof: %v", err)
	}
	if _, ok := h.Latest(btc, at(second, 0)); ok {
		t.Error("BTC has a price")
	}
	if latest, _ = h.Latest(eth, at(second, 2*interval+5*time.Second)); !latest.Stale {
		t.Errorf("the round after it is over: %+v", latest)
	}
}

// An older certificate that comes late does not replace a newer one, and the row that was seen in the store wins.
func TestLatestOrder(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	h := n.history()
	_, older := n.run(t, first, n.all("3000")...)
	second := first + 30
	n.add(t, h, second, n.all("3100")...)
	h.Certified(older)
	if latest, _ := h.Latest(eth, at(second, 0)); latest.Price.String() != "3100" {
		t.Errorf("%+v", latest)
	}
	other := newNetwork(t, eth) // the same members, another certificate of the round
	_, others := other.run(t, second, other.all("3101")...)
	row := others[0].Row("test", eth)
	h.Stored([]history.StoredPrice{{Round: second, Pair: eth, Row: &row}})
	latest, _ := h.Latest(eth, at(second, 0))
	if latest.Price.String() != "3101" || !latest.Stored || latest.Proof.ID != row.ID {
		t.Errorf("%+v", latest)
	}
	told := h.Rounds(nil, history.Query{ID: row.ID[:4]}, at(second, 0))
	if len(told) != 1 || *told[0].Prices[0].ID != row.ID || told[0].Prices[0].State != history.Stored {
		t.Errorf("%+v", told)
	}
}

// If there is no price, the reason is told in plain words.
func TestReasons(t *testing.T) {
	t.Parallel()
	see := func(prices ...string) (seen []map[price.Pair]string) {
		for _, p := range prices {
			switch p {
			case "":
				seen = append(seen, nil)
			case "-":
				seen = append(seen, map[price.Pair]string{btc: "100000"})
			default:
				seen = append(seen, map[price.Pair]string{btc: "100000", eth: p})
			}
		}
		return seen
	}
	for name, test := range map[string]struct {
		seen   []map[price.Pair]string
		lazy   int
		reason string
	}{
		"two have it":      {see("3000", "3001", "-", "-"), 0, "received only 2 of 3 required observations"},
		"two are away":     {see("3000", "3001", "", ""), 0, "received only 2 of 3 required observations"},
		"two markets":      {see("3000", "3001", "4000", "4001"), 0, "only 2 of 4 observations agree (quorum is 3), and no price has a majority"},
		"nobody has it":    {see("-", "-", "-", "-"), 0, "this node has no observations of this pair"},
		"nobody is there":  {see("", "", "", ""), 0, "this node has no observations of this pair"},
		"two don't sign":   {see("3000", "3001", "3002", "3003"), 2, "received only 2 of 3 required signatures"},
		"there is a price": {see("3000", "3001", "3002", "3003"), 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t, btc, eth)
			n.lazy = test.lazy
			h := n.history()
			n.add(t, h, first, test.seen...)
			r := h.Rounds(nil, history.Query{Pair: eth}, at(first, time.Minute))[0]
			if p := r.Prices[0]; len(r.Prices) != 1 || p.Reason != test.reason ||
				(p.State == history.Missing) != (test.reason != "") {
				t.Errorf("%+v", r.Prices)
			}
		})
	}
}

// A round tells who observed what, who proposed and who signed when, also while it runs.
func TestRound(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	h := n.history()
	state, certificates := n.run(t, first,
		map[price.Pair]string{eth: "3000"}, map[price.Pair]string{eth: "3001"}, map[price.Pair]string{eth: "3002"},
		map[price.Pair]string{eth: "4000"})
	h.Certified(certificates)
	live := h.Rounds([]consensus.AttemptState{state}, history.Query{}, at(first, time.Second))
	unsaved := n.history().Rounds([]consensus.AttemptState{state}, history.Query{Pair: eth}, at(first, time.Second))
	if p := unsaved[0].Prices[0]; p.State != history.Open || !strings.Contains(p.Reason, "not written to this node's journal") {
		t.Errorf("before it is on disk: %+v", p)
	}
	h.Ended([]consensus.AttemptState{state})
	over := h.Rounds(nil, history.Query{}, at(first, time.Minute))
	if len(live) != 1 || !live[0].Running || live[0].Prices[0].State != history.Open || len(over) != 1 ||
		over[0].Running ||
		over[0].Prices[0].State != history.Missing {
		t.Fatalf("%+v\n%+v", live, over)
	}
	if a, b := fmt.Sprint(live[0].Attempts), fmt.Sprint(over[0].Attempts); len(a) != len(b) {
		t.Errorf("live %s\nover %s", a, b)
	}
	r := over[0]
	if p := r.Prices[1]; p.State != history.Certified || p.Price.String() != "3001" || p.Lowest.String() != "3000" ||
		p.Highest.String() != "4000" || p.Observers != 4 || p.Signers != 3 || p.Reason != "" {
		t.Errorf("%+v", p)
	}
	a := r.Attempts[0]
	for i, o := range a.Observations {
		if o.Observer != n.nodes[i] || len(o.Prices) != 1 || o.Prices[0].Far != (i == 3) {
			t.Errorf("observation %d: %+v", i, o)
		}
	}
	p := a.Proposals[0]
	if len(a.Observations) != 4 || len(a.Proposals) != 1 || !p.Certified || p.Pairs != 1 ||
		p.Proposer != certificates[0].Proposer ||
		len(p.Signatures) != 3 || p.Signatures[0].Signer != p.Proposer || *p.Signatures[2].After < 200 {
		t.Errorf("%+v", a)
	}
	text, err := json.Marshal(r)
	if err != nil || strings.Count(string(text), "null") != 4 { // BTC has no price, lowest, highest and id
		t.Errorf("%s, %v", text, err)
	}
}

// A certificate that a peer brought has all signatures, also if few of them came by gossip.
func TestLostSignatures(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	state, certificates := n.run(t, first, n.all("3000")...)
	state.Proposals[0].Signed = state.Proposals[0].Signed[:1]
	h := n.history()
	h.Certified(certificates)
	h.Ended([]consensus.AttemptState{state})
	proposals := h.Rounds(nil, history.Query{}, at(first, interval))[0].Attempts[0].Proposals
	if len(proposals) != 1 || len(proposals[0].Signatures) != 3 {
		t.Errorf("%+v", proposals)
	}
}

// A query selects rounds by pair, round, id and number.
func TestQuery(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	h := n.history()
	var ids []signing.Digest
	for i := range 5 {
		c := n.add(t, h, first+consensus.Round(30*i), n.all(fmt.Sprint(3000+i))...)
		ids = append(ids, c[0].Answer(eth).ID)
	}
	third := first + 60
	for name, test := range map[string]struct {
		query history.Query
		want  []int
	}{
		"all":       {history.Query{}, []int{4, 3, 2, 1, 0}},
		"last two":  {history.Query{Limit: 2}, []int{4, 3}},
		"one round": {history.Query{Round: &third}, []int{2}},
		"by id":     {history.Query{ID: ids[1][:6]}, []int{1}},
		"no such":   {history.Query{ID: make([]byte, 32)}, []int{}},
	} {
		got := []int{}
		for _, r := range h.Rounds(nil, test.query, at(first, time.Hour)) {
			got = append(got, int(r.Round-first)/30)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}

// What a member says to be stored is told once, and of the certificates of this node alone.
func TestStoredUntil(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	h := n.history()
	for i := range 3 {
		n.add(t, h, first+consensus.Round(30*i), n.all("3000")...)
	}
	for i, want := range []int{1, 0} {
		if rows := h.Stored([]history.StoredPrice{{Round: first, Pair: eth}}); len(rows) != want {
			t.Errorf("told %d times: %+v", i+1, rows)
		}
	}
	rows := h.StoredUntil(first+30, n.nodes[2])
	if len(rows) != 1 || rows[0].Round() != first+30 ||
		len(h.StoredUntil(first+30, n.nodes[3])) != 0 {
		t.Errorf("%+v", rows)
	}
	told := h.Rounds(nil, history.Query{}, at(first, time.Hour))
	by := []string{}
	for _, r := range told {
		who := string(r.Prices[0].State)
		if r.Prices[0].StoredBy != nil {
			who += " by " + fmt.Sprint(slices.Index(n.nodes, *r.Prices[0].StoredBy))
		}
		by = append(by, who)
	}
	if want := []string{"certified", "stored by 2", "stored"}; !slices.Equal(by, want) {
		t.Errorf("%v, want %v", by, want)
	}
}

// Of a round of the past the certificates are left: they have the observations too.
func TestFromCertificates(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	_, certificates := n.run(t, first, n.all("3000")...)
	stored := []history.StoredPrice{{Round: first, Pair: eth}}
	rounds := history.FromCertificates(n.policy, certificates, stored, at(first, 24*time.Hour))
	if len(rounds) != 1 {
		t.Fatal(rounds)
	}
	r := rounds[0]
	if p := r.Prices[1]; p.State != history.Stored || p.StoredBy != nil ||
		p.Price.String() != "3000" {
		t.Errorf("%+v", p)
	}
	if p := r.Prices[0]; p.State != history.Missing || !strings.Contains(p.Reason, "this node has no observations") {
		t.Errorf("%+v", p)
	}
	a := r.Attempts[0]
	if len(a.Observations) != 4 || len(a.Proposals) != 1 || len(a.Proposals[0].Signatures) != 3 {
		t.Errorf("%+v", a)
	}
}

// A node learns that it sees other prices than the rest, or that its observations do not get into the reports.
func TestOwn(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	h := n.history()
	prices := n.all("3000")
	prices[0] = map[price.Pair]string{eth: "3100"}
	for i := range 20 {
		n.add(t, h, first+consensus.Round(30*i), prices...)
	}
	if own := h.Own(); own.Rounds != 16 || own.Missing != 0 || !slices.Equal(own.Far, []price.Pair{eth}) ||
		own.Disagreements != 20 {
		t.Errorf("%+v", own)
	}
	rounds, received := h.Received()
	if rounds != 16 || len(received) != 4 || slices.Min(slices.Collect(maps.Values(received))) != 16 {
		t.Errorf("%d rounds, %v", rounds, received)
	}
	// The others decide before its observation comes.
	other := newNetwork(t, eth)
	h = other.history()
	for i := range 3 {
		r := first + consensus.Round(30*i)
		_, certificates := other.run(t, r, append([]map[price.Pair]string{nil}, other.all("3000")[1:]...)...)
		h.Certified(certificates)
		if _, err := other.engines[0].Observe(at(r, 29*time.Second), at(r, 28*time.Second), consensus.Attempt{Round: r},
			quotes(t, map[price.Pair]string{eth: "3000"})); err != nil {
			t.Fatal(err)
		}
		for _, state := range other.engines[0].Attempts() {
			if state.Round == r {
				h.Ended([]consensus.AttemptState{state})
			}
		}
	}
	if own := h.Own(); own.Rounds != 3 || own.Missing != 3 || len(own.Far) != 0 {
		t.Errorf("%+v", own)
	}
}

// Whatever comes in whatever order, a price is shown only if a certificate has it, and the memory stays within its
// bound.
func TestAnyOrder(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, btc, eth)
	type played struct {
		state        consensus.AttemptState
		certificates []*consensus.Certificate
	}
	var rounds []played
	for i := range 6 {
		prices := n.all(fmt.Sprint(3000 + i))
		if i%3 == 2 {
			prices = prices[:2]
		}
		state, certificates := n.run(t, first+consensus.Round(30*i), prices...)
		rounds = append(rounds, played{state, certificates})
	}
	rapid.Check(t, func(t *rapid.T) {
		h, newest := n.history(), ""
		var newestRound consensus.Round
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			i := rapid.IntRange(0, len(rounds)-1).Draw(t, "round")
			r := first + consensus.Round(30*i)
			switch rapid.IntRange(0, 3).Draw(t, "what") {
			case 0:
				h.Ended([]consensus.AttemptState{rounds[i].state})
			case 1:
				h.Stored([]history.StoredPrice{{Round: r, Pair: eth}})
			case 2:
				h.StoredUntil(r, n.nodes[1])
			case 3:
				h.Certified(rounds[i].certificates)
				if len(rounds[i].certificates) > 0 && r >= newestRound {
					newestRound, newest = r, fmt.Sprint(3000+i)
				}
			}
			latest, ok := h.Latest(eth, at(first, time.Hour))
			if ok != (newest != "") || ok && latest.Price.String() != newest {
				t.Fatalf("%t %s, want %q", ok, latest.Price, newest)
			}
			for _, told := range h.Rounds(nil, history.Query{}, at(first, time.Hour)) {
				for _, p := range told.Prices {
					if (p.Price == nil) != (p.State == history.Missing) || (p.Price == nil) != (p.Reason != "") {
						t.Fatalf("%+v", p)
					}
				}
			}
		}
	})
}

// Large rounds stay within the bound, by the history's own count and on the heap, and each pair keeps its last price.
func TestMemory(t *testing.T) { //nolint:paralleltest // it measures the heap
	const rounds = 80
	w := storetest.NewNetwork(t, "test", 2, 2)
	w.Pairs = storetest.Pairs(1000)
	h := history.New(w.Policy, w.Roster[0], 0)
	before := heap()
	for i := range rounds {
		c := w.Certify(t, first+consensus.Round(i), 1000+i, w.Pairs[min(i, 1):]...) // the first pair has one price only
		quotes := make([]price.Quote, len(w.Pairs))
		for k, pair := range w.Pairs {
			quotes[k] = answers(t, pair, "3000 3100 2900 -")
		}
		h.Fetched(c.Attempt, quotes)
		h.Certified([]*consensus.Certificate{c})
		h.Ended([]consensus.AttemptState{{
			Attempt: c.Attempt, Observations: c.Observations, Proposals: []consensus.ProposalState{{Report: c.Report}},
		}})
		if h.Bytes() > history.MaxBytes {
			t.Fatalf("round %d: %d bytes", i, h.Bytes())
		}
	}
	if used := heap() - before; used > h.Bytes()*5/4 || h.Bytes() < history.MaxBytes/2 {
		t.Errorf("%d MiB on the heap, %d by its own count", used>>20, h.Bytes()>>20)
	}
	all := len(h.Rounds(nil, history.Query{}, at(first, time.Hour)))
	one := len(h.Rounds(nil, history.Query{Pair: w.Pairs[1]}, at(first, time.Hour)))
	if all == 0 || one <= all || one == rounds {
		t.Errorf("an answer has %d rounds, one for a single pair %d", all, one)
	}
	if latest, ok := h.Latest(w.Pairs[0], at(first, time.Hour)); !ok || latest.RoundTime.Time != at(first, 0) {
		t.Errorf("the first round's price: %t %+v", ok, latest)
	}
}

// A fetched certificate may have observers, and a proposer, that are not in this node's roster. The node has
// ignored their messages, but the round shows all observations that its price was computed from.
func TestObserversOutsideRoster(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, eth)
	state, certificates := n.run(t, first, n.all("3000")...)
	stranger := certificates[0].Proposer
	policy := n.policy
	isStranger := func(a signing.Address) bool { return a == stranger }
	policy.Roster = slices.DeleteFunc(slices.Clone(n.nodes), isStranger)
	state.Proposals = nil
	observations := slices.Clone(state.Observations)
	state.Observations = slices.DeleteFunc(observations, func(o *consensus.Observation) bool {
		return o.Observer == stranger
	})
	h := history.New(policy, policy.Roster[0], 0)
	h.Certified(certificates)
	h.Ended([]consensus.AttemptState{state})

	attempt := h.Rounds(nil, history.Query{}, at(first, time.Minute))[0].Attempts[0]
	var observers []signing.Address
	for _, o := range attempt.Observations {
		observers = append(observers, o.Observer)
	}
	if !slices.Equal(observers, n.nodes) {
		t.Errorf("shows %d observations of 4: %v", len(observers), observers)
	}
	if p := attempt.Proposals[0]; p.Proposer != stranger || !p.Certified {
		t.Errorf("proposal: %+v", p)
	}
	if _, received := h.Received(); received[stranger] != 0 {
		t.Error("a fetched observation counts as received")
	}
}
