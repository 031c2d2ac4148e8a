package consensus_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

func TestReceiveObservationAcceptsOnlyValidMessages(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.removeMember(4)
	sent := func(a consensus.Attempt, at time.Time, change func(*wire.Observation)) []byte {
		o := g.Observation(g.keys[1], a, at, basePrices)
		if change != nil {
			change(o)
		}
		return g.Encode(o)
	}
	text := func(prices string) []byte { return g.Encode(g.Observation(g.keys[1], first(), start(), prices)) }
	padding := func(length int) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, 99, protowire.BytesType), make([]byte, length))
	}
	var long strings.Builder
	for i := range 1600 {
		fmt.Fprintf(&long, "P%05d-USD 1.00000000001\n", i)
	}
	for name, c := range map[string]struct {
		at   time.Duration // after the start
		data []byte
		want string
	}{
		"valid":            {0, text(basePrices), "accepted"},
		"earliest allowed": {-skew, sent(first(), start().Add(-skew), nil), "accepted"},
		"too early":        {-skew - 1, sent(first(), start().Add(-skew), nil), "ignored"},
		"latest allowed":   {30*time.Second + skew, sent(first(), start().Add(30*time.Second), nil), "accepted"},
		"too late":         {30*time.Second + skew + 1, sent(first(), start().Add(30*time.Second), nil), "ignored"},
		"the second attempt": {
			30 * time.Second, sent(consensus.Attempt{Round: round, Number: 1}, start().Add(30*time.Second), nil), "accepted",
		},
		"no such attempt":    {0, sent(consensus.Attempt{Round: round, Number: 2}, start(), nil), "ignored"},
		"no such round":      {0, sent(consensus.Attempt{Round: round + 1}, start(), nil), "ignored"},
		"a slow clock":       {10 * time.Second, sent(first(), start(), nil), "accepted"},
		"too slow a clock":   {10*time.Second + 1, sent(first(), start(), nil), "ignored"},
		"too fast a clock":   {0, sent(first(), start().Add(10*time.Second+time.Millisecond), nil), "ignored"},
		"a non-member's":     {0, g.Encode(g.observation(4, basePrices)), "ignored"},
		"padded":             {0, append(text(basePrices), padding(1200)...), "ignored"},
		"padded a little":    {0, append(text(basePrices), padding(1000)...), "accepted"},
		"padded with copies": {0, bytes.Repeat(text(basePrices), 10), "ignored"},
		"changed": {0, sent(first(), start(), func(o *wire.Observation) {
			o.Prices = strings.Replace(o.GetPrices(), "3000", "3001", 1)
		}), "rejected"},
		"a short observer": {
			0, sent(first(), start(), func(o *wire.Observation) { o.Observer = o.GetObserver()[1:] }), "rejected",
		},
		"a short signature": {
			0, sent(first(), start(), func(o *wire.Observation) { o.Signature = o.GetSignature()[1:] }), "rejected",
		},
		"time out of range":  {0, sent(first(), time.UnixMilli(1<<50+1), nil), "rejected"},
		"too long":           {0, text(long.String()), "rejected"},
		"not protobuf":       {0, []byte("no message"), "rejected"},
		"no prices":          {0, text(""), "rejected"},
		"no final newline":   {0, text(basePrices[:len(basePrices)-1]), "rejected"},
		"a pair twice":       {0, text("BTC-USD 1\nBTC-USD 1\n"), "rejected"},
		"pairs descend":      {0, text("ETH-USD 1\nBTC-USD 1\n"), "rejected"},
		"invalid pair":       {0, text("BTCUSD 1\n"), "rejected"},
		"price 0":            {0, text("BTC-USD 0\n"), "rejected"},
		"noncanonical price": {0, text("BTC-USD 1.0\n"), "rejected"},
		"two spaces":         {0, text("BTC-USD  1\n"), "rejected"},
	} {
		e := g.engine(0)
		if got := verdict(e.ReceiveObservation(start().Add(c.at), c.data)); got != c.want {
			t.Errorf("%s: observation was %s, want %s", name, got, c.want)
		}
		if held := len(e.Attempts()); (held == 1) != (c.want == "accepted") {
			t.Errorf("%s: the engine holds %d attempts, want 1 if accepted and otherwise 0", name, held)
		}
		if again := verdict(e.ReceiveObservation(start().Add(c.at), c.data)); c.want == "accepted" && again != "ignored" {
			t.Errorf("%s: duplicate was %s, want ignored", name, again)
		}
	}
}

