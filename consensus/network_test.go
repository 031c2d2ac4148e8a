package consensus_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
)

// network simulates a network of engines in virtual time, without I/O. Byzantine nodes have keys but no engine. They
// see every message immediately, and choose which nodes receive theirs and when.
type network struct {
	forge.Forger
	t         testing.TB
	random    *rand.Rand
	policy    consensus.Policy
	base      map[price.Pair]uint64 // true price x 10^6; honest nodes observe prices around it
	spread    int                   // maximum error of an honest observation, in ppm
	slow      time.Duration         // maximum message delay
	lossy     bool
	now       time.Time
	events    []event // sorted by time
	honest    []*node
	byzantine []signing.Key // includes fewer members than the quorum
	messages  []*message
	reports   map[signing.Digest]*wire.Report                          // every report ever created
	signed    map[signing.Digest]map[signing.Address]*wire.Attestation // signatures of honest nodes
	certified []*consensus.Certificate                                 // certificates completed by honest nodes
}

type node struct {
	key     signing.Key
	engine  *consensus.Engine
	offset  time.Duration // clock offset
	seen    map[*message]bool
	spent   map[string]bool                                  // message budget used so far
	saw     map[consensus.Attempt]map[price.Pair]price.Price // prices it observed
	journal map[consensus.Round][]*consensus.Certificate
}

type message struct {
	topic              string
	data               []byte
	accepted, rejected bool // by an honest node
}

type event struct {
	at time.Time
	do func()
}

func (n *network) after(d time.Duration, do func()) {
	e := event{n.now.Add(d), do}
	i, _ := slices.BinarySearchFunc(n.events, e, func(a, b event) int { return cmp.Or(a.at.Compare(b.at), -1) })
	n.events = slices.Insert(n.events, i, e)
}

// run processes events until the given time.
func (n *network) run(until time.Time) {
	for len(n.events) > 0 && !n.events[0].at.After(until) {
		e := n.events[0]
		n.events, n.now = n.events[1:], e.at
		e.do()
	}
	n.now = until
}

func (n *network) delay() time.Duration { return time.Duration(1 + n.random.Int64N(int64(n.slow))) }

func (n *network) clock(to *node) time.Time { return n.now.Add(to.offset) }

// send schedules delivery of a message to the given nodes.
func (n *network) send(m *message, to []*node) {
	for _, node := range to {
		if !node.seen[m] && !(n.lossy && n.random.IntN(10) == 0) {
			n.after(n.delay(), func() { n.receive(node, m) })
		}
	}
}

func (n *network) publish(topic string, data []byte, to []*node) *message {
	m := &message{topic: topic, data: data}
	n.messages = append(n.messages, m)
	n.send(m, to)
	return m
}

// receive mimics gossipsub: it validates each message once, and forwards it if it is accepted.
func (n *network) receive(to *node, m *message) {
	if to.seen[m] {
		return
	}
	to.seen[m] = true
	receive := map[string]func(time.Time, []byte) error{
		"observations": to.engine.ReceiveObservation, "reports": to.engine.ReceiveReport,
		"attestations": to.engine.ReceiveAttestation,
	}[m.topic]
	switch err := receive(n.clock(to), m.data); {
	case err == nil:
		n.accept(to, m)
	case errors.Is(err, consensus.ErrRejected):
		m.rejected = true
	case !errors.Is(err, consensus.ErrIgnored):
		n.t.Errorf("topic %s: got %v, want nil, ErrIgnored or ErrRejected", m.topic, err)
	}
	if m.accepted && m.rejected {
		n.t.Errorf("topic %s: one honest node rejected a message that another had forwarded", m.topic)
	}
	n.step(to)
}

