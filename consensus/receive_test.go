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

func TestReceiveObservation(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.dismiss(4)
	sent := func(a consensus.Attempt, at time.Time, change func(*wire.Observation)) []byte {
		o := g.Observation(g.keys[1], a, at, usual)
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
		"good":                       {0, text(usual), "taken"},
		"as early as a clock allows": {-skew, sent(first(), start().Add(-skew), nil), "taken"},
		"earlier":                    {-skew - 1, sent(first(), start().Add(-skew), nil), "ignored"},
		"as late as a clock allows":  {30*time.Second + skew, sent(first(), start().Add(30*time.Second), nil), "taken"},
		"later":                      {30*time.Second + skew + 1, sent(first(), start().Add(30*time.Second), nil), "ignored"},
		"the second attempt": {
			30 * time.Second, sent(consensus.Attempt{Round: round, Number: 1}, start().Add(30*time.Second), nil), "taken",
		},
		"no such attempt":  {0, sent(consensus.Attempt{Round: round, Number: 2}, start(), nil), "ignored"},
		"no such round":    {0, sent(consensus.Attempt{Round: round + 1}, start(), nil), "ignored"},
		"a slow clock":     {10 * time.Second, sent(first(), start(), nil), "taken"},
		"too slow a clock": {10*time.Second + 1, sent(first(), start(), nil), "ignored"},
		"too fast a clock": {0, sent(first(), start().Add(10*time.Second+time.Millisecond), nil), "ignored"},
		"a non-member's":   {0, g.Encode(g.observation(4, usual)), "ignored"},
		"padded":           {0, append(text(usual), padding(1200)...), "ignored"},
		"padded a little":  {0, append(text(usual), padding(1000)...), "taken"},
		"padded by itself": {0, bytes.Repeat(text(usual), 10), "ignored"},
		"changed": {0, sent(first(), start(), func(o *wire.Observation) {
			o.Prices = strings.Replace(o.GetPrices(), "3000", "3001", 1)
		}), "rejected"},
		"a short observer": {
			0, sent(first(), start(), func(o *wire.Observation) { o.Observer = o.GetObserver()[1:] }), "rejected",
		},
		"a short signature": {
			0, sent(first(), start(), func(o *wire.Observation) { o.Signature = o.GetSignature()[1:] }), "rejected",
		},
		"beyond all time":  {0, sent(first(), time.UnixMilli(1<<50+1), nil), "rejected"},
		"too long":         {0, text(long.String()), "rejected"},
		"no message":       {0, []byte("no message"), "rejected"},
		"no prices":        {0, text(""), "rejected"},
		"no line's end":    {0, text(usual[:len(usual)-1]), "rejected"},
		"a pair twice":     {0, text("BTC-USD 1\nBTC-USD 1\n"), "rejected"},
		"pairs descend":    {0, text("ETH-USD 1\nBTC-USD 1\n"), "rejected"},
		"no pair":          {0, text("BTCUSD 1\n"), "rejected"},
		"price 0":          {0, text("BTC-USD 0\n"), "rejected"},
		"another spelling": {0, text("BTC-USD 1.0\n"), "rejected"},
		"two blanks":       {0, text("BTC-USD  1\n"), "rejected"},
	} {
		e := g.engine(0)
		if got := verdict(e.ReceiveObservation(start().Add(c.at), c.data)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
		if held := len(e.Attempts()); (held == 1) != (c.want == "taken") {
			t.Errorf("%s: the node holds something of %d attempts", name, held)
		}
		if again := verdict(e.ReceiveObservation(start().Add(c.at), c.data)); c.want == "taken" && again != "ignored" {
			t.Errorf("%s, again: %s", name, again)
		}
	}
}

// TestObservationsAtOnce: of a liar's observations that arrive at the same time, one is passed on.
func TestObservationsAtOnce(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	for range 20 {
		e := g.engine(0)
		var taken atomic.Int64
		var receiving sync.WaitGroup
		for i := range 8 {
			data := g.Encode(g.Observation(g.keys[1], first(), start().Add(time.Duration(i)*time.Millisecond), usual))
			receiving.Go(func() {
				if e.ReceiveObservation(start(), data) == nil {
					taken.Add(1)
				}
			})
		}
		receiving.Wait()
		if taken.Load() != 1 {
			t.Errorf("%d observations of one observer were taken", taken.Load())
		}
	}
}

func TestReceiveReport(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	g.dismiss(4)
	both := []string{"BTC-USD", "ETH-USD"}
	good := func() *wire.Report { return g.Report(both, g.observations(0, 1, 2), g.keys[1]) }
	changed := func(change func(*wire.Report)) []byte {
		r := good()
		change(r)
		return g.Encode(r)
	}
	apart := append(g.observations(0, 1), g.observation(2, "BTC-USD 80000\nETH-USD 3000\n"))
	second := g.Observation(g.keys[0], consensus.Attempt{Round: round, Number: 1}, start(), usual)
	doge := []*wire.Observation{
		g.observation(0, "DOGE-USD 1\n"), g.observation(1, "DOGE-USD 1\n"), g.observation(2, "DOGE-USD 1\n"),
	}
	for name, c := range map[string]struct {
		at   time.Duration
		data []byte
		want string
	}{
		"good":                       {time.Second, g.Encode(good()), "taken"},
		"of one pair":                {0, g.Encode(g.Report(both[1:], apart, g.keys[1])), "taken"},
		"older than an observation":  {30*time.Second + skew, g.Encode(good()), "taken"},
		"too late":                   {30*time.Second + skew + 1, g.Encode(good()), "ignored"},
		"too early":                  {-skew - 1, g.Encode(good()), "ignored"},
		"an unsupported pair":        {0, g.Encode(g.Report(both, apart, g.keys[1])), "ignored"},
		"too few observations":       {0, g.Encode(g.Report(both, g.observations(0, 1), g.keys[1])), "ignored"},
		"a non-member's observation": {0, g.Encode(g.Report(both, g.observations(0, 1, 2, 4), g.keys[1])), "ignored"},
		"of other pairs":             {0, g.Encode(g.Report([]string{"DOGE-USD"}, doge, g.keys[1])), "ignored"},
		"two attestations": {
			0, g.Encode(g.Report(both, g.observations(0, 1, 2), g.keys[1], g.keys[2])), "rejected",
		},
		"no attestation": {0, changed(func(r *wire.Report) { r.Attestations = nil }), "rejected"},
		"another's attestation": {0, changed(func(r *wire.Report) {
			r.Attestations = []*wire.Attestation{{
				Signer: g.observation(2, usual).GetObserver(), Signature: g.Attestation(g.keys[2], g.Root(r)).GetSignature(),
			}}
		}), "rejected"},
		"a root in it": {
			0, changed(func(r *wire.Report) { r.Attestations[0].Root = make([]byte, 32) }), "rejected",
		},
		"a signature of another": {0, changed(func(r *wire.Report) { r.Pairs = both[:1] }), "rejected"},
		"a changed observation":  {0, changed(func(r *wire.Report) { r.Observations[0].ObservedAt++ }), "rejected"},
		"a forged observation":   {0, changed(func(r *wire.Report) { r.Observations[0].Signature[9] ^= 1 }), "rejected"},
		"no proposer":            {0, changed(func(r *wire.Report) { r.Proposer = nil }), "rejected"},
		"no observation of the proposer": {
			0, changed(func(r *wire.Report) { r.Proposer = g.observation(3, usual).GetObserver() }), "rejected",
		},
		"no pairs":          {0, changed(func(r *wire.Report) { r.Pairs = nil }), "rejected"},
		"pairs descend":     {0, changed(func(r *wire.Report) { r.Pairs = []string{"ETH-USD", "BTC-USD"} }), "rejected"},
		"a pair of nobody":  {0, changed(func(r *wire.Report) { r.Pairs = []string{"BTC-USD", "DOGE-USD"} }), "rejected"},
		"an observer twice": {0, changed(func(r *wire.Report) { r.Observations[0] = r.GetObservations()[1] }), "rejected"},
		"observers descend": {
			0, changed(func(r *wire.Report) { o := r.GetObservations(); o[0], o[1] = o[1], o[0] }), "rejected",
		},
		"of several attempts": {0, changed(func(r *wire.Report) {
			for i, o := range r.GetObservations() {
				if bytes.Equal(o.GetObserver(), second.GetObserver()) {
					r.Observations[i] = second
				}
			}
		}), "rejected"},
	} {
		e := g.engine(0)
		if got := verdict(e.ReceiveReport(start().Add(c.at), c.data)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
		if held := len(e.Attempts()); (held == 1) != (c.want == "taken") {
			t.Errorf("%s: the node holds something of %d attempts", name, held)
		}
		if again := verdict(e.ReceiveReport(start().Add(c.at), c.data)); c.want == "taken" && again != "ignored" {
			t.Errorf("%s, again: %s", name, again)
		}
	}

	e := g.engine(0)
	g.take(e.ReceiveReport(start(), g.Encode(good())))
	if held := len(e.Attempts()[0].Observations); held != 3 {
		t.Errorf("%d observations of a report are held, want 3", held)
	}
	other := g.Report(both, g.observations(0, 1, 2, 3), g.keys[1])
	if got := verdict(e.ReceiveReport(start(), g.Encode(other))); got != "ignored" {
		t.Errorf("a second report of its proposer: %s", got)
	}
}

func TestReceiveAttestation(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 6, 3)
	g.dismiss(5)
	r := g.Report([]string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2), g.keys[1])
	root := g.Root(r)
	report := g.Encode(r)
	attestation := func(i int) []byte { return g.Encode(g.Attestation(g.keys[i], root)) }
	other := g.Attestation(g.keys[2], root)
	other.Root = g.observation(0, usual).GetSignature()[:32]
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
		{"of another root", 0, g.Encode(other), "rejected"},
		{"with a short root", 0, g.Encode(short), "rejected"},
		{"the report", 0, report, "taken"},
		{"known since before the report", 0, attestation(2), "ignored"},
		{"the proposer's", 0, attestation(1), "ignored"},
		{"too late", 30*time.Second + skew + 1, attestation(3), "ignored"},
		{"a non-member's", 0, attestation(5), "ignored"},
		{"the third", 0, attestation(3), "taken"},
		{"after a quorum", 0, attestation(4), "ignored"},
	} {
		take := e.ReceiveAttestation
		if c.name == "the report" {
			take = e.ReceiveReport
		}
		if got := verdict(take(start().Add(c.at), c.data)); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
	certificates := step(t, e, start()).Certificates
	if len(certificates) != 1 || certificates[0].Root != root || len(certificates[0].Attestations) != 3 ||
		len(certificates[0].Pairs) != 2 {
		t.Errorf("certificates = %+v, want one with three attestations", certificates)
	}
	if open := e.ToObserve(first()); len(open) != 0 {
		t.Errorf("%s are open", open)
	}
}

