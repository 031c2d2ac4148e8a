package finality_test

import (
	"errors"
	"fmt"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

const round = consensus.Round(1_800_000_000)

func addresses(count int) (list []signing.Address) {
	for i := range count {
		list = append(list, signing.Address{byte(i + 1)})
	}
	return list
}

// evidenceOf returns the first member's evidence. Bit i of heard and attested says whether member i has responded, and
// whether it has an unsettled attestation in the round.
func evidenceOf(r *roster.Roster, members []signing.Address, heard, attested uint) finality.Evidence {
	e := finality.Evidence{
		Self: members[0], Roster: r, Current: r.At((round + 600).Start()),
		Witnesses: map[signing.Address]finality.Witness{},
	}
	for i, member := range members {
		w := finality.Witness{Statement: finality.Statement{ClosedBefore: round + 600}}
		if attested>>i&1 == 1 {
			w.Unsettled = []finality.Range{{First: round, Last: round}}
		}
		if heard>>i&1 == 1 {
			e.Witnesses[member] = w
		}
	}
	return e
}

// A certificate can be hidden exactly if a silent member can hold it, and enough members can have signed it.
func TestHasAllUnlessCertificateCanBeHidden(t *testing.T) {
	t.Parallel()
	for size := 1; size <= 7; size++ {
		members, everyone := addresses(size), uint(1)<<size-1
		for quorum := 1; quorum <= size; quorum++ {
			r := roster.Plain(members, quorum)
			for heard := uint(1); heard <= everyone; heard += 2 {
				for attested := range everyone + 1 {
					silent := everyone &^ heard
					canBeHidden := silent != 0 && bits.OnesCount(silent|attested) >= quorum
					got := evidenceOf(r, members, heard, attested).HasAll(finality.Range{First: round, Last: round})
					if got == canBeHidden {
						t.Fatalf("%d of %d, heard %b, attested %b: HasAll = %t", quorum, size, heard, attested, got)
					}
				}
			}
		}
	}
}

// Members that joined later truthfully state that they signed nothing, which says nothing about the earlier quorum.
func TestRoundIsJudgedByItsOwnMembers(t *testing.T) {
	t.Parallel()
	members, change := addresses(7), (round + 300).Start().Format(time.RFC3339)
	var text strings.Builder
	fmt.Fprintf(&text, "quorum=3\nquorum=5 from=%s\n", change)
	for i, member := range members {
		if i < 3 {
			fmt.Fprintln(&text, member, "from="+change)
		} else {
			fmt.Fprintln(&text, member)
		}
	}
	r, err := roster.Parse(strings.NewReader(text.String()), 3)
	if err != nil {
		t.Fatal(err)
	}
	newMembers := evidenceOf(r, members, 0b111, 0)
	for first, want := range map[consensus.Round]bool{round: false, round + 300: true} {
		if got := newMembers.HasAll(finality.Range{First: first, Last: round + 400}); got != want {
			t.Errorf("from round %d: HasAll = %t, want %t", first, got, want)
		}
	}
}

// testRecord is a node's record with one-minute rounds, and a clock that the test sets.
type testRecord struct {
	*finality.Record
	t    *testing.T
	path string
	now  time.Time
}

func newRecord(t *testing.T) *testRecord {
	t.Helper()
	r := &testRecord{t: t, path: filepath.Join(t.TempDir(), "unsettled.json"), now: (round - 1).Start()}
	r.open()
	return r
}

func (r *testRecord) open() {
	policy := consensus.Policy{Interval: time.Minute, ClockSkew: 5 * time.Second}
	r.Record = finality.Open(policy, r.path, func() time.Time { return r.now })
}

func (r *testRecord) keep(round consensus.Round, pairs ...price.Pair) {
	r.Kept(&consensus.Certificate{Report: &consensus.Report{Attempt: consensus.Attempt{Round: round}}, Pairs: pairs})
}

func (r *testRecord) wantUnsettled(situation string, want ...finality.Range) {
	r.t.Helper()
	if got := r.Statement(nil).Unsettled; !slices.Equal(got, want) {
		r.t.Errorf("%s: got unsettled rounds %v, want %v", situation, got, want)
	}
}

func TestAttestationIsUnsettledUntilEveryPairIsKept(t *testing.T) {
	t.Parallel()
	r := newRecord(t)
	beforeStart, attested := finality.Range{Last: round - 60}, finality.Range{First: round, Last: round}
	r.Attested(round, []price.Pair{"ETH-USD"})
	r.Attested(round, []price.Pair{"BTC-USD", "ETH-USD"})
	r.keep(round, "ETH-USD")
	r.keep(0, "BTC-USD")
	r.wantUnsettled("one of two pairs", beforeStart, attested)
	r.keep(round, "BTC-USD")
	r.wantUnsettled("both pairs", beforeStart)
}

func TestRecordSurvivesRestartButNotCrash(t *testing.T) {
	t.Parallel()
	r := newRecord(t)
	r.Attested(round, []price.Pair{"ETH-USD"})
	if err := r.Save(); err != nil {
		t.Fatal(err)
	}
	r.now = (round + 600).Start()
	r.open()
	r.wantUnsettled("restart", finality.Range{Last: round - 60}, finality.Range{First: round, Last: round})
	r.open()
	r.wantUnsettled("crash", finality.Range{Last: round + 600})
	r.WitnessedByAll(finality.Range{First: round, Last: round + 599})
	r.wantUnsettled("witnessed until the round of the crash", finality.Range{Last: round + 600})
	r.WitnessedByAll(finality.Range{First: round, Last: round + 659})
	r.wantUnsettled("witnessed through that round", finality.Range{Last: round - 1})
	r.WitnessedByAll(finality.Range{Last: round + 659})
	r.wantUnsettled("witnessed from the beginning")
}

func TestFullRecordForgetsNoRound(t *testing.T) {
	t.Parallel()
	r := newRecord(t)
	const last = round + 99*60
	for attested := round; attested <= last; attested += 60 {
		r.Attested(attested, []price.Pair{"ETH-USD"})
	}
	want := []finality.Range{{Last: round - 60}, {First: round, Last: last - (finality.MaxUnsettled-2)*60}}
	for next := want[1].Last + 60; next <= last; next += 60 {
		want = append(want, finality.Range{First: next, Last: next})
	}
	r.wantUnsettled("100 rounds", want...)
}

func TestStatementCoversOnlyClosedRounds(t *testing.T) {
	t.Parallel()
	r := newRecord(t)
	for late, want := range map[consensus.Round]consensus.Round{4: round - 60, 6: round} {
		r.now = (round + late).Start()
		if got := r.Statement(nil).ClosedBefore; got != want {
			t.Errorf("%d s into round %d: got ClosedBefore = %d, want %d", late, round, got, want)
		}
	}
	if got := r.Statement(errors.New("disk is full")).ClosedBefore; got != 1 {
		t.Errorf("with a failing journal: got ClosedBefore = %d, want 1", got)
	}
}

// Other releases read the file, and tell a merged entry by its null.
func TestSavedRecordKeepsItsFormat(t *testing.T) {
	t.Parallel()
	const saved = `{"Since":61,"Entries":[{"First":120,"Last":240,"Pairs":null},{"First":300,"Last":300,"Pairs":["ETH-USD"]}]}`
	r := newRecord(t)
	if err := os.WriteFile(r.path, []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	r.open()
	r.keep(120, "ETH-USD")
	r.wantUnsettled("a certificate in the merged entry",
		finality.Range{Last: 60}, finality.Range{First: 120, Last: 240}, finality.Range{First: 300, Last: 300})
	if err := r.Save(); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(r.path); err != nil || string(got) != saved {
		t.Errorf("got file %s and error %v, want %s", got, err, saved)
	}
}
