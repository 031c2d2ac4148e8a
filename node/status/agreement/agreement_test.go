package agreement_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

const eth = price.Pair("ETH-USD")

// judge returns the verdict on one price per member.
func judge(t *testing.T, quorum int, complete bool, prices ...string) *agreement.Verdict {
	t.Helper()
	policy, e := evidence(quorum, complete, prices)
	return &agreement.Judge(policy, e, []price.Pair{eth})[0]
}

// evidence takes one ETH price per member. "-" means no observation, and "0" an observation without that price.
func evidence(quorum int, complete bool, prices []string) (*consensus.Policy, *agreement.Evidence) {
	policy := &consensus.Policy{Interval: time.Minute, Quorum: quorum, MaxDeviation: 10_000}
	e := &agreement.Evidence{Running: !complete, Complete: complete}
	for i, text := range prices {
		o := &consensus.Observation{Observer: signing.Address{byte(i + 1)}, Pairs: []price.Pair{"BTC-USD", "ETH-USD"}}
		policy.Roster = append(policy.Roster, o.Observer)
		p, _ := price.Parse(text)
		if o.Prices = []price.Price{p, p}; p.IsZero() {
			o.Pairs = o.Pairs[:1]
		}
		if text != "-" {
			e.Observations = append(e.Observations, o)
		}
	}
	return policy, e
}

// summarize formats a verdict, starting with a letter for each member's stance.
func summarize(v *agreement.Verdict) string {
	letters := map[agreement.Stance]string{
		agreement.NotAsked: ".", agreement.Pending: "p", agreement.Absent: "-", agreement.NoPrice: "0",
		agreement.Disputed: "?", agreement.Outlier: "X", agreement.Tolerated: "x", agreement.Agrees: "a",
	}
	var b strings.Builder
	for _, vote := range v.Votes() {
		b.WriteString(letters[vote.Stance])
	}
	fmt.Fprintf(&b, " %d agree on %s", v.Agreeing, v.Median)
	for i, isSet := range []bool{v.Final, v.IsTie(), v.Settled(), v.Halted} {
		if isSet {
			b.WriteString([]string{", final", ", tie", ", settled", ", halted"}[i])
		}
	}
	return b.String()
}

func TestJudgeNamesOutliersOnlyAgainstAMajority(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		prices   string
		complete bool
		want     string
	}{
		{"100 100.5 100 99.5", true, "aaaa 4 agree on 100, final"},
		{"100 100 100 105", true, "aaaX 3 agree on 100, final"},
		{"100 100 100 -", false, "aaap 3 agree on 100"},
		{"100 100 - 105", true, "aa-X 2 agree on 100, final"},
		{"100 100 0 105", false, "aa0X 2 agree on 100, final"},
		{"100 100 95 95", false, "???? 2 agree on 0, final, tie"},
		{"100 100 105 105", true, "???? 2 agree on 0, final, tie"},
		{"90 95 100 100", true, "???? 2 agree on 0, final, tie"},
		{"100 - 95 95", false, "?p?? 2 agree on 0"},                     // the faulty members were faster
		{"- - - - 100 95 95", true, "----??? 2 agree on 0, final, tie"}, // cut off together with the faulty members
		{"- - - -", true, "---- 0 agree on 0, final"},
	} {
		if got := summarize(judge(t, 3, test.complete, strings.Fields(test.prices)...)); got != test.want {
			t.Errorf("%s, complete %t: got %q, want %q", test.prices, test.complete, got, test.want)
		}
	}
}

func TestJudgeUsesAPairsOwnTolerance(t *testing.T) {
	t.Parallel()
	policy, e := evidence(3, true, []string{"0.85", "0.85", "1", "1"})
	policy.QuorumTolerance, policy.Limits = 200_000, map[price.Pair]price.Limits{eth: {Tolerance: 10_000}}
	verdicts := agreement.Judge(policy, e, []price.Pair{"BTC-USD", eth})
	if wide, narrow := verdicts[0].Agreeing, verdicts[1].Agreeing; wide != 4 || narrow != 2 {
		t.Errorf("%d members agree without a tolerance and %d with one, want 4 and 2", wide, narrow)
	}
}

func TestTieNamesBothGroups(t *testing.T) {
	t.Parallel()
	got := judge(t, 3, true, "100", "100", "95", "95").DescribeTie(roster.Names{{1}: "a", {2}: "b", {3}: "c", {4}: "d"})
	if want := `no majority.*95 .*c and d.*100 .*a and b`; !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("got %q, want a match for %q", got, want)
	}
}