// TestReceiveEarly: "if its signature is good it is held for that report (the last 4 of each member, 124 in all)".
func TestReceiveEarly(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		members, quorum int
		others          []int // who sign other roots between the attestation and its report
		roots           int   // how many of them
		want            int   // signatures when the report comes
	}{
		"at once":              {5, 3, nil, 0, 2},
		"after three others":   {5, 3, []int{2}, 3, 2},
		"after four others":    {5, 3, []int{2}, 4, 1},
		"after one, often":     {5, 3, []int{2, 2, 2, 2, 2}, 1, 2},
		"after 100 of another": {5, 3, []int{3}, 100, 2},
		"a quorum is enough":   {5, 1, nil, 0, 1},
		"after 124 of many":    {40, 3, upTo(31), 4, 1},
		"after 120 of many":    {40, 3, upTo(30), 4, 2},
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
		g.take(e.ReceiveReport(start(), g.Encode(r)))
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

func TestReceiveCertificate(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 5, 3)
	both, all := []string{"BTC-USD", "ETH-USD"}, g.observations(0, 1, 2)
	many := g.Report(both, all, g.keys...)
	for name, c := range map[string]struct {
		at     time.Duration
		report *wire.Report
		want   string
	}{
		"of now":                        {0, many, "taken"},
		"a year old":                    {365 * 24 * time.Hour, many, "taken"},
		"of a round that did not begin": {-1, many, "ignored"},
		"without a quorum":              {0, g.Report(both, all, g.keys[:2]...), "ignored"},
		"of too few observations":       {0, g.Report(both, g.observations(0, 1), g.keys...), "ignored"},
		"of other pairs": {
			0, g.Report([]string{"A-B"}, []*wire.Observation{g.observation(0, "A-B 1\n")}, g.keys...), "ignored",
		},
	} {
		e := g.engine(0)
		got, err := e.ReceiveCertificate(start().Add(c.at), c.report)
		if verdict(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
		completed := start().Add(min(c.at, consensus.AttemptLength+2*skew))
		if err == nil && (len(got.Pairs) != 2 || !got.Completed.Equal(completed)) {
			t.Errorf("%s: certificate of %s, completed %s", name, got.Pairs, got.Completed)
		}
	}
	many.Attestations[1].Signature[5] ^= 1
	if _, err := g.engine(0).ReceiveCertificate(start(), many); verdict(err) != "rejected" {
		t.Errorf("with a changed signature: %v", err)
	}
	g.dismiss(4)
	r := g.Report(both, all, g.keys[0], g.keys[1], g.keys[4])
	if _, err := g.engine(0).ReceiveCertificate(start(), r); verdict(err) != "ignored" {
		t.Errorf("with signatures of two members: %v", err)
	}
}

// TestBounds floods an open network with messages of more members than a node may remember.
func TestBounds(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 100, 3)
	g.policy.Roster = nil
	e := g.engine(0)
	taken := 0
	for i := 1; i < 100; i++ {
		if e.ReceiveObservation(start(), g.Encode(g.observation(i, usual))) == nil {
			taken++
		}
	}
	if taken != 30 {
		t.Errorf("the observations of %d others are held, want 30", taken)
	}
	g.observe(e, start()) // there is room for its own
	for i := 1; i < 100; i++ {
		others := []int{i, (i + 1) % 100, (i + 2) % 100}
		_ = e.ReceiveReport(start(), g.Encode(g.Report([]string{"BTC-USD"}, g.observations(others...), g.keys[i])))
	}
	state := e.Attempts()[0]
	if len(state.Observations) != 31 || len(state.Proposals) != 31 {
		t.Errorf("%d observations and %d reports are held, want 31 and 31", len(state.Observations), len(state.Proposals))
	}
	if size := e.ReportSize(); size > consensus.MaxReport {
		t.Errorf("reports may have %d bytes", size)
	}
}