// A Byzantine member sends several different observations at the same time. Only one may be forwarded.
func TestOnlyOneConcurrentObservationIsAccepted(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	for range 20 {
		e := g.engine(0)
		var accepted atomic.Int64
		var receiving sync.WaitGroup
		for i := range 8 {
			data := g.Encode(g.Observation(g.keys[1], first(), start().Add(time.Duration(i)*time.Millisecond), basePrices))
			receiving.Go(func() {
				if e.ReceiveObservation(start(), data) == nil {
					accepted.Add(1)
				}
			})
		}
		receiving.Wait()
		if accepted.Load() != 1 {
			t.Errorf("accepted %d observations from one observer, want 1", accepted.Load())
		}
	}
}

func TestReceiveReportAcceptsOnlyValidMessages(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.removeMember(4)
	both := []string{"BTC-USD", "ETH-USD"}
	good := func() *wire.Report { return g.Report(both, g.observations(0, 1, 2), g.keys[1]) }
	changed := func(change func(*wire.Report)) []byte {
		r := good()
		change(r)
		return g.Encode(r)
	}
	apart := append(g.observations(0, 1), g.observation(2, "BTC-USD 80000\nETH-USD 3000\n"))
	second := g.Observation(g.keys[0], consensus.Attempt{Round: round, Number: 1}, start(), basePrices)
	doge := []*wire.Observation{
		g.observation(0, "DOGE-USD 1\n"), g.observation(1, "DOGE-USD 1\n"), g.observation(2, "DOGE-USD 1\n"),
	}
	for name, c := range map[string]struct {
		at   time.Duration
		data []byte
		want string
	}{
		"valid":                      {time.Second, g.Encode(good()), "accepted"},
		"one pair":                   {0, g.Encode(g.Report(both[1:], apart, g.keys[1])), "accepted"},
		"latest allowed":             {30*time.Second + skew, g.Encode(good()), "accepted"},
		"too late":                   {30*time.Second + skew + 1, g.Encode(good()), "ignored"},
		"too early":                  {-skew - 1, g.Encode(good()), "ignored"},
		"an unsupported pair":        {0, g.Encode(g.Report(both, apart, g.keys[1])), "ignored"},
		"too few observations":       {0, g.Encode(g.Report(both, g.observations(0, 1), g.keys[1])), "ignored"},
		"a non-member's observation": {0, g.Encode(g.Report(both, g.observations(0, 1, 2, 4), g.keys[1])), "ignored"},
		"unknown pairs":              {0, g.Encode(g.Report([]string{"DOGE-USD"}, doge, g.keys[1])), "ignored"},
		"two attestations": {
			0, g.Encode(g.Report(both, g.observations(0, 1, 2), g.keys[1], g.keys[2])), "rejected",
		},
		"no attestation": {0, changed(func(r *wire.Report) { r.Attestations = nil }), "rejected"},
		"attestation not by proposer": {0, changed(func(r *wire.Report) {
			r.Attestations = []*wire.Attestation{{
				Signer: g.observation(2, basePrices).GetObserver(), Signature: g.Attestation(g.keys[2], g.Root(r)).GetSignature(),
			}}
		}), "rejected"},
		"attestation with a root": {
			0, changed(func(r *wire.Report) { r.Attestations[0].Root = make([]byte, 32) }), "rejected",
		},
		"signature over other pairs": {0, changed(func(r *wire.Report) { r.Pairs = both[:1] }), "rejected"},
		"a changed observation":      {0, changed(func(r *wire.Report) { r.Observations[0].ObservedAt++ }), "rejected"},
		"a forged observation":       {0, changed(func(r *wire.Report) { r.Observations[0].Signature[9] ^= 1 }), "rejected"},
		"no proposer":                {0, changed(func(r *wire.Report) { r.Proposer = nil }), "rejected"},
		"no observation of the proposer": {
			0, changed(func(r *wire.Report) { r.Proposer = g.observation(3, basePrices).GetObserver() }), "rejected",
		},
		"no pairs":          {0, changed(func(r *wire.Report) { r.Pairs = nil }), "rejected"},
		"pairs descend":     {0, changed(func(r *wire.Report) { r.Pairs = []string{"ETH-USD", "BTC-USD"} }), "rejected"},
		"unobserved pair":   {0, changed(func(r *wire.Report) { r.Pairs = []string{"BTC-USD", "DOGE-USD"} }), "rejected"},
		"an observer twice": {0, changed(func(r *wire.Report) { r.Observations[0] = r.GetObservations()[1] }), "rejected"},
		"observers descend": {
			0, changed(func(r *wire.Report) { o := r.GetObservations(); o[0], o[1] = o[1], o[0] }), "rejected",
		},
		"mixed attempts": {0, changed(func(r *wire.Report) {
			for i, o := range r.GetObservations() {
				if bytes.Equal(o.GetObserver(), second.GetObserver()) {
					r.Observations[i] = second
				}
			}
		}), "rejected"},
	} {
		e := g.engine(0)
		if got := verdict(e.ReceiveReport(start().Add(c.at), c.data)); got != c.want {
			t.Errorf("%s: report was %s, want %s", name, got, c.want)
		}
		if held := len(e.Attempts()); (held == 1) != (c.want == "accepted") {
			t.Errorf("%s: the engine holds %d attempts, want 1 if accepted and otherwise 0", name, held)
		}
		if again := verdict(e.ReceiveReport(start().Add(c.at), c.data)); c.want == "accepted" && again != "ignored" {
			t.Errorf("%s: duplicate was %s, want ignored", name, again)
		}
	}

	e := g.engine(0)
	g.must(e.ReceiveReport(start(), g.Encode(good())))
	if held := len(e.Attempts()[0].Observations); held != 3 {
		t.Errorf("the engine holds %d of the report's observations, want 3", held)
	}
	other := g.Report(both, g.observations(0, 1, 2, 3), g.keys[1])
	if got := verdict(e.ReceiveReport(start(), g.Encode(other))); got != "ignored" {
		t.Errorf("a second report by the same proposer was %s, want ignored", got)
	}
}