// accept forwards a message and checks the node's message budget. In each attempt, an honest peer sends at most one
// observation per observer, one report per proposer, and one attestation per proposer and signer.
func (n *network) accept(by *node, m *message) {
	m.accepted, by.seen[m] = true, true
	var spent string
	switch m.topic {
	case "observations":
		o := decode(n.t, m.data, new(wire.Observation))
		spent = fmt.Sprintln("observation", o.GetRound(), o.GetAttempt(), o.GetObserver())
	case "reports":
		r := decode(n.t, m.data, new(wire.Report))
		first := r.GetObservations()[0]
		n.reports[n.Root(r)] = r
		n.keep(n.Root(r), r.GetAttestations()[0])
		spent = fmt.Sprintln("report", first.GetRound(), first.GetAttempt(), r.GetProposer())
	case "attestations":
		a := decode(n.t, m.data, new(wire.Attestation))
		r := n.reports[signing.Digest(a.GetRoot())]
		n.keep(signing.Digest(a.GetRoot()), a)
		spent = fmt.Sprintln("attestation", r.GetObservations()[0].GetRound(), r.GetObservations()[0].GetAttempt(),
			r.GetProposer(), a.GetSigner())
	}
	if by.spent[spent] {
		n.t.Errorf("%s exceeded its budget with a second %s", by.key, spent)
	}
	by.spent[spent] = true
	n.send(m, n.honest)
}

func (n *network) keep(root signing.Digest, a *wire.Attestation) {
	if n.signed[root] == nil {
		n.signed[root] = map[signing.Address]*wire.Attestation{}
	}
	n.signed[root][signing.Address(a.GetSigner())] = &wire.Attestation{Signer: a.GetSigner(), Signature: a.GetSignature()}
}

func decode[M proto.Message](t testing.TB, data []byte, m M) M {
	t.Helper()
	if err := proto.Unmarshal(data, m); err != nil {
		t.Fatal(err)
	}
	return m
}

// step lets an honest node propose and co-sign.
func (n *network) step(by *node) {
	s, err := by.engine.Step(n.clock(by), true)
	if err != nil {
		n.t.Fatal(err)
	}
	for _, data := range s.Reports {
		n.accept(by, n.publish("reports", data, nil))
	}
	for _, data := range s.Attestations {
		n.accept(by, n.publish("attestations", data, nil))
	}
	for _, c := range s.Certificates {
		n.certified = append(n.certified, c)
		by.journal[c.Round] = append(by.journal[c.Round], c)
	}
	if !s.Next.IsZero() {
		n.after(s.Next.Sub(n.clock(by)), func() { n.step(by) })
	}
}

// observe makes an honest node request certificates from its peers, then fetch and publish prices.
func (n *network) observe(by *node) {
	a := n.policy.AttemptAt(n.clock(by))
	if a.Number > 0 {
		for range 2 {
			n.fetchCertificates(by, n.honest[n.random.IntN(len(n.honest))], a.Round)
		}
	}
	var quotes []price.Quote
	for _, pair := range by.engine.ToObserve(a) {
		if n.random.IntN(12) > 0 {
			p := n.price(pair, n.random.IntN(2*n.spread+1)-n.spread)
			quotes = append(quotes, price.Quote{Pair: pair, Price: p})
		}
	}
	data, err := by.engine.Observe(n.clock(by), n.clock(by), a, quotes)
	if err != nil {
		n.t.Fatal(err)
	}
	if data != nil {
		by.saw[a] = map[price.Pair]price.Price{}
		for _, q := range quotes {
			by.saw[a][q.Pair] = q.Price
		}
		n.accept(by, n.publish("observations", data, nil))
	}
	n.step(by)
}

// fetchCertificates delivers a peer's certificates for a round to a node.
func (n *network) fetchCertificates(by, peer *node, round consensus.Round) {
	for _, c := range peer.journal[round] {
		data, err := c.Encode()
		if err != nil {
			n.t.Fatal(err)
		}
		got, err := by.engine.ReceiveCertificate(n.clock(by), decode(n.t, data, new(wire.Report)))
		if err != nil {
			n.t.Errorf("ReceiveCertificate = %v, want an honest node's certificate accepted", err)
			continue
		}
		got.Pairs = slices.DeleteFunc(got.Pairs, func(p price.Pair) bool {
			return slices.ContainsFunc(by.journal[round], func(c *consensus.Certificate) bool { return slices.Contains(c.Pairs, p) })
		})
		if len(got.Pairs) > 0 {
			by.engine.Certified(got)
			by.journal[round] = append(by.journal[round], got)
		}
	}
}