// TestReportSize: a long report raises the limit on what peers send only while its attempt lasts.
func TestReportSize(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(0)
	usually := e.ReportSize()
	var long strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&long, "P%05d-USD 1\n", i)
	}
	list := append(g.observations(1, 2), g.observation(3, usual+long.String()))
	g.take(e.ReceiveReport(start(), g.Encode(g.Report([]string{"BTC-USD", "ETH-USD"}, list, g.keys[1]))))
	if size := e.ReportSize(); size < long.Len() {
		t.Errorf("a report may have %d bytes, and one of %d is held", size, long.Len())
	}
	next := consensus.Attempt{Round: round, Number: 1}
	at := start().Add(30 * time.Second)
	g.take(e.ReceiveObservation(at, g.Encode(g.Observation(g.keys[1], next, at, usual))))
	step(t, e, at.Add(skew+1))
	if size := e.ReportSize(); size != usually {
		t.Errorf("a report may have %d bytes after the long one is forgotten, want %d", size, usually)
	}
}

// The signature of a held observation does not vouch for another observation of the same observer.
func TestForgedBesideHeld(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 4, 3)
	e := g.engine(0)
	g.observe(e, start(), 1, 2)
	list := g.observations(0, 1, 2)
	list[2].Prices = "ETH-USD 3001\n"
	pairs := []string{"ETH-USD"}
	if err := e.ReceiveReport(start(), g.Encode(g.Report(pairs, list, g.keys[1]))); verdict(err) != "rejected" {
		t.Errorf("report: %v", err)
	}
	if _, err := e.ReceiveCertificate(start(), g.Report(pairs, list, g.keys...)); verdict(err) != "rejected" {
		t.Errorf("certificate: %v", err)
	}
}