// Faulty members send any price or nothing. Honest observations may be delayed or lost.
func TestHonestMemberIsNoOutlierWithoutAFaultyMajority(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(55, 1))
	for range 20_000 {
		prices := make([]string, 1+random.IntN(9))
		faulty, complete := random.IntN(len(prices)/2+1), random.IntN(2) == 0
		for i := range prices {
			switch {
			case i < faulty:
				prices[i] = []string{"-", "0", "90", "90", "98", "102", "110", "110"}[random.IntN(8)]
			case (!complete || 2*faulty < len(prices)) && random.IntN(4) == 0:
				prices[i] = "-"
			default:
				prices[i] = fmt.Sprint("100.", random.IntN(5))
			}
		}
		for i, vote := range judge(t, 2*len(prices)/3+1, complete, prices...).Votes() {
			if i >= faulty && vote.Stance == agreement.Outlier {
				t.Fatalf("%v, complete %t: honest member %d is an outlier with %d faulty members, want no honest outlier",
					prices, complete, i, faulty)
			}
		}
	}
}

// The second certificate's report also has a pair that the first one had already closed.
func TestJudgeUsesEachPairsSignedPrice(t *testing.T) {
	t.Parallel()
	certificate := func(first int, reported []price.Pair, closed ...price.Pair) *consensus.Certificate {
		c := &consensus.Certificate{Report: &consensus.Report{}, Pairs: closed}
		for i, pair := range reported {
			p, _ := price.Parse(fmt.Sprint(first + i))
			c.Answers = append(c.Answers, consensus.Answer{Pair: pair, Price: p})
		}
		return c
	}
	e := agreement.Evidence{Certificates: []*consensus.Certificate{
		certificate(10, []price.Pair{"A-USD", "C-USD"}, "A-USD", "C-USD"),
		certificate(20, []price.Pair{"A-USD", "B-USD", "E-USD"}, "B-USD", "E-USD"),
	}}
	var got []string
	policy := consensus.Policy{Interval: time.Minute, Quorum: 1}
	for _, v := range agreement.Judge(&policy, &e, []price.Pair{"B-USD", "C-USD", "D-USD", "E-USD"}) {
		got = append(got, v.Median.String())
	}
	if want := "21 11 0 22"; strings.Join(got, " ") != want {
		t.Errorf("got the medians %v, want %s", got, want)
	}
}

// Observations have all, some or none of the pairs. Each pair's verdict must not depend on the other pairs.
func TestJudgeTreatsPairsIndependently(t *testing.T) {
	t.Parallel()
	describe := func(v *agreement.Verdict) string {
		return fmt.Sprint(v.Votes(), v.Median, v.Agreeing, v.Priced, v.Halted, v.Final, v.IsTie(), v.DescribeTie(nil))
	}
	random := rand.New(rand.NewPCG(60, 1))
	pairs := []price.Pair{"A-USD", "B-USD", "C-USD"}
	for range 2_000 {
		policy := consensus.Policy{Interval: time.Minute, Quorum: 3, MaxDeviation: 10_000}
		e := agreement.Evidence{Complete: random.IntN(2) == 0, Halted: pairs[:random.IntN(2)]}
		for i := range 4 {
			o := &consensus.Observation{Observer: signing.Address{byte(i + 1)}}
			policy.Roster = append(policy.Roster, o.Observer)
			for _, pair := range pairs {
				if p, err := price.Parse([]string{"0", "100", "100.5", "105"}[random.IntN(4)]); err == nil {
					o.Pairs, o.Prices = append(o.Pairs, pair), append(o.Prices, p)
				}
			}
			if random.IntN(5) > 0 {
				e.Observations = append(e.Observations, o)
			}
		}
		together := agreement.Judge(&policy, &e, pairs)
		for k, pair := range pairs {
			alone := agreement.Judge(&policy, &e, []price.Pair{pair})
			if got, want := describe(&together[k]), describe(&alone[0]); got != want {
				t.Fatalf("%s: got %s, want %s as when judged alone", pair, got, want)
			}
		}
	}
}