// price returns the pair's true price, shifted by off ppm.
func (n *network) price(pair price.Pair, off int) price.Price {
	micros := uint64(int64(n.base[pair]) / 1e6 * int64(1e6+off))
	p, err := price.Parse(fmt.Sprintf("%d.%06d", micros/1e6, micros%1e6))
	if err != nil {
		n.t.Fatal(err)
	}
	return p
}

// misbehave performs one random Byzantine action.
func (n *network) misbehave(by signing.Key) {
	some := slices.Clone(n.honest)
	n.random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	some = some[:n.random.IntN(len(some)+1)]
	a := n.policy.AttemptAt(n.now.Add(time.Duration(n.random.IntN(3)-1) * time.Duration(n.random.IntN(40)) * time.Second))
	switch n.random.IntN(8) {
	case 0, 1, 2:
		at := n.now.Add(time.Duration(n.random.NormFloat64() * 3 * float64(time.Second)))
		if text := n.falsePrices(); text != "" {
			n.publish("observations", n.Encode(n.Observation(by, a, at, text)), some)
		}
	case 3, 4:
		n.propose(by, some)
	case 5:
		if len(n.reports) > 0 {
			roots := make([]signing.Digest, 0, len(n.reports))
			for root := range n.reports {
				roots = append(roots, root)
			}
			slices.SortFunc(roots, func(a, b signing.Digest) int { return strings.Compare(string(a[:]), string(b[:])) })
			root := roots[n.random.IntN(len(roots))]
			n.publish("attestations", n.Encode(n.Attestation(by, root)), some)
		}
	case 6:
		if len(n.messages) > 0 { // a replay is validated again, as it is once gossipsub's seen cache has expired
			m := n.messages[n.random.IntN(len(n.messages))]
			n.publish(m.topic, m.data, some)
		}
	case 7:
		if len(n.messages) > 0 {
			m := n.messages[n.random.IntN(len(n.messages))]
			data := slices.Clone(m.data)
			data[n.random.IntN(len(data))] ^= 1 << n.random.IntN(8)
			n.publish(m.topic, data, some)
		}
	}
}

// falsePrices returns the prices that a Byzantine node claims to have observed.
func (n *network) falsePrices() string {
	var text strings.Builder
	off := []int{0, 9_900, 10_000, 10_102, -9_900, -10_000, -500_000, 2_000_000}
	if n.policy.QuorumTolerance > 0 {
		off = append(off, 40_000, -150_000, 190_000, 270_000)
	}
	for _, pair := range n.policy.Pairs {
		if n.random.IntN(8) > 0 {
			fmt.Fprintf(&text, "%s %s\n", pair, n.price(pair, off[n.random.IntN(len(off))]))
		}
	}
	return text.String()
}

// propose makes a Byzantine node propose a report built from a new observation of its own and a random subset of the
// others.
func (n *network) propose(by signing.Key, to []*node) {
	text := n.falsePrices()
	if text == "" {
		return
	}
	own := n.Observation(by, n.policy.AttemptAt(n.now), n.now, text)
	chosen := map[signing.Address]*wire.Observation{by.Address(): own}
	for _, i := range n.random.Perm(len(n.messages)) {
		if m := n.messages[i]; m.topic == "observations" && m.accepted && n.random.IntN(5) > 0 {
			o := decode(n.t, m.data, new(wire.Observation))
			if o.GetRound() == own.GetRound() && o.GetAttempt() == own.GetAttempt() &&
				chosen[signing.Address(o.GetObserver())] == nil {
				chosen[signing.Address(o.GetObserver())] = o
			}
		}
	}
	victim := n.honest[n.random.IntN(len(n.honest))].key.Address()
	if n.random.IntN(6) == 0 {
		forged := n.Observation(by, n.policy.AttemptAt(n.now), n.now, text)
		forged.Observer = victim[:]
		chosen[victim] = forged
	}
	var observations []*wire.Observation
	var pairs []string
	for _, o := range chosen {
		observations = append(observations, o)
	}
	for line := range strings.Lines(text) {
		pair, _, _ := strings.Cut(line, " ")
		if n.random.IntN(5) > 0 {
			pairs = append(pairs, pair)
		}
	}
	if len(pairs) > 0 {
		r := n.Report(pairs, observations, by)
		n.reports[n.Root(r)] = r
		n.publish("reports", n.Encode(r), to)
	}
}
