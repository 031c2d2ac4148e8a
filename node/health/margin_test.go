package health_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/test/message"
)

// Outcomes for one pair and round. Each has the prices of members a to d, where "-" means no observation and "0" an
// observation without a price. What happened next follows.
const (
	healthy = "100 100 100 100 signed"
	outlier = "100 100 100 105 signed"
	absent  = "100 100 100 - signed"
	halted  = "0 0 0 0 halted"
)

// network returns member a's view of a 3-of-4 network. offline lists members, as in "cd". Rounds are oldest first,
// and separate their pairs' outcomes with commas.
func network(offline string, rounds ...string) health.Network {
	var n health.Network
	n.Network = members.Network{Interval: time.Minute, Self: signing.Address{'a'}, Names: roster.Names{}, Roster: membership.RosterStatus{Quorum: 3}}
	policy := consensus.Policy{Interval: time.Minute, Quorum: 3, MaxDeviation: 10_000}
	for _, name := range []byte("abcd") {
		address := signing.Address{name}
		policy.Roster, n.Names[address] = append(policy.Roster, address), string(name)
		n.Members = append(n.Members, members.Member{Address: address, Alive: !strings.Contains(offline, string(name))})
	}
	for i, outcomes := range rounds {
		round := consensus.Round(60 * (i + 1))
		var verdicts []agreement.Verdict
		for k, outcome := range strings.Split(outcomes, ",") {
			pair := price.Pair(fmt.Sprintf("P%d-USD", k+1))
			verdicts = append(verdicts, judge(&policy, round, pair, strings.Fields(outcome)))
		}
		n.Verdicts, n.Time = append(n.Verdicts, verdicts), consensus.Time{Time: round.Start().Add(time.Second)}
	}
	for i := range n.Members {
		n.Members[i].LastHeard = n.Time
	}
	return n
}

// judged returns the judgment of a node that has just started.
func judged(n health.Network) *health.Network {
	return &health.Judge(snapshotOf(n), nil).Network
}

func snapshotOf(n health.Network) health.Snapshot {
	s := healthyNode().Snapshot
	s.Network, s.Verdicts = n.Network, n.Verdicts
	return s
}

func judge(policy *consensus.Policy, round consensus.Round, pair price.Pair, outcome []string) agreement.Verdict {
	pairs := []price.Pair{pair}
	e := agreement.Evidence{Running: slices.Contains(outcome, "running")}
	e.Round, e.Complete = round, !e.Running
	for i, member := range policy.Roster {
		o := &consensus.Observation{Observer: member}
		if p, err := price.Parse(outcome[i]); err == nil {
			o.Pairs, o.Prices = pairs, []price.Price{p}
		}
		if outcome[i] != "-" {
			e.Observations = append(e.Observations, o)
		}
	}
	median, _ := price.Parse("100")
	report := &consensus.Report{Answers: []consensus.Answer{{Pair: pair, Price: median}}}
	switch outcome[len(outcome)-1] {
	case "signed":
		e.Certificates = []*consensus.Certificate{{Report: report, Pairs: pairs}}
	case "signed-by-a":
		signed := []consensus.Signed{{Attestation: consensus.Attestation{Signer: policy.Roster[0]}}}
		e.Proposals = []consensus.ProposalState{{Report: report, Signed: signed}}
	case "quiet":
		e.Quiet = []consensus.Quiet{{Pair: pair}}
	case "halted":
		e.Halted = pairs
	}
	return agreement.Judge(policy, &e, pairs)[0]
}