func TestReceiveAttestationCollectsAQuorum(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 6, 3)
	g.removeMember(5)
	r := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2), g.keys[1])
	root := g.Root(r)
	report := g.Encode(r)
	attestation := func(i int) []byte { return g.Encode(g.Attestation(g.keys[i], root)) }
	other := g.Attestation(g.keys[2], root)
	other.Root = g.observation(0, basePrices).GetSignature()[:32]
	short := g.Attestation(g.keys[2], root)
	short.Root = short.GetRoot()[1:]
	e := g.engine(0)
	for _, c := range []struct {
		name string
		at   time.Duration
		data []byte
		want string
	}{
		{"before its report", 0, attestation(2), "ignored"},
		{"for another root", 0, g.Encode(other), "rejected"},
		{"with a short root", 0, g.Encode(short), "rejected"},
		{"the report", 0, report, "accepted"},
		{"duplicate of the early one", 0, attestation(2), "ignored"},
		{"duplicate of the proposer's", 0, attestation(1), "ignored"},
		{"too late", 30*time.Second + skew + 1, attestation(3), "ignored"},
		{"from a non-member", 0, attestation(5), "ignored"},
		{"completing the quorum", 0, attestation(3), "accepted"},
		{"after a quorum", 0, attestation(4), "ignored"},
	} {
		receive := e.ReceiveAttestation
		if c.name == "the report" {
			receive = e.ReceiveReport
		}
		if got := verdict(receive(start().Add(c.at), c.data)); got != c.want {
			t.Errorf("%s: message was %s, want %s", c.name, got, c.want)
		}
	}
	certificates := step(t, e, start()).Certificates
	if len(certificates) != 1 || certificates[0].Root != root || len(certificates[0].Attestations) != 3 ||
		len(certificates[0].Pairs) != 2 {
		t.Errorf("certificates = %+v, want one with three attestations", certificates)
	}
	if open := e.ToObserve(first()); len(open) != 0 {
		t.Errorf("open pairs = %s, want none", open)
	}
}