func TestJudgeSettlesOnlyWithAQuorumOrAHalt(t *testing.T) {
	t.Parallel()
	quiet := func(e *agreement.Evidence) { e.Quiet = []consensus.Quiet{{Pair: eth}} }
	quietBTC := func(e *agreement.Evidence) { e.Quiet = []consensus.Quiet{{Pair: "BTC-USD"}} }
	halted := func(e *agreement.Evidence) { e.Halted = []price.Pair{eth} }
	signed := func(e *agreement.Evidence) {
		p, _ := price.Parse("100")
		report := &consensus.Report{Answers: []consensus.Answer{{Pair: eth, Price: p}}}
		e.Certificates = []*consensus.Certificate{{Report: report, Pairs: []price.Pair{eth}}}
	}
	running := func(e *agreement.Evidence) { e.Running, e.Complete = true, false }
	firstRound := func(e *agreement.Evidence) { e.FirstRound = true }
	retry := func(e *agreement.Evidence) { e.Number = 1 }
	sameAtFirst := func(e *agreement.Evidence) { e.Initial = e.Observations }
	type facts = []func(*agreement.Evidence)
	for name, test := range map[string]struct {
		prices string
		facts  facts
		want   string
	}{
		"agreed but unsigned":        {"100 100 100 100", nil, "aaaa 4 agree on 100, final"},
		"waiting for signatures":     {"100 100 100 100", facts{running}, "aaaa 4 agree on 100"},
		"signed":                     {"100 100 100 -", facts{signed}, "aaa- 3 agree on 100, final, settled"},
		"signed, one pending":        {"100 100 100 -", facts{signed, running}, "aaap 3 agree on 100, settled"},
		"signed, all arrived":        {"100 100 100 0", facts{signed, running}, "aaa0 3 agree on 100, final, settled"},
		"quiet with a quorum":        {"100 100 100 -", facts{quiet}, "aaa- 3 agree on 100, final, settled"},
		"quiet without a quorum":     {"100 100 - -", facts{quiet}, "aa-- 2 agree on 100, final"},
		"quiet with an outlier":      {"100 100 105 -", facts{quiet}, "aaX- 2 agree on 100, final"},
		"halted":                     {"0 0 0 -", facts{halted}, ".... 0 agree on 0, final, settled, halted"},
		"halted but signed":          {"0 100 100 100", facts{halted, signed}, "0aaa 3 agree on 100, final, settled"},
		"signed in the first round":  {"100 100 100 -", facts{firstRound, signed}, "aaap 3 agree on 100, settled"},
		"quiet in the first round":   {"100 100 100 -", facts{firstRound, quiet}, "aaap 3 agree on 100, settled"},
		"perhaps quiet for others":   {"105 - - -", facts{firstRound, retry, quietBTC}, "?ppp 1 agree on 0"},
		"failed in the first round":  {"100 100 - -", facts{firstRound}, "aa-- 2 agree on 100, final"},
		"others retry another pair":  {"100 100 0 0", facts{retry}, "aa-- 2 agree on 100, final"},
		"no price in either attempt": {"100 100 0 0", facts{retry, sameAtFirst}, "aa00 2 agree on 100, final"},
		"a retry may bring a price":  {"100 100 0 0", facts{retry, sameAtFirst, running}, "??00 2 agree on 0"},
	} {
		policy, e := evidence(3, true, strings.Fields(test.prices))
		for _, add := range test.facts {
			add(e)
		}
		if len(e.Quiet) > 0 {
			policy.DeviationThreshold = 5_000
		}
		if got := summarize(&agreement.Judge(policy, e, []price.Pair{eth})[0]); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestFaultSaysWhyAVoteDoesNotCount(t *testing.T) {
	t.Parallel()
	v := judge(t, 3, true, "100", "100", "100", "100", "103", "98", "0", "-")
	for i, want := range []string{
		"", "", "", "", "is 3.00% above the median", "is 2.00% below the median", "has no price for it",
		"sent no observation",
	} {
		if got := v.Fault(v.Votes()[i]); got != want {
			t.Errorf("member %d: got %q, want %q", i, got, want)
		}
	}
}

func TestToleratedOutlierAgreesButIsNamed(t *testing.T) {
	t.Parallel()
	for prices, want := range map[string]string{
		"100 100 100 101": "aaaa 4 agree on 100, final",
		"100 100 100 96":  "aaax 4 agree on 100, final",
		"100 100 104 130": "aaxX 3 agree on 100, final",
		"100 100 96 -":    "aax- 3 agree on 100, final",
		"100 96 - -":      "aa-- 2 agree on 96, final", // nobody can tell which of the two is off
		"100 104 150 156": "???? 2 agree on 0, final, tie",
	} {
		policy, e := evidence(3, true, strings.Fields(prices))
		policy.QuorumTolerance = 200_000
		v := &agreement.Judge(policy, e, []price.Pair{eth})[0]
		if got := summarize(v); got != want || v.IsUnanimous() != strings.HasPrefix(want, "aaaa") {
			t.Errorf("%s: got %q (unanimous: %t), want %q", prices, got, v.IsUnanimous(), want)
		}
	}
}