func TestMarginCountsOnlineMembersThatAgree(t *testing.T) {
	t.Parallel()
	const stopped = "100 100 0 0"
	for name, test := range map[string]struct {
		n        health.Network
		failures int
		text     string
	}{
		"healthy":             {network("", healthy), 1, "1 more failure…4 agree on P1-USD, 3 required"},
		"just went offline":   {network("d", healthy), 0, "d is offline"},
		"outlier":             {network("", outlier), 0, "d is 5.00% above"},
		"outlier and offline": {network("c", "100 100 - 105"), -1, "only 2 of the required 3…c is offline, d is 5.00%"},
		"tie":                 {network("", "100 100 105 105"), -1, "only 2…no majority"},
		"no signatures":       {network("", "100 100 100 100 signed-by-a"), -2, "only 1…signed P1-USD…b sent no signature"},
		"quiet":               {network("", "100 100 100 100 quiet"), 1, "4 agree"},
		"recovered":           {network("", stopped, healthy), 1, "00:02:00"},
		"stopped":             {network("", healthy, stopped), -1, "c has no price…00:02:00"},
		"round has just begun": {
			network("", outlier, "100 - - - running"), 0, "d is 5.00% above",
		},
		"recovering, one pending": {
			network("", stopped, "100 100 100 - running signed"), 1, "not all prices compared yet",
		},
		"recovered, and the next round has begun": {
			network("", stopped, "100 100 100 - running signed", "100 - - - running"), 1, "not all prices compared yet",
		},
		"a quiet pair without a quorum is no recovery": {
			network("", stopped, "100 100 - - running quiet"), -1, "c has no price",
		},
		"an online member is pending": {
			network("", outlier, "100 100 100 - running signed"), 0, "d is 5.00% above",
		},
		"only an offline member is pending": {
			network("d", healthy, "100 100 100 - running signed"), 0, "00:02:00…d is offline",
		},
		"a failure would move the median": {
			network("", healthy+",99.1 100 100.9 100.9 signed"), 0, "4 agree on P2-USD…within 1% of the median",
		},
		"spread out, but around any median": {network("", "99.1 100 100 100.9 signed"), 1, "4 agree"},
		"weakest pair":                      {network("", healthy+","+outlier+","+healthy), 0, "P2-USD"},
		"two weakest":                       {network("", outlier+","+outlier), 0, "P1-USD…same goes for 1 other pair"},
		"one pair halted":                   {network("", halted+","+healthy), 1, "4 agree on P2-USD"},
		"all pairs halted":                  {network("d", halted), 0, "3 are available…P1-USD is halted"},
	} {
		if got := judged(test.n).Margin; got.Failures != test.failures || !message.Mentions(got.Text, test.text) {
			t.Errorf("%s: got %+v, want %d failures and %q", name, got, test.failures, test.text)
		}
	}
}

// Any one failure leaves the median at 100, but two can move it out of reach of the lowest prices.
func TestSpreadPricesCostOnlyTheFailuresThatMoveTheMedian(t *testing.T) {
	t.Parallel()
	n := network("", healthy)
	policy := consensus.Policy{Interval: time.Minute, Quorum: 5, MaxDeviation: 10_000}
	for _, name := range []byte("efg") {
		n.Members = append(n.Members, members.Member{Address: signing.Address{name}, Alive: true, LastHeard: n.Time})
	}
	for _, m := range n.Members {
		policy.Roster = append(policy.Roster, m.Address)
	}
	n.Roster.Quorum = policy.Quorum
	n.Verdicts[0][0] = judge(&policy, 60, "P1-USD", strings.Fields("99.1 99.1 100 100 100.9 100.9 100.9 signed"))
	if got := judged(n).Margin; got.Failures != 1 {
		t.Errorf("got %+v, want 1 failure", got)
	}
}

// Prices are still being signed, so doubts must not make the margin say that they have stopped.
func TestDoubtsLowerTheMarginOnlyToZero(t *testing.T) {
	t.Parallel()
	n := network("", healthy)
	for i := range n.Members {
		n.Duplicates = append(n.Duplicates, membership.Duplicate{Address: n.Members[i].Address})
		want := fmt.Sprintf("but %d may miss the next round: a is running twice", i+1)
		if got := judged(n).Margin; got.Failures != 0 || !message.Mentions(got.Text, want) {
			t.Errorf("got %+v, want 0 failures and %q", got, want)
		}
	}
}

