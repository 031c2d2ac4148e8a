package price

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Input says which other pairs a pair's price is derived from.
type Input struct {
	Average   Pair   `json:"average_of,omitempty"`
	WindowMs  int64  `json:"window_ms,omitempty"`
	Legs      []Pair `json:"converted_through,omitempty"`
	IsChecked bool   `json:"checked,omitempty" jsonschema:"true if two direct sources overrule a wrong conversion"`
}

func (i Input) followsLegs() bool { return len(i.Legs) > 0 && !i.IsChecked }

// Bases returns the pairs that make this one wrong if they are, each with how long it then stays wrong.
func (i Input) Bases() map[Pair]time.Duration {
	bases := map[Pair]time.Duration{}
	if i.followsLegs() {
		for _, leg := range i.Legs {
			bases[leg] = 0
		}
	}
	if i.Average != "" {
		bases[i.Average] = time.Duration(i.WindowMs) * time.Millisecond
	}
	return bases
}

// Inputs has an entry for every signed pair.
type Inputs map[Pair]Input

// Pairs returns the signed pairs, sorted.
func (in Inputs) Pairs() []Pair { return slices.Sorted(maps.Keys(in)) }

// Merge adds the pairs of other, and every derivation that it knows of.
func (in Inputs) Merge(other Inputs) {
	for pair, b := range other {
		a := in[pair]
		legs := slices.Compact(slices.Sorted(slices.Values(slices.Concat(a.Legs, b.Legs))))
		in[pair] = Input{
			Average: cmp.Or(b.Average, a.Average), WindowMs: max(a.WindowMs, b.WindowMs),
			Legs: legs, IsChecked: len(legs) > 0 && !a.followsLegs() && !b.followsLegs(),
		}
	}
}

// WithDerived returns the given pairs, followed by each signed pair that is wrong if one of those is: an average, or a
// converted pair without two direct sources to overrule its leg. checked has the converted pairs that do have them.
func (in Inputs) WithDerived(pairs []Pair) (all, checked []Pair) {
	all, signed := slices.Clone(pairs), in.Pairs()
	for i := 0; i < len(all); i++ {
		for _, pair := range signed {
			switch isConverted := slices.Contains(in[pair].Legs, all[i]); {
			case slices.Contains(all, pair):
			case in[pair].Average == all[i], isConverted && !in[pair].IsChecked:
				all = append(all, pair)
			case isConverted && !slices.Contains(checked, pair):
				checked = append(checked, pair)
			}
		}
	}
	return all, slices.DeleteFunc(checked, func(pair Pair) bool { return slices.Contains(all, pair) })
}