// A validly signed attestation that arrives before its report is buffered. The engine keeps the last 4 per member,
// and 124 in total.
func TestEarlyAttestationsAreBufferedUpToALimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		members, quorum int
		others          []int // members who sign other roots between the attestation and its report
		roots           int   // number of roots that each of them signs
		want            int   // signatures once the report has arrived
	}{
		"no other attestations": {5, 3, nil, 0, 2},
		"3 more by the signer":  {5, 3, []int{2}, 3, 2},
		"4 more by the signer":  {5, 3, []int{2}, 4, 1},
		"1 more, repeated":      {5, 3, []int{2, 2, 2, 2, 2}, 1, 2},
		"100 by another member": {5, 3, []int{3}, 100, 2},
		"a quorum is enough":    {5, 1, nil, 0, 1},
		"124 by other members":  {40, 3, upTo(31), 4, 1},
		"120 by other members":  {40, 3, upTo(30), 4, 2},
	} {
		g := newGroup(t, c.members, c.quorum)
		r := g.Report([]string{"BTC-USD"}, g.observations(0, 1, 2, 3), g.keys[1])
		e := g.engine(0)
		_ = e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[2], g.Root(r))))
		for _, by := range c.others {
			for i := range c.roots {
				_ = e.ReceiveAttestation(start(), g.Encode(g.Attestation(g.keys[by], [32]byte{byte(i)})))
			}
		}
		g.must(e.ReceiveReport(start(), g.Encode(r)))
		if signed := len(e.Attempts()[0].Proposals[0].Signed); signed != c.want {
			t.Errorf("%s: %d signatures, want %d", name, signed, c.want)
		}
	}
}

// upTo returns n members that are not among the first three.
func upTo(n int) []int {
	var members []int
	for i := range n {
		members = append(members, i+3)
	}
	return members
}

func TestReceiveCertificateAcceptsOnlyValidCertificates(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	both, all := []string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2)
	many := g.Report(both, all, g.keys...)
	for name, c := range map[string]struct {
		at     time.Duration
		report *wire.Report
		want   string
	}{
		"current round":        {0, many, "accepted"},
		"a year old":           {365 * 24 * time.Hour, many, "accepted"},
		"future round":         {-1, many, "ignored"},
		"without a quorum":     {0, g.Report(both, all, g.keys[:2]...), "ignored"},
		"too few observations": {0, g.Report(both, g.observations(0, 1), g.keys...), "ignored"},
		"unknown pairs": {
			0, g.Report([]string{"A-B"}, []*wire.Observation{g.observation(0, "A-B 1\n")}, g.keys...), "ignored",
		},
	} {
		e := g.engine(0)
		got, err := e.ReceiveCertificate(start().Add(c.at), c.report)
		if verdict(err) != c.want {
			t.Errorf("%s: ReceiveCertificate = %v, want %s", name, err, c.want)
		}
		completed := start().Add(min(c.at, consensus.AttemptLength+2*skew))
		if err == nil && (len(got.Pairs) != 2 || !got.Completed.Equal(completed)) {
			t.Errorf("%s: got pairs %s completed at %s, want 2 pairs at %s", name, got.Pairs, got.Completed, completed)
		}
	}
	many.Attestations[1].Signature[5] ^= 1
	if _, err := g.engine(0).ReceiveCertificate(start(), many); verdict(err) != "rejected" {
		t.Errorf("changed signature: ReceiveCertificate = %v, want rejected", err)
	}
	g.removeMember(4)
	r := g.Report(both, all, g.keys[0], g.keys[1], g.keys[4])
	if _, err := g.engine(0).ReceiveCertificate(start(), r); verdict(err) != "ignored" {
		t.Errorf("only two signers are members: ReceiveCertificate = %v, want ignored", err)
	}
}

