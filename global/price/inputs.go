package price

import (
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

// Inputs has an entry for every signed pair.
type Inputs map[Pair]Input

// WithDerived returns the given pairs, followed by each signed pair that is wrong if one of those is: an average, or a
// converted pair without two direct sources to overrule its leg. checked has the converted pairs that do have them.
func (in Inputs) WithDerived(pairs []Pair) (all, checked []Pair) {
	all, signed := slices.Clone(pairs), slices.Sorted(maps.Keys(in))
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

// Averages returns the averages among pairs.
func (in Inputs) Averages(pairs []Pair) map[Pair]Average {
	averages := map[Pair]Average{}
	for _, pair := range pairs {
		if input := in[pair]; input.Average != "" {
			averages[pair] = Average{Of: input.Average, Window: time.Duration(input.WindowMs) * time.Millisecond}
		}
	}
	return averages
}