func TestMarginOfOneRoundCountsDoubtfulMembers(t *testing.T) {
	t.Parallel()
	n := network("", halted+","+healthy)
	n.Members[3].LastHeard = consensus.Time{}
	n.Roster.Next = &membership.Change{Round: n.Time, Quorum: 4}
	want := health.Tally{Verdict: &n.Verdicts[0][1], Asked: 4, Agreeing: 4, Failures: 1}
	if got := judged(n).TallyOf(judged(n).Current()); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestMarginRecoversAtOnceUnlessAFaultRecurs(t *testing.T) {
	t.Parallel()
	restarted := network("", absent, healthy, absent, healthy, absent, healthy)
	restarted.Members[3].Started = restarted.Time
	for name, test := range map[string]struct {
		n    health.Network
		want int
	}{
		"one outage":     {network("", absent, absent, absent, healthy), 1},
		"two outages":    {network("", absent, healthy, outlier, healthy), 1},
		"three outages":  {network("", absent, healthy, outlier, healthy, healthy, absent, healthy), 0},
		"three restarts": {restarted, 1},
	} {
		if got := judged(test.n).Margin; got.Failures != test.want {
			t.Errorf("%s: got %+v, want %d failures", name, got, test.want)
		}
	}
}

func TestExplainCoversOnlyAStoppedPair(t *testing.T) {
	t.Parallel()
	n := network("", outlier+",100 100 0 0")
	if got := judged(n).Explain("P1-USD"); got != "" {
		t.Errorf("a pair with a quorum: got %q, want no explanation", got)
	}
	if got, want := judged(n).Explain("P2-USD"), "only 2…P2-USD…c has no price"; !message.Mentions(got, want) {
		t.Errorf("a stopped pair: got %q, want %q", got, want)
	}
}

func TestParticipationCountsConclusiveRounds(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rounds []string
		want   string // for member d
	}{
		"mixed":            {[]string{healthy, absent, outlier}, "2 of 3, 1 far, 50000 ppm"},
		"at most 16":       {append([]string{outlier}, slices.Repeat([]string{healthy}, 16)...), "16 of 16, 0 far, 0 ppm"},
		"halted round":     {[]string{halted, healthy}, "1 of 1, 0 far, 0 ppm"},
		"running round":    {[]string{healthy, "100 - - - running"}, "1 of 1, 0 far, 0 ppm"},
		"the largest pair": {[]string{healthy + "," + outlier + ",100 100 100 90 signed"}, "1 of 1, 1 far, -100000 ppm"},
	} {
		p := judged(network("", test.rounds...)).WithParticipation().Members[3].Participation
		got := fmt.Sprintf("%d of %d, %d far, %d ppm", p.Observed, p.Rounds, p.Outliers, *p.Deviation)
		if got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestOnlyPersistentFaultsAreReported(t *testing.T) {
	t.Parallel()
	const own = "105 100 100 100 signed"
	for name, test := range map[string]struct {
		n       health.Network
		problem string
		own     int // pairs
	}{
		"twice":         {network("", outlier, outlier), "", 0},
		"intermittent":  {network("", outlier, healthy, outlier, outlier), "d is an outlier…3 of the last 4", 0},
		"long ago":      {network("", outlier, outlier, outlier, healthy, healthy, healthy, healthy), "", 0},
		"absent":        {network("", absent, absent, absent), "d is online…no P1-USD price…3 of the last 3", 0},
		"offline":       {network("d", outlier, outlier, outlier), "", 0},
		"before a halt": {network("", outlier, outlier, outlier, halted), "", 0},
		"self, once":    {network("", healthy, own), "", 0},
		"self, twice":   {network("", own, own), "", 1},
		"self, always":  {network("", own, own, own), "", 1},
	} {
		n := judged(test.n)
		var got strings.Builder
		for _, problem := range n.Problems {
			got.WriteString(problem.Text)
		}
		if !message.Mentions(got.String(), test.problem) || (got.Len() == 0) != (test.problem == "") ||
			len(n.OwnOutliers) != test.own {
			t.Errorf("%s: got %q and own outliers %v, want %q and %d", name, &got, n.OwnOutliers, test.problem, test.own)
		}
	}
}

func TestAbsenceWhileOfflineIsExcused(t *testing.T) {
	t.Parallel()
	r := health.Judge(snapshotOf(network("d", absent, absent)), nil)
	for rounds, want := range []int{0, 0, 1} {
		n := network("", slices.Repeat([]string{absent}, 3+rounds)...)
		if r = health.Judge(snapshotOf(n), r); len(r.Network.Problems) != want {
			t.Errorf("%d rounds after d came back: got %v, want %d problems", rounds+1, r.Network.Problems, want)
		}
	}
}

// A member that has stopped misses its rounds long before its last heartbeat expires.
func TestMemberThatHasJustDisconnectedIsNotCalledOnline(t *testing.T) {
	t.Parallel()
	n := network("", absent, absent, absent)
	n.Members[3].LostConnection = true
	if got := judged(n).Problems; len(got) > 0 {
		t.Errorf("got %+v, want no problem besides the warning of members_heard", got)
	}
}
