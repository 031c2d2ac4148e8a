package roster_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// lastDay bounds the dates in a model. There are more dates than a Roster caches terms.
const lastDay = 24

// model is a reference implementation of a roster, without sorting or caching.
type model struct {
	members []roster.MemberLine
	quorums []roster.QuorumLine // the earliest first
}

func randomModel(random *rand.Rand) model {
	date := func() time.Time {
		if random.IntN(3) == 0 {
			return time.Time{}
		}
		return day(1 + random.IntN(lastDay))
	}
	var members []roster.MemberLine
	for range 1 + random.IntN(24) {
		line := roster.MemberLine{Address: address(random.IntN(8)), From: date(), Until: date()}
		overlaps := func(other roster.MemberLine) bool {
			return other.Address == line.Address && !endsBefore(line, other) && !endsBefore(other, line)
		}
		if !slices.ContainsFunc(members, overlaps) {
			members = append(members, line)
		}
	}
	quorums := []roster.QuorumLine{{Count: 1 + random.IntN(3)}}
	for n := 1 + random.IntN(lastDay); n <= lastDay; n += 1 + random.IntN(8) {
		quorums = append(quorums, roster.QuorumLine{Count: 1 + random.IntN(3), From: day(n)})
	}
	return model{members: members, quorums: quorums[:random.IntN(len(quorums)+1)]}
}

// endsBefore reports whether all of a's dates are at or before all of b's.
func endsBefore(a, b roster.MemberLine) bool {
	isBeforeB := func(date time.Time) bool { return !date.After(b.From) && (b.Until.IsZero() || !date.After(b.Until)) }
	return !a.Until.IsZero() && isBeforeB(a.From) && isBeforeB(a.Until)
}

func (m model) at(start time.Time) roster.Term {
	members := map[signing.Address]bool{}
	for _, line := range m.members {
		if line.From.Unix() <= start.Unix() && (line.Until.IsZero() || start.Unix() < line.Until.Unix()) {
			members[line.Address] = true
		}
	}
	quorum := 1
	for _, line := range m.quorums {
		if line.From.Unix() <= start.Unix() {
			quorum = line.Count
		}
	}
	return roster.Term{Members: slices.SortedFunc(maps.Keys(members), signing.Address.Compare), Quorum: quorum}
}

// write returns a random text for the model. It varies the order and the time zones, and splits some lines in two.
func (m model) write(random *rand.Rand) string {
	word := func(name string, date time.Time) string {
		if date.IsZero() {
			return ""
		}
		return " " + name + "=" + date.In(time.FixedZone("", 1800*(random.IntN(9)-4))).Format(time.RFC3339)
	}
	var lines []string
	for _, line := range m.members {
		name := line.Address.String()
		cut := day(1 + random.IntN(lastDay))
		if cut.After(line.From) && (line.Until.IsZero() || cut.Before(line.Until)) {
			lines = append(lines, strings.ToLower(name)+word("until", cut)+word("from", line.From)+" # a part\r")
			line.From = cut
		}
		lines = append(lines, name+word("from", line.From)+word("until", line.Until))
	}
	for _, line := range m.quorums {
		lines = append(lines, fmt.Sprint("quorum=", line.Count, word("from", line.From)))
	}
	random.Shuffle(len(lines), reflect.Swapper(lines))
	return strings.Join(lines, "\n")
}

func (m model) compareAround(t *testing.T, r *roster.Roster, date time.Time) {
	t.Helper()
	for _, start := range []time.Time{date.Add(-time.Second), date, date.Add(time.Second)} {
		want := m.at(start)
		for _, got := range []roster.Term{r.At(start), r.PeriodsFrom(start)[0].Term} {
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("term at %s = %v, want %v", start, got, want)
			}
		}
	}
}

func forEachModel(t *testing.T, test func(*testing.T, model, *rand.Rand)) {
	t.Helper()
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			test(t, randomModel(random), random)
		})
	}
}

