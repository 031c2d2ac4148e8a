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
	"github.com/gossip-price/gossip-price/node/internal/agreement"
)

// judge returns the verdict on one price per member. "-" means no observation, and "0" an observation without a
// price.
func judge(t *testing.T, quorum int, complete bool, prices ...string) *agreement.Verdict {
	t.Helper()
	policy := consensus.Policy{Interval: time.Minute, Quorum: quorum, MaxDeviation: 10_000}
	e := agreement.Evidence{Running: !complete, Complete: complete}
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
	return &agreement.Judge(&policy, &e, []price.Pair{"ETH-USD"})[0]
}

func TestJudgeNamesOutliersOnlyAgainstAMajority(t *testing.T) {
	t.Parallel()
	letters := map[agreement.Stance]string{
		agreement.Pending: "p", agreement.Absent: "-", agreement.NoPrice: "0",
		agreement.Disputed: "?", agreement.Outlier: "X", agreement.Agrees: "a",
	}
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
		v := judge(t, 3, test.complete, strings.Fields(test.prices)...)
		var got strings.Builder
		for _, vote := range v.Votes() {
			got.WriteString(letters[vote.Stance])
		}
		fmt.Fprintf(&got, " %d agree on %s", v.Agreeing, v.Median)
		if v.Final {
			got.WriteString(", final")
		}
		if v.IsTie() {
			got.WriteString(", tie")
		}
		if got.String() != test.want {
			t.Errorf("%s, complete %t: got %q, want %q", test.prices, test.complete, &got, test.want)
		}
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