// An open network is flooded with messages from more members than a node may keep track of.
func TestOpenNetworkLimitsMessagesHeldPerAttempt(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 100, 3)
	g.policy.Roster = nil
	e := g.engine(0)
	accepted := 0
	for i := 1; i < 100; i++ {
		if e.ReceiveObservation(start(), g.Encode(g.observation(i, basePrices))) == nil {
			accepted++
		}
	}
	if accepted != 30 {
		t.Errorf("accepted observations from %d other members, want 30", accepted)
	}
	g.observe(e, start()) // one slot is reserved for the node's own observation
	for i := 1; i < 100; i++ {
		others := []int{i, (i + 1) % 100, (i + 2) % 100}
		_ = e.ReceiveReport(start(), g.Encode(g.Report([]string{"BTC-USD"}, g.observations(others...), g.keys[i])))
	}
	state := e.Attempts()[0]
	if len(state.Observations) != 31 || len(state.Proposals) != 31 {
		t.Errorf("%d observations and %d reports are held, want 31 and 31", len(state.Observations), len(state.Proposals))
	}
	if size := e.ReportSize(); size > consensus.MaxReport {
		t.Errorf("ReportSize = %d, want at most %d", size, consensus.MaxReport)
	}
}

// A large report raises the limit on what peers may send, but only for the duration of its attempt.
func TestReportSizeGrowsOnlyForCurrentAttempt(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(0)
	initialSize := e.ReportSize()
	var long strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&long, "P%05d-USD 1\n", i)
	}
	list := append(g.observations(1, 2), g.observation(3, basePrices+long.String()))
	g.must(e.ReceiveReport(start(), g.Encode(g.Report([]string{"BTC-USD", "ETH-USD"}, list, g.keys[1]))))
	if size := e.ReportSize(); size < long.Len() {
		t.Errorf("ReportSize = %d, want at least %d for the report that the engine holds", size, long.Len())
	}
	next := consensus.Attempt{Round: round, Number: 1}
	at := start().Add(30 * time.Second)
	g.must(e.ReceiveObservation(at, g.Encode(g.Observation(g.keys[1], next, at, basePrices))))
	step(t, e, at.Add(skew+1))
	if size := e.ReportSize(); size != initialSize {
		t.Errorf("ReportSize = %d after the large report expired, want %d", size, initialSize)
	}
}

// The signature of a known observation doesn't vouch for a different observation by the same observer.
func TestForgedCopyOfKnownObservationIsRejected(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(0)
	g.observe(e, start(), 1, 2)
	list := g.observations(0, 1, 2)
	list[2].Prices = "ETH-USD 3001\n"
	pairs := []string{"ETH-USD"}
	if err := e.ReceiveReport(start(), g.Encode(g.Report(pairs, list, g.keys[1]))); verdict(err) != "rejected" {
		t.Errorf("ReceiveReport = %v, want rejected", err)
	}
	if _, err := e.ReceiveCertificate(start(), g.Report(pairs, list, g.keys...)); verdict(err) != "rejected" {
		t.Errorf("ReceiveCertificate = %v, want rejected", err)
	}
}
