package mirror

import (
	"testing"
	"time"
)

func TestOnlyTheContainingRoundIsFinal(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		spacing, given, sinceRow time.Duration
		want                     bool
	}{
		"every round signed":    {time.Minute, time.Minute, 59 * time.Second, true},
		"earlier round":         {time.Minute, time.Minute, time.Minute, false},
		"sparse rows":           {time.Hour, time.Minute, 20 * time.Second, true},
		"inferred interval":     {time.Hour, 0, 20 * time.Second, false},
		"start of the round":    {time.Hour, 0, 0, true},
		"interval raised since": {15 * time.Second, time.Minute, 20 * time.Second, false},
	} {
		network, rows := historyUntil(t, bubbleStart.Add(test.spacing), test.spacing, 3, 1)
		s := serviceOf(t, network)
		s.given.Interval, s.timing.Interval = test.given, test.spacing
		if _, err := s.mirror.prices.Insert(t.Context(), rows); err != nil {
			t.Fatal(err)
		}
		_, final, _, err := s.AnswerAt(t.Context(), rows[0].Pair, bubbleStart.Add(test.sinceRow))
		if err != nil || final != test.want {
			t.Errorf("%s: final = %t, %v; want %t", name, final, err, test.want)
		}
	}
}