func TestAtMatchesModel(t *testing.T) {
	t.Parallel()
	forEachModel(t, func(t *testing.T, m model, random *rand.Rand) {
		t.Helper()
		r := parse(t, m.write(random))
		for _, n := range random.Perm(lastDay + 1) {
			m.compareAround(t, r, day(n))
		}
	})
}

func TestPeriodsFromMatchesModel(t *testing.T) {
	t.Parallel()
	forEachModel(t, func(t *testing.T, m model, random *rand.Rand) {
		t.Helper()
		r := parse(t, m.write(random))
		remaining := map[signing.Address]bool{}
		changes := 0
		for n := lastDay; n >= 0; n-- {
			for _, member := range m.at(day(n)).Members {
				remaining[member] = true
			}
			periods := r.PeriodsFrom(day(n))
			want := slices.SortedFunc(maps.Keys(remaining), signing.Address.Compare)
			isChange := !reflect.DeepEqual(m.at(day(n)), m.at(day(n-1)))
			if len(periods) != changes+1 || periods[0].From.Equal(day(n)) != isChange {
				t.Fatalf("day %d: PeriodsFrom = %v, want %d later changes, and a change on that day: %t",
					n, periods, changes, isChange)
			}
			if !slices.Equal(periods[0].PresentAndComing, want) {
				t.Fatalf("day %d: PresentAndComing = %v, want %v", n, periods[0].PresentAndComing, want)
			}
			if isChange {
				changes++
			}
		}
	})
}

func TestDigestsMatchOnlyWhileAllRoundsAgree(t *testing.T) {
	t.Parallel()
	forEachModel(t, func(t *testing.T, m model, random *rand.Rand) {
		t.Helper()
		r := parse(t, m.write(random))
		donor := randomModel(random)
		donor.members[0].Address = address(8) // m has no line that could overlap
		for _, other := range []model{
			m,
			{members: m.members, quorums: donor.quorums},
			{members: slices.Concat(m.members, donor.members[:1]), quorums: m.quorums},
		} {
			otherRoster := parse(t, other.write(random))
			agreed := true
			for n := range lastDay + 1 {
				agreed = agreed && reflect.DeepEqual(m.at(day(n)), other.at(day(n)))
				same := r.PeriodsFrom(day(n))[0].Digest == otherRoster.PeriodsFrom(day(n))[0].Digest
				if same != agreed {
					t.Fatalf("day %d: digests equal = %t, want %t", n, same, agreed)
				}
			}
		}
	})
}

// The test compares Satisfies with trying every possible certificate, for all terms of up to five members.
func TestSatisfiesMatchesBruteForce(t *testing.T) {
	t.Parallel()
	sets := make([][]signing.Address, 1<<5) // indexed by a bitmask of members
	for set := range sets {
		for n := range 5 {
			if set>>n&1 == 1 {
				sets[set] = append(sets[set], address(n))
			}
		}
	}
	compare := func(network, quorum, contract int) {
		fewest := quorum
		for signers := range sets {
			if signers&^network == 0 && len(sets[signers]) >= quorum {
				fewest = min(fewest, len(sets[signers&contract]))
			}
		}
		term := roster.Term{Members: sets[network], Quorum: quorum}
		for needed := 1; needed <= 5; needed++ {
			if term.Satisfies(roster.Term{Members: sets[contract], Quorum: needed}) != (fewest >= needed) {
				t.Fatalf("network %d of %05b, contract %d of %05b: Satisfies = %t, want %t because as few as %d signatures count",
					quorum, network, needed, contract, fewest < needed, fewest >= needed, fewest)
			}
		}
	}
	for network := range sets {
		for contract := range sets {
			for quorum := 1; quorum <= len(sets[network]); quorum++ {
				compare(network, quorum, contract)
			}
		}
	}
	open := roster.Term{Quorum: 1, Open: true}
	closed := roster.Term{Members: sets[1], Quorum: 1}
	if open.Satisfies(closed) || !closed.Satisfies(open) || !open.Satisfies(open) {
		t.Errorf("Satisfies: open/closed = %t, closed/open = %t, open/open = %t; want false, true, true",
			open.Satisfies(closed), closed.Satisfies(open), open.Satisfies(open))
	}
}
